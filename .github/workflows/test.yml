name: test
on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container: # the tests install packages of Debian, and make network namespaces
      image: golang:1.26-bookworm
      options: --privileged --init
    steps:
      - run: |
          apt-get update -qq
          apt-get install -y -qq python3-venv python3-dev iproute2 iptables jq
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade test builds the last release
      - uses: actions/setup-node@v5
        with:
          node-version: 20
      - run: .ci/run

  restart: # on the other systems: a write survives the death of the node
    strategy:
      matrix:
        system: [macos-latest, windows-latest]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - shell: bash
        run: |
          go build -o bin/ ./cmd/quinto
          for method in PUT GET; do
            bin/quinto start --data data &
            bin/quinto cluster wait --data data --timeout 1m
            curl --fail -u alice:secret -X "$method" http://127.0.0.1:8888/v1/buckets/first
            kill -9 $!
            wait $! || true
          done
