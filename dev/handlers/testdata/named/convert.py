import os
from urllib.parse import unquote_plus

import boto3
import s3fence

s3 = boto3.client("s3")
worker = s3fence.Worker("s3://" + os.environ["BUCKET"], scope="convert")


def process(job, record):
    key = unquote_plus(record["s3"]["object"]["key"])
    if not key.startswith("in/") or key.endswith("/"):
        return  # an output or a folder marker
    try:
        source = s3.get_object(Bucket=record["s3"]["bucket"]["name"], Key=key)
    except s3.exceptions.NoSuchKey:
        print(f"skipping {key!r}: it has been deleted")
        return
    notified_etag = record["s3"]["object"].get("eTag", "").strip('"')  # a test event needs none
    with source["Body"]:
        if notified_etag and notified_etag != source["ETag"].strip('"'):
            print(f"skipping {key!r}: a newer upload has its own event (in a test event, remove the eTag)")
            return
        data = convert(source["Body"].read())
    print(job.put("out/" + key.removeprefix("in/"), data))


def convert(data):  # your code
    return data.decode().upper().encode()


queue_handler = worker.s3_via_sqs(process)  # Lambda calls this
handler = worker.s3(process)  # a test calls this, without a queue
