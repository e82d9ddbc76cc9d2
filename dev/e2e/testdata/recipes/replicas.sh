TOKEN=$(s3fence token issue --scope s3://bucket/state/)
exec s3fence run s3://bucket/state/ --token "$TOKEN" -- python service.py
