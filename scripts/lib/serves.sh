#!/usr/bin/env bash
# Runs targets of make that start nodes, waits until each says that it is ready, and stops it.
#
#   scripts/lib/serves.sh run cluster
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
log="$(mktemp)"
trap 'rm -f "$log"' EXIT
ready() { grep -qE ' is ready: http|Ctrl-C ends' "$log"; }

for target in "$@"; do
  : >"$log"
  start=$SECONDS
  timeout 15m make "$target" >"$log" 2>&1 &
  until ready || ! kill -0 $! 2>/dev/null; do sleep 0.2; done
  ready || { cat "$log" && echo "make $target does not serve" >&2 && exit 1; }
  echo "make $target serves after $((SECONDS - start)) s"
  kill $!
  wait $! || true
done
