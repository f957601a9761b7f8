# The five groups of scripts/e2e, side by side: samples for test.yml, and in full each night.
name: suites
on:
  workflow_call:
  schedule:
    - cron: "17 2 * * *"
permissions:
  contents: read
jobs:
  group:
    strategy:
      fail-fast: false
      matrix:
        group: [source, kinto, browsers, documents, clusters]
    runs-on: ubuntu-latest
    timeout-minutes: ${{ github.event_name == 'schedule' && 360 || 45 }}
    container: # the suites install packages of Debian, and make network namespaces and disks
      image: golang:1.27-bookworm
      options: --privileged --init
    steps:
      - run: |
          apt-get update -qq
          apt-get install -y -qq iproute2 e2fsprogs
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: actions/setup-python@v6 # reads .python-version
      - if: github.event_name != 'schedule'
        run: make e2e ONLY=${{ matrix.group }}
      - if: github.event_name == 'schedule'
        run: make soak ONLY=${{ matrix.group }}
      - if: always() && github.event_name == 'schedule'
        uses: actions/upload-artifact@v4
        with:
          name: results-${{ matrix.group }}
          path: |
            docs/results
            reports
