#!/usr/bin/env bash
# What `make test` runs. It may use nothing but Go: no root, no history of git, no Python, no Node.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.." || exit 1
: "${SEED:=$((16#$(git rev-parse --short=12 HEAD 2>/dev/null || echo 1)))}"
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM
results="$work/results.json"
failed=0

# Tests that start real nodes would each compile the program, while the others compile it too.
echo "building quinto"
export QUINTO_BIN="$work/quinto"
go build -o "$QUINTO_BIN" ./cmd/quinto || exit 1

# Most tests wait for timers, so more of them run at the same time than there are cores, and the
# packages that wait longest come first.
go tool gotestsum --format pkgname --format-hide-empty-pkg --hide-summary skipped --jsonfile "$results" \
  -- -count=1 -vet=off -p 4 -parallel 4 -timeout 20m ./internal/testcluster ./cluster ./cmd/command ./... || failed=1

seeds=10
printf '\n%d simulated clusters, from SEED=%s on\n' "$seeds" "$SEED"
go run ./scripts/sim --seeds "$seeds" --from "$SEED" || failed=1

count() { grep -c "\"Action\":\"$1\",\"Package\":\"[^\"]*\",\"Test\"" "$results"; }
cat <<END

Only \`make e2e\` covers the linters, the race detector, a running Kinto, the official clients,
browsers, the commands in the documents, and faults of networks and disks. It also runs the tests
that were skipped here for want of a mail server, Redis, NATS or S3.

END
bad="$(count fail)"
echo "test: $(count pass) passed, $((bad > failed ? bad : failed)) failed, $(count skip) skipped"
exit "$failed"
