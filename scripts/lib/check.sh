#!/usr/bin/env bash
# Runs the short tests that a change can break: those of the packages that differ from a commit,
# and of all that import them, directly or not. Many tests are in the package above their code.
#
#   scripts/lib/check.sh [--list] [COMMIT]     by default, where this branch left origin/main
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
list=
[[ ${1:-} != --list ]] || { list=1 && shift; }

# Without a history, everything counts as changed.
changed=go.mod
if base="${1:-$(git merge-base HEAD origin/main 2>/dev/null || git rev-parse --verify --quiet HEAD 2>/dev/null)}"; then
  changed="$(git -c core.quotePath=off diff --name-only --no-renames "$base" -- &&
    git -c core.quotePath=off ls-files --others --exclude-standard)"
  # Some tests read a document or a file of another folder. Such a test counts as changed.
  while read -r file; do
    [[ $file != *.go && -n $file ]] || continue
    changed+=$'\n'"$(git grep -lF -e "/${file##*/}\"" -e "\"${file##*/}\"" -- '*_test.go' || true)"
  done <<<"$changed"
fi

# A file belongs to the nearest package above it, so test data and embedded files count too. The
# rules have run already, and tests with real processes are left to `make test`.
packages="$(go list -e -test -f '{{.ImportPath}} {{join .Deps " "}}' ./... | CHANGED="$changed" awk -v module="$(go list -m)" '
  $1 ~ /\.test$/ && $2 !~ /^\[/ { sub(/\.test$/, "", $1); tests[$1] = " " $0 " "; next }
  { known[$1] }
  END {
    count = split(ENVIRON["CHANGED"], files, "\n")
    for (i = 1; i <= count; i++) {
      owner = module "/" files[i]
      while (!(owner in known) && sub(/\/[^\/]*$/, "", owner)) continue
      for (name in tests) {
        if (files[i] ~ /^go\.(mod|sum)$/ || name == owner) chosen[name]
        else if (files[i] !~ /_test\.go$|\/testdata\// && index(tests[name], " " owner " ")) chosen[name]
      }
    }
    for (name in chosen) if (name !~ /\/internal\/(lint|testcluster)$/) print name
  }' | sort)"

if [[ -n $list ]]; then
  echo "$packages"
elif [[ -z $packages ]]; then
  echo "no package has changed: no tests to run"
else
  go test -short -vet=off -p 4 -parallel 4 -timeout 10m $packages
fi
