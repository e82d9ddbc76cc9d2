files=$(s3fence ls "$1")
has() { echo "$files" | grep -q " $1\$"; }
if ! has _merged; then
  has _SUCCESS || { echo "$1 is incomplete: load it again" >&2; exit 1; }
  [ "$(echo "$files" | grep -c '\.parquet$')" -gt 1 ] || exit 0
  s3fence put --from-command "${1}_merged" -- python merge.py "$1"
fi
s3fence rm --absent "${1}_SUCCESS"
aws s3 rm --recursive "$1" --exclude _merged
s3fence cp "${1}_merged" "${1}merged.parquet"
s3fence put --allow-empty /dev/null "${1}_SUCCESS"
s3fence rm "${1}_merged"
