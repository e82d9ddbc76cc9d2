s3fence run s3://bucket/app/ --take-over -- litestream replicate -restore-if-db-not-exists -exec ./app app.db s3://bucket/app
