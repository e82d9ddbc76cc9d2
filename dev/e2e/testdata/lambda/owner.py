"""A Lambda function that owns the output file of each input."""

import re
from urllib.parse import unquote_plus

import s3fence
from job import rewrite


def handler(event, context) -> None:
    for record in event["Records"]:
        bucket = record["s3"]["bucket"]["name"]
        key = unquote_plus(record["s3"]["object"]["key"])
        match = re.match("(?s)^in/(.*[^/])$", key)  # skips folder markers
        if not match or "/.s3fence/" in "/" + key:
            continue  # otherwise the function would trigger itself
        with s3fence.guard(
            f"s3://{bucket}/out/{match[1]}",
            file=True,
            deadline=context,
            label=context.aws_request_id,  # shown to any older owner that this invocation replaces
        ) as owner:
            rewrite(owner.client(), bucket, match[1])
