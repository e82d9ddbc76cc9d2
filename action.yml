# The GitHub Action. docs/pipelines.md has workflows that use it, and its scripts are in .github/action/.
name: s3fence sync
description: Deploy to S3, unless a newer run of the workflow has already deployed.
branding:
  icon: shield
  color: blue

inputs:
  source:
    description: The local directory to mirror to the destination. Not needed if you set the run input.
    default: ""
  destination:
    description: The S3 URL of the bucket or prefix to deploy to, such as s3://www/.
    required: true
  run:
    description: A Bash script to run instead of s3fence sync. It runs under s3fence run, which refuses its writes to the destination once a newer run has taken over. A client that sets its own S3 endpoint bypasses this protection.
    default: ""
  args:
    description: Additional arguments for s3fence sync, such as --delete. If you set the run input, they are passed to s3fence run instead. Quote them as in a shell.
    default: ""
  scope:
    description: A scope that you created with s3fence init --numbered. By default, the destination URL is the scope.
    default: ""
  number:
    description: The number that orders this deploy among the others, as N or N.A (build number and attempt). By default, N is this workflow's run number or, for a workflow_run event, the triggering run's number.
    default: auto
  offset:
    description: A value to add to the build number N. Increase it if the workflow's run numbers restart, so that new deploys still get higher numbers.
    default: "0"

outputs:
  deployed:
    description: Whether this run deployed (true or false). It is false after a dry run, or if a later run of this repository has superseded this one.
    value: ${{ steps.sync.outputs.deployed }}

runs:
  using: composite
  steps:
    - id: find
      shell: bash
      run: . "$GITHUB_ACTION_PATH/.github/action/find.sh"
    - id: cache
      if: steps.find.outputs.key != ''
      uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ steps.find.outputs.folder }}
        key: ${{ steps.find.outputs.key }}
    - if: steps.find.outputs.go != '' && steps.cache.outputs.cache-hit != 'true'
      uses: actions/setup-go@924ae3a1cded613372ab5595356fb5720e22ba16 # v6.5.0
      with:
        go-version: ${{ steps.find.outputs.go }}
        check-latest: true
        cache: false
    - if: steps.find.outputs.key != '' && steps.cache.outputs.cache-hit != 'true'
      shell: bash
      env:
        PROGRAM: ${{ steps.find.outputs.program }}
        GOTOOLCHAIN: ${{ steps.find.outputs.toolchain }}
      run: CGO_ENABLED=0 GOWORK=off GOFLAGS='' GOOS='' GOARCH='' go build -C "$GITHUB_ACTION_PATH" -buildvcs=false -o "$PROGRAM" ./cmd/s3fence
    - if: steps.find.outputs.key != '' && steps.cache.outputs.cache-hit != 'true'
      uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ steps.find.outputs.folder }}
        key: ${{ steps.find.outputs.key }}
    - id: sync
      shell: bash
      # Inputs reach the script only as variables, so that none but run is ever run as code.
      env:
        INPUT_PROGRAM: ${{ steps.find.outputs.program }}
        INPUT_SOURCE: ${{ inputs.source }}
        INPUT_DESTINATION: ${{ inputs.destination }}
        INPUT_RUN: ${{ inputs.run }}
        INPUT_ARGS: ${{ inputs.args }}
        INPUT_SCOPE: ${{ inputs.scope }}
        INPUT_NUMBER: ${{ inputs.number }}
        INPUT_OFFSET: ${{ inputs.offset }}
        INPUT_TRIGGER: ${{ github.event.workflow_run.run_number }}
        INPUT_TRIGGER_ID: ${{ github.event.workflow_run.id }}
      # In the step's own shell, since the runner signals no other process.
      run: . "$GITHUB_ACTION_PATH/.github/action/deploy.sh"
