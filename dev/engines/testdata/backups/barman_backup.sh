unset AWS_PROFILE
export AWS_CONFIG_FILE=/dev/null AWS_SHARED_CREDENTIALS_FILE=/var/lib/s3fence/credentials
barman-cloud-backup --endpoint-url http://127.0.0.1:9443 s3://bucket/pg shop &&
  barman-cloud-backup-delete --endpoint-url http://127.0.0.1:9443 --retention-policy 'REDUNDANCY 2' s3://bucket/pg shop
