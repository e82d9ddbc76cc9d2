# A tag v1.2.3 becomes a draft release if all checks pass. A maintainer
# reviews the draft and publishes it.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 180 # the work of ci.yml without its cache, and ./test install
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27" # go.mod would select 1.27.0, without its patches
          check-latest: true
          cache: false # nothing in a release comes from a cache
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: the tag is the source's version
        run: test "$(go run ./cmd/s3fence --version)" = "s3fence $GITHUB_REF_NAME"
      - run: .ci/run all
      - run: ./test install

  release:
    needs: check
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27" # go.mod would select 1.27.0, without its patches
          check-latest: true
          cache: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - name: wheels
        run: |
          for os in linux darwin windows; do
            for arch in amd64 arm64; do
              GOOS=$os GOARCH=$arch S3FENCE_VERSION=$GITHUB_REF_NAME python -m pip wheel --no-deps --wheel-dir dist.wheels ./python
            done
          done
      - uses: anchore/sbom-action/download-syft@v0
      - uses: goreleaser/goreleaser-action@v7
        with:
          version: "~> v2"
          args: release --clean
        env:
          GITHUB_TOKEN: ${{ secrets.GITHUB_TOKEN }}
