# ruff: noqa: F821  (a fragment: the tests supply the other names)
worker = s3fence.Worker("s3://bucket", scope="convert")

@worker.s3_via_sqs
def handler(job, record):
    key = urllib.parse.unquote_plus(record["s3"]["object"]["key"])
    if key.startswith("in/"):
        data = boto3.client("s3").get_object(Bucket="bucket", Key=key)["Body"].read()
        job.put("out/" + key.removeprefix("in/"), convert(data))
