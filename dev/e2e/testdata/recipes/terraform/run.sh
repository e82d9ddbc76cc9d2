s3fence run s3://bucket/state/ --wait 30m -- sh apply.sh
