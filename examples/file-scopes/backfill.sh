#!/bin/bash
# Uploads each file of a directory in its own scope. It follows symbolic links.
# First read docs/reference/file-scopes.md#backfilling
#
# Example: ./backfill.sh ./results bucket out
set -euo pipefail
directory=${1:?missing directory} bucket=${2:?missing bucket} prefix=${3:?missing prefix}
export URL="s3://$bucket/${prefix%/}"

cd -- "$directory"
# Each scope ends with a slash, because s3fence trims white space from --scope, and a file's name can
# end in a space. If an upload fails, xargs uploads the other files, and then exits with an error.
find -L . -type f -print0 |
  xargs -0 -r -n 1 -P 8 sh -c 's3fence put --scope "$URL/${1#./}/" "$1" "$URL/${1#./}"' sh
