# The suites that scripts/e2e runs. Each is a function that stops at its first error, and that
# installs its own tools, so that it can run alone.

# A line is a group, its suites, and those that only run with FULL=1.
GROUPS_OF_SUITES="\
source    | lint vuln race fuzz | indexes privacy timing packages
kinto     | conformance conformance-plugins import openapi signer | conformance-attachments csv remote-settings
browsers  | kinto-clients demo restore admin-page js-client model applications live streams | model-mutants
documents | docs-commands alerts peers caches s3 full-disk | acme production
clusters  | faults corruption faults-notify upgrade sim abuse | faults-files failover mutants sim-mutants slow regions"

# need PROGRAM...: fails, with the names of those that are missing. "root" is the user.
need() {
  local name missing=()
  for name in "$@"; do
    if [[ $name == root ]]; then [[ $(id -u) == 0 ]]; else command -v "$name" >/dev/null; fi || missing+=("$name")
  done
  [[ ${#missing[@]} == 0 ]] || { echo "e2e: this needs, but cannot install: ${missing[*]}" >&2 && return 1; }
}

# tool NAME...: installs tools, and prints where they are. Assign the result before you use it,
# because an error inside an argument would be lost.
tool() { scripts/tools/tools.sh "$@"; }

# sized SAMPLE FULL: prints the one of its arguments that applies.
sized() { if [[ -n $FULL ]]; then echo "$2"; else echo "$1"; fi; }

# page NAME: prints the flag with which a full run writes its report.
page() { sized '' "--out reports/$1.md"; }

conformance() { scripts/run conformance --quinto "$QUINTO_BIN" --seed "$SEED" "$@"; }
faults() { scripts/run faults "$@" --seed "$SEED"; }

# --- source

suite_lint() {
  local file vale zensical golangci client
  vale="$(tool vale)"
  zensical="$(tool zensical)"
  golangci="$(tool golangci)"
  client="$(tool client)"
  "${MAKE:-make}" --no-print-directory rules
  "$vale" test --coverage scripts/lint/vale
  "$vale" --no-global --output line $(ls ./*.md docs/*.md docs/*/*.md examples/*.md clients/js/*.md | grep -v ^docs/results/)
  "$zensical/bin/python" scripts/docs-site/run.py build --strict
  for file in scripts/suites.sh $(grep -rlE '^#!.*\bbash' scripts .ci); do bash -n "$file"; done
  "$golangci" run ./...
  (cd scripts && "$golangci" run ./...)
  "${MAKE:-make}" --no-print-directory admin-deps
  node plugins/admin/web/build.mjs --check
  node clients/js/build.mjs "$client" --check
}

suite_vuln() { scripts/run vuln "$QUINTO_BIN"; }

# The sample is a quarter of the tests where goroutines meet most, and a quarter of the other
# packages. Those that are left out start processes, or run nothing at the same time.
suite_race() {
  local core others
  tool redis nats age mailpit >/dev/null
  core="$(go list ./cluster ./fsm ./node ./cmd/command ./api/resource ./api/live/integration)"
  others="$(go list ./... | grep -v /internal/lint | grep -vxF "$core")"
  scripts/harness/sample.sh "$SEED" "$(sized 4 1)" "$core" "$(xargs <<<"$others")" -count=1 -race -short -timeout 30m
  cd scripts
  others="$(go list ./... | grep -v -e /internal/testcluster -e /conformance)"
  harness/sample.sh "$SEED" "$(sized 4 1)" '' "$(xargs <<<"$others")" -count=1 -race -short -timeout 30m
}

suite_fuzz() { scripts/fuzz/run "$(sized 10s "${FUZZTIME:-2m}")" ./... $(sized "3 $SEED" ''); }
suite_packages() { go test -C scripts/release -count=1 ./...; } # a module of its own
suite_indexes() { scripts/indexes/run "$SEED" "${HISTORIES:-200}"; }
suite_privacy() { scripts/privacy/run --seed "$SEED" $(page privacy); }

suite_timing() {
  tool mailpit >/dev/null
  go test -count=1 -v ./plugins/accounts/people -run TestTiming -rounds 200 -page "$PWD/reports/timing.md"
}

# --- kinto

suite_conformance() {
  local venv
  venv="$(tool venv)"
  [[ -z $FULL ]] || tool postgres >/dev/null
  conformance --kinto-venv "$venv" $(sized '--generate 90' '--generate 1200 --backend memory,postgresql')
  conformance --kinto-venv "$venv" --nodes 3 $(sized '--generate 25 --sample 20 --kill-every 4s' '--generate 300 --kill-every 5s')
}

suite_conformance_plugins() {
  local venv redis smtp
  venv="$(tool plugins)"
  redis="$(tool redis)"
  smtp="$(tool smtp)"
  conformance --kinto-venv "$venv" --scenarios scripts/conformance/plugins/scenarios $(sized '--sample 9' '')
  conformance --kinto-venv "$venv" --effects --redis "$redis" --smtp "$smtp"
}

suite_conformance_attachments() {
  local venv
  venv="$(tool attachment)"
  conformance --kinto-venv "$venv" --scenarios scripts/conformance/attachments/scenarios --nodes 3
}

suite_signer() { scripts/signer/run faults --kills "$(sized 4 40)"; }

suite_remote_settings() {
  scripts/signer/run conformance
  scripts/signer/run mozilla unit
  scripts/signer/run mozilla browser
  scripts/signer/run mozilla cluster
}

suite_import() { scripts/import/run $(sized '--records 2000' '') $(page import); }
suite_openapi() { scripts/openapi/run $(sized '--requests 600 --seconds 35' '--requests 10000') $(page openapi); }

suite_csv() {
  local venv
  venv="$(tool venv)"
  "${MAKE:-make}" --no-print-directory admin-deps
  command -v soffice >/dev/null || bash -c '. scripts/tools/tools.sh && tools_add_package libreoffice-calc'
  DATA_SETS="$(mktemp -d)"
  trap 'rm -rf "$DATA_SETS"' EXIT
  "$venv/bin/python" -m pip install --quiet --no-deps --target "$DATA_SETS" -r scripts/csv/requirements.txt
  "$venv/bin/python" -B scripts/csv/compare.py --quinto "$QUINTO_BIN" --data-sets "$DATA_SETS" $(page csv)
}

# --- browsers

suite_kinto_clients() { scripts/kinto-clients/run; }
suite_demo() { scripts/demo/run $(sized '--records 2000' ''); }
suite_restore() { scripts/restore/run; }
suite_admin_page() { scripts/admin-page/run $(sized --small ''); }
suite_js_client() { scripts/js-client/run --seed "$SEED" $(sized '' --full); }
suite_model() { scripts/model/run --seed "$SEED" $(sized '' '--steps 100000 --jobs 4') $(page model); }
suite_model_mutants() { scripts/model/run --planted --patience 10 --seed "$SEED" $(page model-mutants); }
suite_applications() { scripts/applications/run --seed "$SEED" $(sized --small '') $(page app); }

suite_live() {
  local venv browser
  venv="$(tool venv)"
  browser="$(tool browser)"
  "$venv/bin/python" -B scripts/live/browser.py --quinto "$QUINTO_BIN" --browser "$browser"
}

suite_streams() {
  local venv
  venv="$(tool venv)"
  "$venv/bin/python" -B scripts/streams/compare.py --quinto "$QUINTO_BIN" --seed "$SEED" \
    $(sized '--seconds 8' '--runs 20 --seconds 12') $(page streams)
}

# --- documents

# PAGES names other pages. Of those that are left out, import runs from-kinto.md, the tests of
# ./plugins run write-a-plugin.md, and applications runs first-application.md and docs/app.
suite_docs_commands() {
  local venv npm s3 redis age proxies
  proxies="$(tool proxies)"
  venv="$(tool venv)"
  npm="$(tool npm)"
  s3="$(tool s3)"
  redis="$(tool redis)"
  age="$(tool age)"
  : "${PAGES:=$(ls -- *.md docs/*.md docs/*/*.md | grep -vE '^docs/(app/|results/|tutorials/(first-application|from-kinto)|how-to/write-a-plugin)')}"
  PATH="$PATH:$s3/bin:$age:$proxies:$(dirname "$redis")" "$venv/bin/python" -B scripts/docs-commands/run.py \
    --quinto "$QUINTO_BIN" --node-path "$npm/node_modules" $PAGES
}

# A full run records the metrics of real faults. Otherwise the rules meet those recordings.
suite_alerts() {
  local venv prometheus
  prometheus="$(tool prometheus)"
  if [[ -n $FULL ]]; then
    need unshare
    venv="$(tool venv)"
    go build -tags faults -o "$QUINTO_BIN-faults" ./cmd/quinto
    unshare --map-root-user --mount "$venv/bin/python" -B scripts/alerts/run.py \
      --quinto "$QUINTO_BIN-faults" --prometheus "$prometheus" $(page alerts)
  fi
  "$prometheus/promtool" test rules scripts/alerts/*.yml scripts/alerts/recorded/*.yml
}

# The Go tests that `make test` skips without Redis, NATS, age, a mail server, curl or root.
# Where a helper asks for the peer, the whole package runs.
suite_peers() {
  local tests folder
  tool redis nats age mailpit >/dev/null
  tests="$(grep -rlE --include='*_test.go' 'servers\.Missing\(|mailtest\.Open\(' api cluster cmd fsm internal node plugins scripts |
    xargs awk '/^func / { name = $2 ~ /^Test/ ? substr($2, 1, index($2, "(") - 1) : "." }
      /servers\.Missing\(|mailtest\.Open\(/ { folder = FILENAME; sub(/\/[^\/]*$/, "", folder); print folder, name }')"
  for folder in $(cut -d ' ' -f 1 <<<"$tests" | sort -u); do
    go test -C "$folder" -count=1 -run "$(sed -n "s,^$folder ,,p" <<<"$tests" | sort -u | paste -sd '|')" .
  done
}

suite_caches() {
  local venv proxies varnishd
  venv="$(tool venv)"
  proxies="$(tool proxies)"
  varnishd="$(tool varnish)"
  "$venv/bin/python" -B scripts/caches/run.py --quinto "$QUINTO_BIN" --nginx "$proxies/nginx" --varnishd "$varnishd"
}

suite_s3() { scripts/s3/run; }

suite_full_disk() {
  need unshare
  QUINTO_TEST_SMALL_DISK="$(mktemp -d)"
  trap 'rmdir "$QUINTO_TEST_SMALL_DISK"' EXIT
  export QUINTO_TEST_SMALL_DISK
  unshare --map-root-user --mount sh -ec 'mount -t tmpfs -o size=128m none "$QUINTO_TEST_SMALL_DISK"
    go test -count=1 -v -run TestFullDiskIsWritableAfterADeletion ./cmd/command'
}

suite_acme() { go test -C scripts -count=1 -tags acme ./acme; }
suite_production() { faults production $(page production); }

# --- clusters

suite_faults() {
  tool mailpit >/dev/null
  (cd scripts && harness/sample.sh "$SEED" "$(sized 2 1)" ./internal/testcluster '' -count=1 -timeout 60m)
  faults $(sized '--small --count 3 --budget 60s --recover 20s' '--out docs/results/faults.md')
}

suite_corruption() { faults corruption --quinto "$QUINTO_BIN" $(sized '--small --budget 30s' '') $(page corruption); }

suite_faults_notify() {
  need root # Postfix
  tool redis nats mailpit postfix >/dev/null
  faults notify --quinto "$QUINTO_BIN" $(sized '--count 3' '') $(page faults-notify)
}

suite_upgrade() { faults upgrade --quinto "$QUINTO_BIN" $(sized --small '') $(page upgrade); }

suite_sim() {
  scripts/run sim --seeds "$(sized 100 500)" --from "$SEED" $(page sim)
  scripts/run sim --shop --seeds "$(sized 10 100)" --from "$SEED"
  scripts/run sim --far --seeds "$(sized 5 200)" --from "$SEED"
  [[ -z $FULL ]] || scripts/run sim --far --calm --seeds 40 --from "$SEED"
}

suite_abuse() { scripts/run abuse $(sized "--small --length 2s --seed $SEED" '') $(page abuse); }
suite_faults_files() { faults files $(page faults-files); }
suite_failover() { faults failover --count "${KILLS:-100}" $(page failover); }

suite_mutants() {
  faults mutants $(page mutants)
  go test -count=1 -v ./api/attach/files -run TestPlantedBugsAreFound -plant
}

suite_sim_mutants() { scripts/run sim --mutants $(page sim-mutants); }
suite_slow() { scripts/run bench --quinto "$QUINTO_BIN" --only '^slow$' --rounds 5 --out reports; }
suite_regions() { scripts/run bench --quinto "$QUINTO_BIN" --only '^regions$' --out reports; }
