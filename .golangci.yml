version: "2"
linters:
  default: none
  enable:
    - bodyclose
    - copyloopvar
    - depguard
    - durationcheck
    - errcheck
    - errorlint
    - gocritic
    - govet
    - ineffassign
    - intrange
    - misspell
    - nilerr
    - paralleltest
    - revive
    - rowserrcheck
    - sqlclosecheck
    - staticcheck
    - unconvert
    - unparam
    - unused
    - usestdlibvars
    - wastedassign
  settings:
    depguard:
      rules:
        # The lowest layers of docs/internals/architecture.md, from the bottom up.
        base:
          list-mode: lax
          files: ["**/internal/base/**", "!$test"]
          allow:
            - github.com/s3fence/s3fence/internal/base/
          deny:
            - {pkg: github.com/aws, desc: internal/base imports no SDK}
            - {pkg: github.com/minio, desc: internal/base imports no SDK}
            - {pkg: github.com/s3fence/s3fence, desc: internal/base is the lowest layer}
        guard:
          list-mode: strict
          files: ["**/guard/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/s3fence/s3fence/internal/base/
        engine:
          list-mode: lax
          files: ["**/internal/engine/*.go", "!$test"]
          allow:
            - github.com/s3fence/s3fence/guard$
            - github.com/s3fence/s3fence/internal/base/
          deny:
            - {pkg: github.com/aws, desc: the engine imports no SDK}
            - {pkg: github.com/minio, desc: the engine imports no SDK}
            - {pkg: github.com/s3fence/s3fence, desc: the engine imports only guard and internal/base}
        store:
          list-mode: lax
          files: ["**/internal/store/**", "**/internal/storetest/storecheck/**", "!$test"]
          allow:
            - github.com/s3fence/s3fence/internal/engine$
            - github.com/s3fence/s3fence/internal/base/
            - github.com/s3fence/s3fence/internal/store/
          deny:
            - {pkg: github.com/s3fence/s3fence, desc: internal/store imports only the engine and internal/base}
        front:
          list-mode: strict
          files: ["**/internal/front/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/s3fence/s3fence/guard$
            - github.com/s3fence/s3fence/internal/base/private$
            - github.com/s3fence/s3fence/internal/engine$
        embedded:
          list-mode: lax
          files:
            - "**/gateway/**"
            - "**/transfer/**"
            - "**/internal/owner/**"
            - "**/internal/scope/**"
            - "**/internal/site/**"
            - "**/internal/storetest/**"
            - "!**/examples/**"
            - "!$test"
          deny:
            - {pkg: github.com/s3fence/s3fence/localstack, desc: localstack is for cmd and tests}
        # A worker is a guard driven by events: the caller chooses the SDK,
        # the issuer and the store.
        worker:
          list-mode: strict
          files: ["**/worker/*.go", "!**/examples/**", "!$test"]
          allow:
            - $gostd
            - github.com/s3fence/s3fence/guard
            - github.com/s3fence/s3fence/guard/publish
            - github.com/s3fence/s3fence/internal/base/
            - github.com/s3fence/s3fence/internal/engine
            - github.com/s3fence/s3fence/internal/front
            - github.com/aws/aws-lambda-go
        # Folders, on top of the guard alone: the caller chooses the store.
        dirsync:
          list-mode: strict
          files: ["**/internal/dirsync/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/s3fence/s3fence/internal/base/
            - github.com/s3fence/s3fence/internal/engine
            - github.com/s3fence/s3fence/internal/state
            - github.com/s3fence/s3fence/internal/store/miniolist
            - github.com/s3fence/s3fence/internal/store/owned
            - github.com/s3fence/s3fence/internal/store/s3text
            - github.com/s3fence/s3fence/internal/store/tombstone
            - github.com/git-pkgs/gitignore
            - github.com/gobwas/glob
            - golang.org/x/sys/windows
            - golang.org/x/text/unicode/norm
        # Sets of files, on top of the guard alone.
        publish:
          list-mode: strict
          files: ["**/guard/publish/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/s3fence/s3fence/guard
            - github.com/s3fence/s3fence/internal/base/
            - github.com/s3fence/s3fence/internal/engine
            - github.com/s3fence/s3fence/internal/front
        # Only the command line reads the environment's AWS configuration.
        configuration:
          list-mode: lax
          files: ["!**/cmd/**", "!**/cmd/s3fence/internal/awsenv/**", "!**/cmd/s3fence/internal/connect/**", "!$test", "!**/internal/testhelp/servers/**"]
          deny:
            - {pkg: github.com/aws/aws-sdk-go-v2/config, desc: the command line configures}
    errcheck:
      exclude-functions:
        - (io.Closer).Close
        - (net.Listener).Close
        - (*github.com/gofrs/flock.Flock).Unlock
        - (*os.File).Close
        - (*database/sql.Rows).Close
        - (*database/sql.Conn).Close
        - (*github.com/gofrs/flock.Flock).Close
        - (io.ReadCloser).Close
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    errorlint:
      # io.EOF is compared as readers return it; errors are put into messages
      # as text where they must not be unwrapped.
      comparison: false
      errorf: false
    paralleltest:
      ignore-missing-subtests: true
    revive:
      rules:
        - name: exported
          arguments: [checkPrivateReceivers, disableStutteringCheck]
        - name: package-comments
        - name: unexported-return
        - name: context-as-argument
        - name: error-naming
        - name: errorf
        - name: receiver-naming
        - name: unused-parameter
  exclusions:
    rules:
      # A serial test holds back all others, and those of dev/e2e mostly wait.
      - path-except: ^dev/e2e/
        linters: [paralleltest]
      - path: _test\.go|storesuite/
        linters: [bodyclose, errcheck, gocritic, unparam, revive]
