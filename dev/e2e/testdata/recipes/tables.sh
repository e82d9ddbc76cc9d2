sales="s3://bucket/sales/day=${2:?usage: day.sh STEP DAY}/" summary="s3://bucket/summary/day=$2/"
exec s3fence run "$sales" "$summary" --issuer dynamodb://s3fence --wait 30m --max-runtime 6h -- sh -e "$1.sh" "$sales" "$summary"
