"""Events for the tests of Worker."""

from conftest import command


def uploads(*keys, sequencer=1):
    objects = [{"key": key, "eTag": "etag", "sequencer": f"{sequencer:016X}"} for key in keys]
    return {"Records": [{"eventSource": "aws:s3", "s3": {"bucket": {"name": "bucket"}, "object": o}} for o in objects]}


def batch(*bodies, queue="standard"):
    common = {"eventSource": "aws:sqs", "eventSourceARN": queue, "attributes": {"MessageGroupId": "group"}}
    return {"Records": [{"messageId": body, "body": body, **common} for body in bodies]}


def read(key):
    return command("cat", "s3://bucket/" + key)
