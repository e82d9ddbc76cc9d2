#!/bin/bash
# Removes the counter, the fence and the list of owners of a file that has been deleted.
# First read docs/reference/file-scopes.md#removing-a-deleted-files-state
#
# Example: ./remove-state.sh bucket out/a.csv
set -euo pipefail
bucket=${1:?missing bucket} key=${2:?missing key}
url="s3://$bucket/$key/" state="store/$bucket/.s3fence"
fail() { echo "$1" >&2; exit 1; }
ended() {
  s3fence status --json "$url" |
    jq -r --arg url "$url" 'select(.left and (.numbered | not) and .owns == [$url]).scope' ||
    fail "check the output of: s3fence status $url"
}
confirm_deleted() {
  reason=$(s3fence stat --json "${url%/}" | jq -r .reason) || true
  below=$(mc ls "store/$bucket/$key/")
  [[ $reason = not-found && -z $below ]] || fail "cannot confirm that $key is a deleted file"
}

mc ls "$state/" >/dev/null
# An existing file without its state would be blocked until someone rebuilds the state.
confirm_deleted
# leave exits with code 17 if a handler owns the file, and for some minutes after a handler has crashed
# while writing. If the state has already been removed, it exits with code 2 because there is no such scope.
s3fence leave --yes "$url"
# A delayed write may have recreated the file before leave finished.
confirm_deleted
scopes=$(ended)
for scope in $scopes; do
  # The fence's current version is deleted last. Otherwise an interrupted run could make an older
  # version current, and that version would accept an old token.
  mc rm --force --versions --recursive --non-current "$state/scopes/$scope.json"
  mc rm --force --versions "$state"/{counters,claims}/"$scope.json"
  mc rm --force --versions "$state/scopes/$scope.json"
done
scopes=$(ended)
[[ -z $scopes ]] || fail "not removed: $scopes"
