"""Follows the testing guide's advice for the Python converter, which is in function.py. TestLocalWorkerTesting runs it."""

import importlib
import json
import os
import subprocess
import sys

import boto3
import s3fence


def deliver(event: object, name: str) -> None:
    """Print the output after an event, or the event's error."""
    try:
        importlib.import_module("function").handler(event, None)
        print("output:", subprocess.check_output(["s3fence", "cat", "s3://worker/out/" + name], text=True))
    except s3fence.Error as error:
        print("error:", error)


def on_a_server(name: str, *texts: str) -> None:
    for text in texts:
        boto3.client("s3").put_object(Bucket="worker", Key="in/" + name, Body=text)
        uploaded = {"key": "in/" + name, "sequencer": text.encode().hex()}
        deliver({"Records": [{"s3": {"bucket": {"name": "worker"}, "object": uploaded}}]}, name)


def with_motos_notifications() -> None:
    s3 = boto3.client("s3")
    s3.create_bucket(Bucket="worker")
    queue = boto3.resource("sqs").create_queue(QueueName="uploads")
    rule = {"QueueArn": queue.attributes["QueueArn"], "Events": ["s3:ObjectCreated:*"]}
    s3.put_bucket_notification_configuration(Bucket="worker", NotificationConfiguration={"QueueConfigurations": [rule]})
    queue.purge()  # of the test event
    for text in ["first", "second"]:
        s3.put_object(Bucket="worker", Key="in/a", Body=text)
        [message] = queue.receive_messages(VisibilityTimeout=3600)
        event = json.loads(message.body)
        if "unchanged" in sys.argv:
            deliver(event, "a")
            continue
        del event["Records"][0]["eventTime"]
        deliver(event, "a")
        event["Records"][0]["s3"]["object"]["sequencer"] = text.encode().hex()
        deliver(event, "a")


os.environ["BUCKET"] = "worker"
if sys.argv[1] == "mock_aws":
    os.environ["S3FENCE_LOCAL"] = "store"
    with importlib.import_module("moto").mock_aws():
        with_motos_notifications()
else:
    on_a_server(*sys.argv[1:])
