# What a release is made of. The workflow .github/workflows/release.yml runs it for a
# tag; `goreleaser release --snapshot --clean` tries it without publishing anything.
version: 2
project_name: s3fence

before:
  hooks:
    - go mod download
    - go build -ldflags "-X main.release=v{{ .Version }}" -o dist.pages/s3fence ./cmd/s3fence
    - .ci/pages dist.pages/s3fence dist.pages

# The binaries are not packed, since a packer slows each start and triggers virus scanners.
builds:
  - id: s3fence
    main: ./cmd/s3fence
    binary: s3fence
    env: [CGO_ENABLED=0]
    goos: [linux, darwin, windows]
    goarch: [amd64, arm64]
    flags: [-trimpath]
    ldflags: ["-s -w -X main.release=v{{ .Version }}"]
    mod_timestamp: "{{ .CommitTimestamp }}" # the same source produces the same bytes

archives:
  - id: s3fence
    formats: [tar.gz]
    format_overrides:
      - goos: windows
        formats: [zip]
    name_template: "{{ .ProjectName }}_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    files:
      - LICENSE
      - README.md
      - CHANGELOG.md
      - docs/*.md
      - docs/*/*.md
      - examples/audit/*.sql
      - examples/audit/README.md
      - src: dist.pages/man/*.1
        dst: man/man1
        strip_parent: true
      - src: dist.pages/completions/*
        dst: completions
        strip_parent: true

nfpms:
  - id: s3fence
    formats: [deb, rpm]
    file_name_template: "{{ .ConventionalFileName }}"
    description: Write guard for object storage that makes stale writers harmless
    homepage: https://github.com/s3fence/s3fence
    maintainer: The s3fence authors
    license: Apache-2.0
    section: utils
    recommends: [ca-certificates]
    mtime: "{{ .CommitDate }}"
    contents:
      - src: LICENSE
        dst: /usr/share/doc/s3fence/copyright
      - src: dist.pages/man/*.1
        dst: /usr/share/man/man1/
      - src: dist.pages/completions/s3fence.bash
        dst: /usr/share/bash-completion/completions/s3fence
      - src: dist.pages/completions/s3fence.fish
        dst: /usr/share/fish/vendor_completions.d/s3fence.fish
      - src: dist.pages/completions/s3fence.zsh
        dst: /usr/share/zsh/vendor-completions/_s3fence
        packager: deb
      - src: dist.pages/completions/s3fence.zsh
        dst: /usr/share/zsh/site-functions/_s3fence
        packager: rpm

checksum:
  name_template: SHA256SUMS
  algorithm: sha256
  extra_files: &wheels # the workflow builds them first
    - glob: dist.*/*.whl

# One SPDX document per archive, made by syft, which must be on PATH.
sboms:
  - artifacts: archive

# Each tag has a section in CHANGELOG.md.
changelog:
  disable: true

release:
  draft: true
  extra_files: *wheels
  github:
    owner: s3fence
    name: s3fence
