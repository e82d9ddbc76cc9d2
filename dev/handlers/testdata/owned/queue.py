# ruff: noqa: F821  (a fragment: the tests supply the other names)
import json


def queue_handler(event, context):
    for message in event["Records"]:
        body = json.loads(message["body"])
        if body.get("Event") != "s3:TestEvent":
            handler(body, context)
