# .ci/run defines the checks. This workflow runs it, and once a week a longer run too.
name: ci
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 1"
permissions:
  contents: read
concurrency:
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  run:
    runs-on: ubuntu-24.04
    # The first run builds MinIO and the linter, and the weekly one has a second, longer step.
    timeout-minutes: ${{ github.event_name == 'schedule' && 300 || 150 }}
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # for the tags, and for the last release, which the checks build
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27" # go.mod would select 1.27.0, without its patches
          check-latest: true
          cache-dependency-path: "**/go.sum"
      - uses: actions/setup-node@v6
        with:
          node-version: 26 # dynalite
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15" # moto
      - uses: mamba-org/setup-micromamba@v3 # S3 clients for the tests of the gateway
        with:
          init-shell: none
      - uses: actions/cache@v5
        with:
          path: ~/.cache/s3fence
          key: servers-${{ runner.os }}-${{ hashFiles('dev/test/**', '.ci/run', '.ci/release', 'internal/testhelp/servers/**') }}
          restore-keys: servers-${{ runner.os }}-
      - run: .ci/run all
      - name: every test under the race detector, at full size
        if: github.event_name == 'schedule'
        run: S3FENCE_TEST_SIZE=full ./test all -race -count=1

  quick:
    # Files, processes and terminals behave differently on these systems.
    strategy:
      fail-fast: false
      matrix:
        include:
          - os: macos-26
            tests: S3FENCE_TIER=all go test -timeout 25m ./... # both tiers, as far as they need no server
          - os: windows-2022
            tests: .ci/windows
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27" # go.mod would select 1.27.0, without its patches
          check-latest: true
      - run: ${{ matrix.tests }}
        shell: bash
