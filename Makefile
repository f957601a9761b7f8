# quinto. `make help` lists what there is.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

# A checkout of another user, or without git, builds all the same; `build` adds the
# commit where there is one.
export GOFLAGS ?= -buildvcs=false
# The compiler takes a third less time if it may use more memory.
check test build lint e2e soak: export GOFLAGS += '-toolexec=env GOGC=400 GOMEMLIMIT=1GiB'
VCS = $(shell git rev-parse --verify --quiet HEAD >/dev/null 2>&1 && echo true || echo false)

BIN   := bin/quinto
ADMIN := plugins/admin/web
DATA  ?= data
HTTP  ?= 127.0.0.1:8888

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / {printf "  make %-13s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: build
build: ## build bin/quinto
	@mkdir -p bin
	go build -buildvcs=$(VCS) -o $(BIN) ./cmd/quinto

.PHONY: run
run: build ## one durable node on http://127.0.0.1:8888/v1/, data in ./data
	exec $(BIN) start --data $(DATA) --http $(HTTP)

.PHONY: cluster
cluster: build ## three nodes on this machine that are one service
	exec scripts/cluster

.PHONY: demo
demo: ## all cities of the world go into three nodes through the official clients, and the leader is killed
	scripts/demo/run

# Without cgo, as in a release, tests need no C compiler. Both settings save much time.
check test: export CGO_ENABLED = 0
check test: export GOFLAGS += -gcflags=all=-dwarf=false

.PHONY: check
check: rules ## a minute: rules, vet, and short tests of the changed packages and of those that import them
	go vet ./...
	go vet -C scripts ./...
	@scripts/check $(BASE)

.PHONY: test
test: ## minutes, with Go alone: all Go tests, real nodes, the simulation, Kinto's recorded answers
	@scripts/test

.PHONY: e2e
e2e: ## up to 50 minutes, with real peers; ONLY=NAME runs a group or a suite (scripts/e2e --list), FULL=1 in full
	@scripts/e2e $(ONLY)

.PHONY: soak
soak: ## hours: the same as e2e FULL=1; writes reports/
	@FULL=1 scripts/e2e $(ONLY)

reports:
	mkdir -p reports

# A stream's cost for writers is small beside the noise, so that part takes more rounds.
BENCH_live := --rounds 6 --time 10s

.PHONY: bench
bench: build | reports ## 40 minutes beside Kinto, etcd and PocketBase; ONLY=rivals, big, queries, files, live, notify…
	scripts/run bench --quinto $(BIN) --out $(if $(filter live notify slow,$(ONLY)),reports,docs/results) $(if $(ONLY),--only '^($(ONLY))(-[0-9]+)?$$') $(BENCH_$(ONLY))

.PHONY: bench-admin
bench-admin: build | reports ## the admin page against its budgets: sizes, first paint, 1,000,000 records
	QUINTO_BIN=$(BIN) scripts/admin-page/bench --out reports/admin.md

.PHONY: bench-client
bench-client: build | reports ## the package for browsers beside kinto.js, with 50,000 records
	QUINTO_BIN=$(BIN) scripts/js-client-bench/run --out reports/client.md

.PHONY: rules
rules: ## the format of Go files, and the project's own rules
	@files="$$(gofmt -l api cluster cmd fsm internal node plugins scripts examples)"; \
	  [[ -z $$files ]] || { echo "not formatted (make fmt):"; echo "$$files"; exit 1; }
	go test -count=1 ./internal/lint

.PHONY: lint
lint: ## the rules, golangci-lint, the language of the documentation, and that all bundles are built
	@scripts/e2e lint

.PHONY: fmt
fmt: ## format all Go files
	"$$(scripts/tools/tools.sh golangci)" fmt ./...

# The other modules follow the program's go.mod, so it comes first.
.PHONY: tidy
tidy: ## after a change of dependencies: go mod tidy in every module
	for file in go.mod scripts/go.mod scripts/*/go.mod; do go mod tidy -C "$$(dirname $$file)"; done

.PHONY: docs
docs: ## write the documentation that is made from code
	go test -count=1 ./api/config -run TestDocs -update

.PHONY: docs-serve
docs-serve: ## the documentation with a search, on http://localhost:8000/; needs Python
	tools="$$(scripts/tools/tools.sh zensical)"; exec "$$tools/bin/python" scripts/docs-site/run.py serve

.PHONY: client
client: ## build clients/js/dist, and check its types and sizes; commit the result
	tools="$$(scripts/tools/tools.sh client)"; node clients/js/build.mjs "$$tools"

# npm writes this file last, so an installation that was interrupted is repeated.
$(ADMIN)/node_modules/.package-lock.json: $(ADMIN)/package.json $(ADMIN)/package-lock.json
	cd $(ADMIN) && npm ci --prefer-offline --include=dev --no-audit --no-fund --loglevel=error >&2

.PHONY: admin-deps
admin-deps: $(ADMIN)/node_modules/.package-lock.json

.PHONY: admin
admin: admin-deps ## build the admin page from plugins/admin/web/src, with Node.js; commit the result
	node $(ADMIN)/build.mjs

.PHONY: admin-watch
admin-watch: admin-deps ## the same again after each change, until Ctrl-C
	node $(ADMIN)/build.mjs --watch

.PHONY: clean
clean: ## remove what was built; data and installed tools stay
	rm -rf bin

.PHONY: release
release: ## programs, packages and images of this commit in dist/; TARGETS=linux/amd64 for one system, KEY=FILE signs
	cd scripts/release && go run . $(if $(TARGETS),-targets '$(TARGETS)') $(if $(KEY),-key '$(abspath $(KEY))')

.PHONY: release-test
release-test: | reports ## as root: install and run a release, the deb with systemd and the image as three containers
	scripts/installation/run reports/release.md

.PHONY: deploy-test
deploy-test: | reports ## as root: the Helm chart on a real Kubernetes, four proxies, and the Compose file
	$(MAKE) release TARGETS=linux/$$(go env GOARCH)
	scripts/deployment/run reports/deploy.md
