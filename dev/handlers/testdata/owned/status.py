# ruff: noqa: F821  (a fragment: the tests supply the other names)
import s3fence


def handler(event, context):
    [message] = event["Records"]
    key = "out/" + message["messageId"]
    with s3fence.guard("s3://bucket/" + key, file=True, deadline=context) as owner:
        s3 = owner.client()
        s3.put_object(Bucket="bucket", Key=key, Body=b"RUNNING")
        try:
            work(message["body"])  # your code
        except Exception:
            s3.put_object(Bucket="bucket", Key=key, Body=b"FAILED")
            raise
        s3.put_object(Bucket="bucket", Key=key, Body=b"DONE")
