#!/bin/bash
# Ends the file scopes under a prefix, and copies the files to another bucket without their tokens.
# First read README.md in this directory.
#
# Example: ./move.sh old-bucket new-bucket out
set -euo pipefail
from=${1:?missing old bucket} to=${2:?missing new bucket} prefix=${3:?missing prefix}

# Check both remotes first, because leave cannot be undone.
rclone lsd "old:$from" >/dev/null
rclone lsd "new:$to" >/dev/null
s3fence leave -r --yes "s3://$from/${prefix%/}/"

# The copy empties each fence record, and s3fence treats an empty record as no record. Server-side
# copies are disabled, because they would keep the record. Existing objects are skipped, so that a
# second run cannot overwrite newer output.
rclone copy --ignore-existing --disable copy --metadata --metadata-set fence-token= \
  "old:$from/$prefix" "new:$to/$prefix"
