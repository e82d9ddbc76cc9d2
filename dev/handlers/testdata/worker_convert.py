"""The named converter, its unguarded twin, or the variant that VARIANT names. The tests add the manual's examples."""

import json
import os
import sys
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import unquote_plus, urlencode

function = {}
variant = os.environ.get("VARIANT")


def printed(name):
    return Path(__file__).with_name(f"printed_{name}.py").read_text()


def plain_put(key, data, **options):
    names = {"content_disposition": "ContentDisposition", "tags": "Tagging", "acl": "ACL", "storage_class": "StorageClass"}
    headers = {names[name]: urlencode(value) if name == "tags" else value for name, value in options.items()}
    function["s3"].put_object(Bucket=os.environ["BUCKET"], Key=key, Body=data, **headers)


def plain_records(event):
    if variant == "queue":
        return [record for message in event["Records"] for record in json.loads(message["body"])["Records"]]
    return [event] if variant == "bus" else event.get("Records", [])


def plain_handler(handle):
    def handler(event, context):
        for record in plain_records(event):
            handle(SimpleNamespace(put=plain_put), record)

    return handler


def write_outputs(job, record):
    outputs = {"out/thumbnail": b"same", "out/folder/": b"", "out/name": unquote_plus(record["s3"]["object"]["key"]).encode()}
    exec(printed("outputs"), {**function, "job": job, "outputs": outputs})  # noqa: S102


if "UNGUARDED" in os.environ:
    plain_worker = SimpleNamespace(s3=plain_handler, s3_via_sqs=plain_handler, eventbridge=plain_handler)
    sys.modules["s3fence"] = SimpleNamespace(Worker=lambda url, scope: plain_worker)
source = printed("bus" if variant == "bus" else "convert").replace(", data))", f", data, {os.environ.get('OPTIONS', '')}))")
exec(source, function)  # noqa: S102
handler = function["queue_handler" if variant == "queue" else "handler"]
if variant == "outputs":
    handler = function["worker"].s3(write_outputs)
