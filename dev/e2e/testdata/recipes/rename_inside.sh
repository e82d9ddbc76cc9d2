s3fence run s3://bucket/reports/ --wait 30m -- aws s3 mv --recursive s3://bucket/reports/draft/ s3://bucket/reports/final/
