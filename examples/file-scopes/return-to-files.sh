#!/bin/bash
# Replaces a prefix's scope with one scope for each file, if the files have had their own scopes before.
# First read README.md in this directory.
#
# Example: ./return-to-files.sh bucket out
set -euo pipefail
bucket=${1:?missing bucket} prefix=${2:?missing prefix}
url="s3://$bucket/${prefix%/}/" state="store/$bucket/.s3fence"
fail() { echo "$1" >&2; exit 1; }
ended() {
  s3fence status --json "$url" |
    jq -r --arg url "$url" 'select(.left and (.numbered or .quiet | not) and (.scope | test("^s3fence/(url|gen)/")))
      | select(.owns[0] | startswith($url) and . != $url).scope' ||
    fail "check the output of: s3fence status $url"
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
parent=$(s3fence status --json --scope "$url" | jq -r '.scope // empty')

# Move every file into the prefix's scope. Stop if a file still has a token from another scope, because
# removing that scope's state would block the file.
s3fence adopt -r --scope "$url" "$url" || true # the following lines check the result
files=$(mc ls --recursive "store/$bucket/${prefix%/}/" | wc -l)
if ((files > 0)); then
  missed=$(s3fence ls -r --json "$url" | jq -a --arg parent "$parent" 'select(.scope and .scope != $parent).url')
  [[ -z $missed ]] || fail "not adopted: $missed"
fi

# Remove the state of all ended URL scopes under the prefix.
scopes=$(ended)
for scope in $scopes; do
  # The item is deleted before its pointer, without which a repeated run could not find it.
  remove_item "$scope"
  # The fence's current version is deleted last. Otherwise an interrupted run could make an older
  # version current, and that version would accept an old token.
  mc rm --force --versions --recursive --non-current "$state/scopes/$scope.json"
  mc rm --force --versions "$state"/{counters,claims}/"$scope.json"
  mc rm --force --versions "$state/scopes/$scope.json"
done
scopes=$(ended)
[[ -z $scopes ]] || fail "not removed: $scopes"

# The prefix's scope ends last, because it keeps handlers out until then.
s3fence leave --yes "$url"
