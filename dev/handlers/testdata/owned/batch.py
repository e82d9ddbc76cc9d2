import base64

import s3fence


def handler(event, context):
    key = "out/" + event["Records"][0]["eventID"]
    lines = [base64.b64decode(record["kinesis"]["data"]) for record in event["Records"]]
    with s3fence.guard("s3://bucket/" + key, file=True, deadline=context) as owner:
        owner.client().put_object(Bucket="bucket", Key=key, Body=b"\n".join(lines))
