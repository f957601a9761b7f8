name: test
on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  test: # what the README promises: Go alone, without root, with empty caches
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false
      - run: .ci/run test

  e2e:
    uses: ./.github/workflows/suites.yml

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
