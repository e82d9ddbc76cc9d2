days=$(s3fence ls s3://bucket/sales/) || exit
expired=$(date -u -d '90 days ago' +%F) && settled=$(date -u -d '7 days ago' +%F) || exit
for day in $(sed -n 's|.* day=\(.*\)/$|\1|p' <<<"$days"); do
  if [[ $day < $expired ]]; then
    sh day.sh delete "$day" || failed=1
  elif [[ $day < $settled ]]; then
    s3fence status --json --scope "s3://bucket/sales/day=$day/" | jq -se 'any(.last_run.result == "succeeded")' \
      >/dev/null && sh day.sh compact "$day" || failed=1
  fi
done
exit "${failed:-0}"
