s3fence init --scope s3://bucket/archive/ --issuer dynamodb://s3fence &&
  s3fence leave --yes s3://bucket/reports/ &&
  s3fence run s3://bucket/archive/ --wait 30m -- aws s3 cp --recursive s3://bucket/reports/ s3://bucket/archive/ &&
  aws s3 rm --recursive s3://bucket/reports/
