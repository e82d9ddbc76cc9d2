aws dynamodb update-table --no-deletion-protection-enabled --table-name s3fence
aws dynamodb wait table-exists --table-name s3fence
aws dynamodb delete-table --table-name s3fence
