export TF_WORKSPACE=staging
s3fence run "s3://bucket/env:/$TF_WORKSPACE/state/" --wait 30m -- sh apply.sh
