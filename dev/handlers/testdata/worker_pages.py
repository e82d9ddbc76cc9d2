"""Follows the guide's rule for a varying number of outputs. Each word of an input is a page."""

import os

import boto3
import s3fence

s3 = boto3.client("s3")
url = "s3://" + os.environ["BUCKET"]


def read(bucket, key):
    try:
        return s3.get_object(Bucket=bucket, Key=key)["Body"].read()
    except s3.exceptions.NoSuchKey:
        return b""


@s3fence.Worker(url + "/out/").s3_changes(url + "/in/")
def handler(job, bucket, key):
    prefix = "out/" + key.removeprefix("in/") + "/"
    data = read(bucket, key)
    pages = {f"{prefix}{n}": page for n, page in enumerate(data.split())}
    for output, page in pages.items():
        job.put(output, page)
    for item in s3.list_objects_v2(Bucket=bucket, Prefix=prefix, Delimiter="/").get("Contents", []):
        if item["Key"] not in pages:
            job.delete(item["Key"])
    if read(bucket, key) != data:
        raise RuntimeError("the input has changed")
