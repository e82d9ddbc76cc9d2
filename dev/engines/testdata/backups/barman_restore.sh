data=/var/lib/postgresql/15/main
backups=$(barman-cloud-backup-list --endpoint-url https://STORE s3://bucket/pg shop) &&
  latest=$(echo "$backups" | awk '!/STARTED|FAILED/ { id = $1 } END { print id }') &&
  barman-cloud-restore --endpoint-url https://STORE s3://bucket/pg shop "$latest" "$data" &&
  chmod 700 "$data" && touch "$data/recovery.signal"
