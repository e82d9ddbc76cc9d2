"""The worker of the fight in Python. worker_test.go says what it must do."""

import json
import os
import subprocess
import sys
from typing import Any

import boto3
import s3fence
from boto3.dynamodb.conditions import Attr


class InGroup(subprocess.Popen[bytes]):
    """Keeps s3fence's process in this group, so that both are stopped and killed together, as in Lambda."""

    def __init__(self, args: list[str], **options: Any) -> None:
        super().__init__(args, **options | {"start_new_session": False})


subprocess.Popen = InGroup

s3 = boto3.client("s3")
table = boto3.resource("dynamodb", endpoint_url=os.environ["PLAIN_DYNAMODB"]).Table(os.environ["BUCKET"])
[counter] = table.scan(FilterExpression=Attr("item").begins_with("counter"))["Items"]
root = "s3://" + os.environ["BUCKET"]
worker = s3fence.Worker(root + "/out/")
before_event = 0


def issued() -> int:
    """Return the scope's highest number. A job does not reveal its token, so two of these reads enclose it."""
    return int(table.get_item(Key={"scope": counter["scope"], "item": counter["item"]}, ConsistentRead=True)["Item"]["number"])


def report(what: str, **fields: object) -> None:
    print(json.dumps({"what": what, **fields}), flush=True)


@worker.s3_changes(root + "/in/")
def handler(job: s3fence.Job, bucket: str, key: str) -> None:
    output = "out/" + key.removeprefix("in/")
    write = {"bucket": bucket, "key": output, "lowest": before_event + 1, "highest": issued()}
    try:
        data = s3.get_object(Bucket=bucket, Key=key)["Body"].read()
    except s3.exceptions.NoSuchKey:
        report("deleting", **write)
        outcome = job.delete(output)
    else:
        outcome = job.put(output, data * 1_300_000 if data == b"large" else data)
    report("written", **write, outcome=outcome)


for line in sys.stdin:
    before_event = issued()
    try:
        handler(json.loads(line), None)
    except Exception as e:  # noqa: BLE001 (the fight judges it)
        report("ended", error=repr(e), reason=e.reason if isinstance(e, s3fence.Error) else "failed")
    else:
        report("ended")
