#!/usr/bin/env bash
# Runs a command of the shell as on a new machine: in a copy of the committed files without their
# history, with empty caches, without root, and with no programs but Go, git, make and those that
# every system has. A machine that is in use would hide a module that can no longer be downloaded,
# or a test that needs more than the README says.
#
#   scripts/lib/new-machine.sh 'make test'
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
[[ $# == 1 ]] || { sed -n '2,/^set/s/^# \{0,1\}//p' "$0" >&2; exit 2; }

home="$(mktemp -d)"
trap 'chmod -R u+w "$home"; rm -rf "$home"' EXIT
mkdir "$home/bin" "$home/quinto" "$home/tmp"
git archive HEAD | tar -x -C "$home/quinto"
for name in git make bash sh env awk sed grep find xargs cat cp cut dirname head ln ls mkdir mktemp \
  mv od rm setsid sleep sort tail tee timeout touch tr true false wc; do
  ln -s "$(type -P "$name")" "$home/bin/"
done

# Where modules come from is the machine's business, so those settings stay.
for name in GOPROXY GOSUMDB GOPRIVATE GOTOOLCHAIN; do export "$name=$(go env "$name")"; done
as_user=()
if [[ $(id -u) == 0 ]]; then
  chown -hR 65534:65534 "$home"
  as_user=("$(type -P setpriv)" --reuid 65534 --regid 65534 --clear-groups)
fi
path="$home/bin:$(go env GOROOT)/bin"
cd "$home/quinto"
"${as_user[@]}" env -u QUINTO_CACHE -u QUINTO_BIN -u QUINTO_E2E -u XDG_CONFIG_HOME HOME="$home" TMPDIR="$home/tmp" PATH="$path" \
  GOPATH="$home/go" GOMODCACHE="$home/go/pkg/mod" GOCACHE="$home/go/cache" bash -euo pipefail -c "$1"
