# The GitHub Action. docs/pipelines.md has a workflow that uses it.
name: s3fence sync
description: Mirror a folder to S3, unless a newer run of the workflow has deployed already.
branding:
  icon: shield
  color: blue

inputs:
  source:
    description: The folder to upload.
    required: true
  destination:
    description: Where it goes, such as s3://www/.
    required: true
  scope:
    description: A scope that was made with s3fence init --numbered.
    required: true
  number:
    description: The number of this deploy, N or N.A.
    default: ${{ github.run_number }}.${{ github.run_attempt }}
  offset:
    description: Added to N. Raise it when the numbering restarts.
    default: "0"
  args:
    description: More arguments for s3fence sync, such as --delete, one on each line.
    default: ""

outputs:
  deployed:
    description: true, or false if a newer run has superseded this one.
    value: ${{ steps.sync.outputs.deployed }}

runs:
  using: composite
  steps:
    - id: sync
      shell: bash
      # Inputs reach the script only as variables, so that none is ever run as code.
      env:
        SOURCE: ${{ inputs.source }}
        DESTINATION: ${{ inputs.destination }}
        SCOPE: ${{ inputs.scope }}
        NUMBER: ${{ inputs.number }}
        OFFSET: ${{ inputs.offset }}
        ARGS: ${{ inputs.args }}
      run: |
        if [ "$OFFSET" != 0 ]; then
          run=${NUMBER%%.*}
          if ! [[ "$run,$OFFSET" =~ ^[0-9]{1,14},[0-9]{1,14}$ ]]; then
            echo "::error title=s3fence::The offset, and the number before its dot, must have 1 to 14 digits."
            exit 2
          fi
          NUMBER=$((10#$run + 10#$OFFSET))${NUMBER#"$run"}
        fi

        words=(sync)
        while read -r arg; do
          arg=${arg%$'\r'}
          [ -z "$arg" ] || words+=("$arg")
        done <<<"$ARGS"

        if ! program=$(command -v s3fence); then
          program=$RUNNER_TEMP/s3fence
          CGO_ENABLED=0 GOTOOLCHAIN=auto GOOS='' GOARCH='' go build -C "$GITHUB_ACTION_PATH" -o "$program" ./cmd/s3fence
        fi

        export S3FENCE_OWNER=${S3FENCE_OWNER:-$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/actions/runs/$GITHUB_RUN_ID}
        code=0
        "$program" "${words[@]}" --scope="$SCOPE" --number="$NUMBER" -- "$SOURCE" "$DESTINATION" || code=$?
        case $code in
        0) echo deployed=true >>"$GITHUB_OUTPUT" ;;
        10)
          echo deployed=false >>"$GITHUB_OUTPUT"
          echo "::notice title=Superseded::A run with a higher number owns the destination, so this one stopped. If the workflow's numbering has restarted, raise the input offset."
          ;;
        *) exit "$code" ;;
        esac
