python -m pip install 'localstack-core[base-runtime]==4.14.0' cbor2==5.8.0 pyopenssl==25.3.0 localstack-twisted==25.5.0
SERVICES=s3 S3_SKIP_SIGNATURE_VALIDATION=0 GATEWAY_LISTEN=127.0.0.1:4566 FILESYSTEM_ROOT="$(mktemp -d)" \
  DISABLE_EVENTS=1 SKIP_SSL_CERT_DOWNLOAD=1 DNS_ADDRESS=0 OVERRIDE_IN_DOCKER=0 DOCKER_CMD=false \
  python -m localstack.runtime.main >localstack.log 2>&1 &
until curl -sf http://127.0.0.1:4566/_localstack/health; do sleep 1; done
npx --yes dynalite@4.0.0 --host 127.0.0.1 --port 8000 --createTableMs 0 >dynalite.log 2>&1 &
until curl -sf http://127.0.0.1:8000; do sleep 1; done

export AWS_ENDPOINT_URL_S3=http://127.0.0.1:4566 AWS_ENDPOINT_URL_DYNAMODB=http://127.0.0.1:8000
export AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test AWS_REGION=us-east-1
