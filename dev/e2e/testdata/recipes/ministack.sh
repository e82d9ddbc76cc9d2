# Starts MiniStack, and points the AWS SDKs at it.
export AWS_ENDPOINT_URL_S3=http://127.0.0.1:4566 AWS_ENDPOINT_URL_DYNAMODB=http://127.0.0.1:4566
export AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test AWS_REGION=us-east-1

python -m pip install ministack
BIND_HOST=127.0.0.1 GATEWAY_PORT=4566 SERVICES=s3,dynamodb IOT_MTLS_ENABLED=0 DOCKER_HOST=unix:///nonexistent \
  python -m ministack >ministack.log 2>&1 &
until curl -sf http://127.0.0.1:4566/_ministack/health; do sleep 1; done
