#!/bin/bash
# Uploads each file of a directory in its own scope. It follows symbolic links.
# First read README.md in this directory.
#
# Example: ./backfill.sh ./results bucket out
set -euo pipefail
directory=${1:?missing directory} bucket=${2:?missing bucket} prefix=${3:?missing prefix}
export URL="s3://$bucket/${prefix%/}"

cd -- "$directory"
# s3fence trims white space from --scope, so a slash follows a name that ends in some.
# If an upload fails, xargs uploads the other files, and then exits with an error.
find -L . -type f -print0 |
  LC_ALL=C xargs -0 -r -n 1 -P 8 sh -c '
    case $1 in *[[:space:]]) slash=/ ;; *) slash= ;; esac
    s3fence put --scope "$URL/${1#./}$slash" "$1" "$URL/${1#./}"' sh
