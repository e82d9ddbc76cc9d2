package worker

var S3ID = s3ID
