#!/bin/bash
# Uploads each file of a directory in its own scope. It follows symbolic links.
# First read README.md in this directory.
#
# Example: ./backfill.sh ./results bucket out
set -euo pipefail
directory=${1:?missing directory} bucket=${2:?missing bucket} prefix=${3:?missing prefix}
export URL="s3://$bucket/${prefix%/}"

cd -- "$directory"
# s3fence trims white space from --scope, so a slash follows a name that ends in some. These are its bytes in UTF-8.
export SPACE=$'[[:space:]]|\xc2[\x85\xa0]|\xe1\x9a\x80|\xe2\x80[\x80-\x8b\xa8\xa9\xaf]|\xe2\x81\x9f|\xe3\x80\x80|\xef\xbb\xbf'
# If an upload fails, xargs uploads the other files, and then exits with an error.
find -L . -type f -print0 |
  LC_ALL=C xargs -0 -r -n 1 -P 8 bash -c '
    if [[ $1 =~ ($SPACE)$ ]]; then slash=/; else slash=; fi
    s3fence put --scope "$URL/${1#./}$slash" "$1" "$URL/${1#./}"' bash
