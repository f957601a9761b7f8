# quinto. `make help` lists what there is.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

# A checkout of another user, or without git, builds all the same; `build` adds the
# commit where there is one.
export GOFLAGS ?= -buildvcs=false
VCS = $(shell git rev-parse --verify --quiet HEAD >/dev/null 2>&1 && echo true || echo false)

BIN  := bin/quinto
DATA ?= data
HTTP ?= 127.0.0.1:8888
# What the scripts of one name are: a Go program in a folder, or a program.
script = $(if $(wildcard scripts/$(1)/*.go),go run ./scripts/$(1),./scripts/$(1))
# Packages whose tests start whole clusters: the step `faults`.
CLUSTER_TESTS := ./internal/testcluster/...
UNIT_TESTS = $$(go list ./... | grep -v '/internal/testcluster')

ADMIN := plugins/admin/web

FUZZTIME ?= 2m
KILLS ?= 100
# The random sequences of `make conformance` differ from commit to commit; SEED=n repeats a run.
SEED ?= $(shell printf '%d' 0x$$(git rev-parse --short=12 HEAD 2>/dev/null || echo 1))
CONFORMANCE = $(call script,conformance) --quinto $(BIN) --seed $(SEED)
# What `make test` and CI run, in this order: within 20 minutes on two slow cores, by the
# shares below. What grows past its share gets a seeded sample that differs by commit, and
# the whole a target of its own: docs/explanation/architecture.md, "Tests".
STEPS ?= lint vet vuln unit race-small \
  conformance conformance-plugins-small \
  admin-small app-small clients docs-run alerts-small live restore s3 demo-small import-small \
  faults-small corruption-small faults-notify-small streams-small upgrade-small sim-small abuse-small \
  fuzz-small schemathesis-small
# Where goroutines meet most: of these packages the samples take some tests at each commit.
CORE := ./cluster ./fsm ./internal/node ./cmd/command ./api/resource
RACE = $$(go list ./... | grep -v -e '/internal/testcluster' -e '/internal/lint' -e '/scripts/conformance')

.PHONY: help
help: ## list the everyday targets; make help-all has all of them
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  make %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: help-all
help-all: #- list all targets
	@awk -F ':.*#[#-] ' '/^[a-z0-9-]+:.*#[#-] / {printf "  make %-24s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: build
build: ## build bin/quinto
	@mkdir -p bin
	go build -buildvcs=$(VCS) -o $(BIN) ./cmd/quinto

.PHONY: run
run: build ## one durable node on http://127.0.0.1:8888/v1/, data in ./data
	exec $(BIN) start --data $(DATA) --http $(HTTP)

.PHONY: cluster
cluster: build ## three nodes on this machine that are one service
	exec $(call script,cluster)

.PHONY: test
test: ## all that CI runs: lint, tests, race, conformance, clients, samples of faults and fuzz
	@scripts/lib/steps.sh $(STEPS)

# What `make check` compares with.
BASE ?= $(shell git merge-base HEAD origin/main 2>/dev/null || git rev-parse HEAD 2>/dev/null)

.PHONY: check
check: rules vet ## format, vet, the project's rules, and short tests of the packages that you changed
	@scripts/lib/check.sh $(BASE)

.PHONY: rules
rules: #- format, and the project's own rules
	@files="$$(gofmt -l $$(find . -name '*.go' -not -path './.cache/*'))"; \
	  [[ -z $$files ]] || { echo "not formatted (make fmt):"; echo "$$files"; exit 1; }
	go test -count=1 ./internal/lint

.PHONY: lint
lint: rules prose ## format, golangci-lint, the project's own rules, shell syntax, language of the documentation, and that the admin page and clients/js are built
	@for file in $$(grep -rlE '^#!.*\bbash' scripts .ci); do bash -n "$$file"; done
	"$$(scripts/lib/tools.sh golangci)" run ./...
	cd $(ADMIN)/build && go run . -check
	tools="$$(scripts/lib/tools.sh client)"; node scripts/lib/app/build.mjs "$$tools" --check

.PHONY: client
client: ## build clients/js/dist, and check its types and sizes; commit the result
	tools="$$(scripts/lib/tools.sh client)"; node scripts/lib/app/build.mjs "$$tools"

.PHONY: app-test
app-test: build #- clients/js and the example applications in Chromium, while tabs, nodes and the network come and go (docs/results/app.md)
	QUINTO_BIN=$(BIN) scripts/app-test --seed $(SEED) --out docs/results/app.md

.PHONY: app-small
app-small: build #- the most important of them
	QUINTO_BIN=$(BIN) scripts/app-test --seed $(SEED) --small

.PHONY: admin
admin: ## build the admin page from plugins/admin/web/src; commit the result
	cd $(ADMIN)/build && go run .

.PHONY: admin-watch
admin-watch: #- the same again after each change, until Ctrl-C
	cd $(ADMIN)/build && go run . -watch

.PHONY: admin-test
admin-test: build #- all screens of the admin page in Chromium, without a mouse, and in Firefox: flows, accessibility, sizes
	QUINTO_BIN=$(BIN) scripts/admin-test

.PHONY: admin-small
admin-small: build #- the most important of them
	QUINTO_BIN=$(BIN) scripts/admin-test --small

.PHONY: prose
prose: #- long sentences, clumsy words and spelling in the documentation
	@vale="$$(scripts/lib/tools.sh vale)" || { echo "lint: without vale, the language of the documentation is not checked"; exit 0; }; \
	  "$$vale" test --coverage scripts/lib/vale; \
	  "$$vale" --no-global --output line $(filter-out docs/results/%,$(wildcard *.md docs/*.md docs/*/*.md clients/js/*.md))

.PHONY: fmt
fmt: ## format all Go files
	"$$(scripts/lib/tools.sh golangci)" fmt ./...

.PHONY: vet
vet: #- go vet
	go vet ./...

.PHONY: vuln
vuln: build #- known faults of the dependencies that are in the binary
	$(call script,vuln) $(BIN)

.PHONY: unit
unit: ## tests of all packages
	go test -count=1 -timeout 10m $(UNIT_TESTS)

.PHONY: race
race: #- all tests with the race detector, in short form; not the rules about the source and the scripts, which run nothing at the same time
	go test -count=1 -race -short -timeout 30m $(RACE)

.PHONY: race-small
race-small: #- a quarter of them, others at each commit; SEED=n repeats a run
	scripts/lib/sample.sh $(SEED) 4 "$(CORE)" "$$(go list $(RACE) | grep -v -x -F "$$(go list $(CORE))" | tr '\n' ' ')" -count=1 -race -short -timeout 20m

.PHONY: conformance
conformance: build ## the same requests to real Kinto and to quinto must get equal answers, also while leaders are killed
	@venv="$$(scripts/lib/tools.sh venv)"; set -x; \
	  $(CONFORMANCE) --kinto-venv "$$venv" --generate 90; \
	  $(CONFORMANCE) --kinto-venv "$$venv" --generate 25 --sample 20 --nodes 3 --kill-every 4s

.PHONY: conformance-all
conformance-all: build #- the same at length: both backends of Kinto, 1,200 random sequences on each, and on three nodes
	@venv="$$(scripts/lib/tools.sh venv)"; scripts/lib/tools.sh postgres >/dev/null; set -x; \
	  $(CONFORMANCE) --kinto-venv "$$venv" --generate 1200 --backend memory,postgresql; \
	  $(CONFORMANCE) --kinto-venv "$$venv" --generate 300 --nodes 3 --kill-every 5s

.PHONY: conformance-plugins
conformance-plugins: build #- the same beside kinto-changes, kinto-emailer and kinto-redis: answers, mails, messages
	@venv="$$(scripts/lib/tools.sh plugins)"; redis="$$(scripts/lib/tools.sh redis)"; smtp="$$(scripts/lib/tools.sh smtp)"; set -x; \
	  $(CONFORMANCE) --kinto-venv "$$venv" --scenarios scripts/conformance/plugins/scenarios $(PLUGINS_SAMPLE); \
	  $(CONFORMANCE) --kinto-venv "$$venv" --effects --redis "$$redis" --smtp "$$smtp"

.PHONY: conformance-plugins-small
conformance-plugins-small: PLUGINS_SAMPLE := --sample 9
conformance-plugins-small: conformance-plugins #- the same with half of the scenarios, which differ by commit

.PHONY: conformance-attachments
conformance-attachments: build #- the same beside kinto-attachment, on three nodes (docs/results/conformance.md)
	@venv="$$(scripts/lib/tools.sh attachment)"; set -x; \
	  $(CONFORMANCE) --kinto-venv "$$venv" --scenarios scripts/conformance/attachments/scenarios --nodes 3

.PHONY: demo
demo: build demo-tools #- all cities of the world, three nodes, the official clients, and a killed leader (docs/results/demo.md)
	$(call script,demo)

.PHONY: demo-small
demo-small: build demo-tools #- the demo with 2,000 cities
	$(call script,demo) --records 2000

.PHONY: clients
clients: build demo-tools ## the official clients on three nodes, each through its whole interface, also while leaders are killed
	QUINTO_BIN=$(BIN) scripts/clients

# `make import` runs from-kinto.md, the tests of ./plugins run write-a-plugin.md, and programs write the results.
# `make app-test` runs first-application.md and docs/app.
PAGES ?= $(filter-out docs/app/% docs/tutorials/first-application.md docs/tutorials/from-kinto.md docs/how-to/write-a-plugin.md docs/results/%,$(wildcard *.md docs/*.md docs/*/*.md))

.PHONY: docs-run
docs-run: build demo-tools #- every command in the documentation, and what it must print; PAGES=docs/how-to/backup.md runs one page
	@venv="$$(scripts/lib/tools.sh venv)"; npm="$$(scripts/lib/tools.sh npm)"; s3="$$(scripts/lib/tools.sh s3)"; redis="$$(scripts/lib/tools.sh redis)"; \
	  PATH="$$PATH:$$s3/bin:$$(dirname "$$redis")" "$$venv/bin/python" -B scripts/lib/docs/run.py --quinto $(BIN) --node-path "$$npm/node_modules" $(PAGES)

.PHONY: live
live: build #- docs/examples/live in Chromium, and a WebSocket, while nodes are killed
	@venv="$$(scripts/lib/tools.sh venv)"; browser="$$(scripts/lib/tools.sh browser)"; \
	  "$$venv/bin/python" -B scripts/lib/live/browser.py --quinto $(BIN) --browser "$$browser"

.PHONY: demo-tools
demo-tools:
	@scripts/lib/tools.sh venv npm >/dev/null

.PHONY: faults
faults: ## damage clusters in every way that this machine allows, and judge what their clients saw (docs/results/faults.md); as root, 50 minutes
	@failed=0; set -x; \
	  go test -count=1 -timeout 60m $(CLUSTER_TESTS) || failed=1; \
	  $(call script,faults) --out docs/results/faults.md || failed=1; \
	  $(call script,faults) files --out docs/results/faults-files.md || failed=1; \
	  exit $$failed

.PHONY: faults-files
faults-files: #- only the part with attachments: none may be lost, wrong or left over (docs/results/faults-files.md)
	$(call script,faults) files --seed $(SEED) --out docs/results/faults-files.md

.PHONY: faults-small
faults-small: #- half of the tests of clusters in short form, and a few harms; they differ by commit, SEED=n repeats a run
	scripts/lib/sample.sh $(SEED) 2 ./internal/testcluster "" -count=1 -short -timeout 20m
	$(call script,faults) --small --count 3 --budget 60s --seed $(SEED) --recover 20s

.PHONY: sim
sim: ## 500 seeds of clusters on a simulated network, disk and clock (docs/results/sim.md); SEED=n begins elsewhere
	$(call script,sim) --seeds 500 --from $(SEED) --out docs/results/sim.md

.PHONY: sim-small
sim-small: #- 100 of them, others at each commit
	$(call script,sim) --seeds 100 --from $(SEED)

.PHONY: sim-mutants
sim-mutants: #- planted faults, each of which some seed must find (docs/results/sim-mutants.md)
	$(call script,sim) --mutants --out docs/results/sim-mutants.md

.PHONY: faults-notify
faults-notify: build #- kill the leader 20 times between a delivery and its note: webhooks, Redis, NATS and mail must get everything in order (docs/results/faults-notify.md)
	@scripts/lib/tools.sh redis nats smtp >/dev/null
	go test -count=1 ./plugins/queue ./plugins/mail
	$(call script,faults) notify --quinto $(BIN) --seed $(SEED) --out docs/results/faults-notify.md

.PHONY: faults-notify-small
faults-notify-small: build #- the same with three kills
	$(call script,faults) notify --quinto $(BIN) --count 3 --seed $(SEED)

.PHONY: streams
streams: build #- live streams must show what GETs say, while permissions change at random (docs/results/streams.md)
	@venv="$$(scripts/lib/tools.sh venv)"; set -x; \
	  "$$venv/bin/python" -B scripts/lib/live/compare.py --quinto $(BIN) --seed $(SEED) --runs 20 --seconds 12 --out docs/results/streams.md

.PHONY: streams-small
streams-small: build #- one run of them, another one at each commit
	@venv="$$(scripts/lib/tools.sh venv)"; set -x; \
	  "$$venv/bin/python" -B scripts/lib/live/compare.py --quinto $(BIN) --seed $(SEED) --seconds 8

.PHONY: privacy
privacy: #- 1,000 random histories on one node and through three: what was private stays private (docs/results/privacy.md)
	$(call script,privacy) --seed $(SEED) --out docs/results/privacy.md

.PHONY: timing
timing: #- the time of an answer must not tell who has an account (docs/results/timing.md); three minutes on a quiet machine
	@scripts/lib/tools.sh smtp >/dev/null
	go test -count=1 -v ./plugins/people -run TestTiming -rounds 200 -page $(CURDIR)/docs/results/timing.md

.PHONY: mutants
mutants: #- plant bugs that the judge of `make faults` must find (docs/results/mutants.md), and others for the tests of files
	$(call script,faults) mutants --out docs/results/mutants.md
	go test -count=1 -v ./internal/files -run TestPlantedBugsAreFound -plant

HISTORIES ?= 200

.PHONY: indexes
indexes: #- answers from indexes must equal those of a scan, and planted bugs must be found (docs/results/indexes.md)
	scripts/lib/indexes.sh $(SEED) $(HISTORIES)

.PHONY: failover
failover: #- measure how long no write is acknowledged when the leader is killed, is stopped, or has a disk that hangs (docs/results/failover.md)
	$(call script,faults) failover --count $(KILLS) --out docs/results/failover.md

.PHONY: corruption
corruption: build #- damage each kind of file of a node 200 times, and judge what the node does (docs/results/corruption.md)
	$(call script,faults) corruption --quinto $(BIN) --seed $(SEED) --out docs/results/corruption.md

.PHONY: corruption-small
corruption-small: build #- the same ten times in all; the files differ by commit
	$(call script,faults) corruption --quinto $(BIN) --seed $(SEED) --small --budget 30s

.PHONY: upgrade
upgrade: build #- upgrade a cluster of the last release node by node under load (docs/results/upgrade.md)
	$(call script,faults) upgrade --quinto $(BIN) --out docs/results/upgrade.md

.PHONY: upgrade-small
upgrade-small: build #- the same without the way back; skipped if the clone does not have the last release
	$(call script,faults) upgrade --quinto $(BIN) --small

.PHONY: alerts
alerts: #- record the metrics of real faults: each alert must fire for its own, and none for a restart (docs/results/alerts.md)
	go build -tags faults -o $(BIN)-faults ./cmd/quinto
	@venv="$$(scripts/lib/tools.sh venv)"; prometheus="$$(scripts/lib/tools.sh prometheus)"; \
	  unshare --map-root-user --mount "$$venv/bin/python" -B scripts/lib/alerts/run.py --quinto $(BIN)-faults --prometheus "$$prometheus" --only '$(ONLY)' --out docs/results/alerts.md

.PHONY: alerts-small
alerts-small: #- the alert rules against those recordings
	prometheus="$$(scripts/lib/tools.sh prometheus)"; "$$prometheus/promtool" test rules scripts/lib/alerts/recorded/*.yml

.PHONY: acme
acme: #- get and renew certificates from Pebble, the test server of Let's Encrypt
	go test -count=1 -tags acme ./internal/acme

.PHONY: production
production: #- bad days of the cluster of docs/how-to/production.md, with HAProxy and Prometheus (docs/results/production.md); as root, five minutes
	$(call script,faults) production --out docs/results/production.md

.PHONY: fuzz
fuzz: #- every fuzz target for FUZZTIME (2m)
	scripts/lib/fuzz.sh $(FUZZTIME)

.PHONY: fuzz-small
fuzz-small: #- three fuzz targets, others at each commit, for ten seconds each
	scripts/lib/fuzz.sh 10s ./... 3 $(SEED)

.PHONY: restore
restore: build #- what kinto.js sees of a restore from a backup
	scripts/restore

.PHONY: s3
s3: #- archives in S3, against a server that speaks it
	scripts/lib/s3.sh

.PHONY: schemathesis
schemathesis: build #- 10,000 requests generated from the API document
	scripts/schemathesis --requests 10000 --out docs/results/schemathesis.md

.PHONY: schemathesis-small
schemathesis-small: build #- as many of them as half a minute allows
	scripts/schemathesis --requests 600 --seconds 35

.PHONY: abuse
abuse: build #- what ill-behaved users cost all others, by kind of abuse (docs/results/abuse.md); 45 minutes
	QUINTO_BIN=$(BIN) $(call script,abuse) -out docs/results/abuse.md

.PHONY: abuse-small
abuse-small: build #- a minute of it, other kinds at each commit, within wider bounds
	QUINTO_BIN=$(BIN) $(call script,abuse) -small -length 2s -seed $(SEED)

# The benchmarks write their pages. With SMALL=1 they take seconds, and only print.
BENCH = $(call script,bench) --quinto $(BIN) $(if $(SMALL),--small,--out docs/results)

.PHONY: bench
bench: build ## figures beside real Kinto on PostgreSQL, etcd and PocketBase, as ratios, and a long load; 40 minutes; SMALL=1 takes seconds and writes no page, here and with bench-* and slow
	$(BENCH)

.PHONY: bench-rivals
bench-rivals: build #- the part of bench with etcd and PocketBase alone, eight minutes
	$(BENCH) --only '^rivals$$'

.PHONY: bench-hooks
bench-hooks: build #- what a trivial hook costs: the part of bench about it alone, two minutes
	$(BENCH) --only '^hooks$$'

.PHONY: bench-big
bench-big: build #- one node with 10,000,000 records, a quarter of an hour: restart after kill -9, memory
	$(BENCH) --only '^big$$'

.PHONY: bench-queries
bench-queries: build #- filters, counts and searches beside PocketBase and Kinto, at 1 and 10 million records; MILLIONS=1 or 10: one size (docs/results/queries.md)
	$(BENCH) --only '^queries-($(or $(MILLIONS),1|10))$$'

.PHONY: bench-admin
bench-admin: build #- the admin page against its budgets: sizes, first paint, 1,000,000 records (docs/results/admin.md)
	QUINTO_BIN=$(BIN) scripts/admin-bench $(if $(SMALL),--small,--out docs/results/admin.md)

.PHONY: bench-files
bench-files: build #- attachments beside PocketBase and a plain copy: 2 GiB, small files, cost for others (docs/results/files.md)
	$(BENCH) --only '^files$$'

.PHONY: bench-live
bench-live: build #- 10,000 live streams on one node: memory, time to reach all, cost for writers (docs/results/live.md)
	$(BENCH) --only '^live$$' --rounds 6 --time 10s

.PHONY: bench-notify
bench-notify: build #- webhooks: events a second, time from a write to its delivery, dead receivers, a failover (docs/results/notify.md)
	$(BENCH) --only '^notify$$'

.PHONY: slow
slow: build #- 2,000 slow connections on each port, and what others notice (docs/results/slow.md)
	$(BENCH) --only '^slow$$' --rounds 5

.PHONY: import
import: build #- real Kinto with 100,000 records on PostgreSQL is imported and compared
	@scripts/lib/tools.sh venv attachment postgres >/dev/null
	QUINTO_BIN=$(BIN) $(call script,import) --out docs/results/import.md

.PHONY: import-small
import-small: build #- the same with 2,000 records
	@scripts/lib/tools.sh venv attachment postgres >/dev/null
	QUINTO_BIN=$(BIN) $(call script,import) --records 2000

.PHONY: docs
docs: ## write the documentation that is made from code
	go test -count=1 ./internal/config -run TestDocs -update

.PHONY: tools
tools: #- install the linter, Kinto and its clients, PostgreSQL into .cache
	scripts/lib/tools.sh all

.PHONY: clean
clean: ## remove what was built; data and installed tools stay
	rm -rf bin

.PHONY: release
release: ## programs, packages and images of this commit in dist/; TARGETS=linux/amd64 for one system, KEY=FILE signs
	cd scripts/release && go run . $(if $(TARGETS),-targets '$(TARGETS)') $(if $(KEY),-key '$(abspath $(KEY))')

.PHONY: deploy-test
deploy-test: #- the Helm chart on a real Kubernetes, four proxies, and the Compose file (docs/results/deploy.md); as root
	$(MAKE) release TARGETS=linux/$$(go env GOARCH)
	scripts/deploy-test docs/results/deploy.md

.PHONY: release-test
release-test: #- install and run a release: the deb with systemd, the image as three containers (docs/results/release.md); as root
	scripts/release-test docs/results/release.md
