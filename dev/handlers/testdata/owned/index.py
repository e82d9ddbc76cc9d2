import boto3
import s3fence


def handler(event, context):
    [message] = event["Records"]
    boto3.client("s3").put_object(Bucket="bucket", Key="rows/" + message["messageId"], Body=message["body"])
    with s3fence.guard("s3://bucket/out/index.txt", file=True, deadline=context) as owner:
        s3 = owner.client()
        pages = s3.get_paginator("list_objects_v2").paginate(Bucket="bucket", Prefix="rows/")
        keys = [row["Key"] for page in pages for row in page.get("Contents", [])]
        s3.put_object(Bucket="bucket", Key="out/index.txt", Body="\n".join(keys))
