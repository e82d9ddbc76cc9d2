#!/bin/bash
# Removes the counter, the fence and the list of owners of a file that has been deleted.
# First read README.md in this directory.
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
# remove_item deletes a scope's counter from DynamoDB, if the scope has a pointer to a table.
remove_item() {
  pointer=$(mc ls "$state/counters/$1.json")
  [[ -z $pointer ]] || pointer=$(mc cat "$state/counters/$1.json")
  table=$(jq -r '.table // empty' <<<"$pointer")
  [[ -n $table ]] || return 0
  item=$(jq -c --arg scope "$1" '{scope: {S: $scope}, item: {S: "counter#\(.issuer)"}}' <<<"$pointer")
  IFS=: read -r _ _ _ region account name <<<"$table"
  [[ $account != 000000000000 ]] || table=${name#table/} # some emulators accept no ARN
  aws dynamodb delete-item --region "$region" --table-name "$table" --key "$item"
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
  # The item is deleted before its pointer, without which a repeated run could not find it.
  remove_item "$scope"
  # The fence's current version is deleted last. Otherwise an interrupted run could make an older
  # version current, and that version would accept an old token.
  mc rm --force --versions --recursive --non-current "$state/scopes/$scope.json"
  mc rm --force --versions "$state"/{counters,claims}/"$scope.json"
  mc rm --force --versions "$state/scopes/$scope.json"
  fence=$(mc ls --versions "$state/scopes/$scope.json")
  [[ -z $fence ]] || fail "not removed: $scope"
done
