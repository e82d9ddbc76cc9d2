s3fence init --scope s3://bucket/pg/
