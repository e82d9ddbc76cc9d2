"""Events for the tests of Worker."""

import json
from urllib.parse import quote_plus

from conftest import command


def uploads(*keys, sequencer=1):
    objects = [{"key": key, "eTag": "etag", "sequencer": f"{sequencer:016X}"} for key in keys]
    return {"Records": [{"eventSource": "aws:s3", "s3": {"bucket": {"name": "bucket"}, "object": o}} for o in objects]}


def batch(*bodies, queue="standard"):
    common = {"eventSource": "aws:sqs", "eventSourceARN": queue, "attributes": {"MessageGroupId": "group"}}
    return {"Records": [{"messageId": body, "body": body, **common} for body in bodies]}


def read(key):
    return command("cat", "s3://bucket/" + key)


def queued(*notifications, queue="standard"):
    """Return a batch whose message ids are the positions of these notifications."""
    event = batch(*(n if isinstance(n, str) else json.dumps(n) for n in notifications), queue=queue)
    for index, message in enumerate(event["Records"]):
        message["messageId"] = str(index)
    return event


def through_sns(notification):
    return {"Type": "Notification", "MessageId": "1", "TopicArn": "topic", "Message": json.dumps(notification)}


def on_bus(key, *, bucket="bucket", sequencer=1, **fields):
    """Return S3's EventBridge event for an upload. Its key is not encoded."""
    changed = {"key": key, "etag": "etag", "sequencer": f"{sequencer:016X}", **fields}
    detail = {"bucket": {"name": bucket}, "object": changed, "reason": "PutObject"}
    return {**scheduled(f"{key} {sequencer}"), "source": "aws.s3", "detail-type": "Object Created", "detail": detail}


def notification(key, *, bucket="bucket", name="ObjectCreated:Put", source="aws:s3"):
    """Return a notification whose key is encoded as its source does."""
    encoded = key if source == "ceph:s3" else quote_plus(key, safe="/" if source == "aws:s3" else "")
    s3 = {"bucket": {"name": bucket}, "object": {"key": encoded}}
    return {"Records": [{"eventSource": source, "eventName": name, "s3": s3}]}


def from_sns(event):
    return {"Records": [{"EventSource": "aws:sns", "Sns": through_sns(event)}]}


def by_every_route(key, bucket="bucket"):
    """Return the events about a key that s3_changes accepts, by the names of their routes."""
    routes = {source: notification(key, bucket=bucket, source=source) for source in ("aws:s3", "minio:s3", "ceph:s3")}
    routes["EventBridge"] = on_bus(key, bucket=bucket)
    for name, event in list(routes.items()):
        routes[f"{name}, SNS"] = from_sns(event)
        routes[f"{name}, SQS"] = queued(event)
        routes[f"{name}, SNS, SQS"] = queued(through_sns(event))
    return routes


def scheduled(event_id="1"):
    """Return the default event of EventBridge Scheduler."""
    kind = {"source": "aws.scheduler", "detail-type": "Scheduled Event"}
    return {"version": "0", "id": event_id, "time": "2030-01-31T12:00:00Z", "detail": "{}", **kind}


def failed(response):
    return [failure["itemIdentifier"] for failure in response["batchItemFailures"]]


EVENTS = {"s3": uploads("a"), "s3_via_sqs": queued(uploads("a")), "sqs": batch("a"), "eventbridge": scheduled()}
