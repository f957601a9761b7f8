#!/usr/bin/env bash
# Compares answers from indexes with those of a scan, plants bugs that this must find, and writes
# docs/results/indexes.md.
#
#   scripts/lib/indexes.sh SEED HISTORIES
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

log="$(mktemp)"
trap 'rm -f "$log"' EXIT
SEED="$1" go test -v -count=1 -timeout 60m ./api/query/index \
  -run 'TestAnswersEqualAScan|TestPlantedBugsAreFound' -plant -seeds "$2" | tee "$log"

rows() { sed -nE "s/^ *$1:[0-9]+: (\|.*)/\1/p" "$log"; }

cat >docs/results/indexes.md <<END
# Indexes beside a scan

Made by \`make soak ONLY=indexes SEED=$1 HISTORIES=$2\`.

A history is 500 random steps: writes, declarations, batches and queries, for an owner, a user with
shares and a member of a group. Two nodes with indexes must answer exactly as one without. They did.

| what | how many |
| --- | --- |
$(rows scan_test.go)

The same test must fail when a bug is planted in the indexes:

| planted bug | histories until it was found |
| --- | --- |
$(rows planted_test.go)
END
