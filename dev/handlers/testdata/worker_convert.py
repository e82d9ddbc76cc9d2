"""The guide's converter, its unguarded twin, or the variant that VARIANT names. The tests add the manual's examples."""

import os
import sys
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import unquote_plus

function = {}
variant = os.environ.get("VARIANT")


def printed(name):
    return Path(__file__).with_name(f"printed_{name}.py").read_text()


def plain_put(key, data, adopt):
    function["s3"].put_object(Bucket=os.environ["BUCKET"], Key=key, Body=data)


def plain_handler(handle):
    def handler(event, context):
        for record in event.get("Records", []):
            handle(SimpleNamespace(put=plain_put), record)

    return handler


def write_outputs(job, record):
    outputs = {"out/thumbnail": b"same", "out/folder/": b"", "out/name": unquote_plus(record["s3"]["object"]["key"]).encode()}
    exec(printed("outputs"), {**function, "job": job, "outputs": outputs})  # noqa: S102


if "UNGUARDED" in os.environ:
    sys.modules["s3fence"] = SimpleNamespace(Worker=lambda url, scope: SimpleNamespace(s3=plain_handler))
source = printed("convert").replace("adopt=True", os.environ.get("OPTIONS", "adopt=True"))
exec(source + printed("queue"), function)  # noqa: S102
handler = function["queue_handler" if variant == "queue" else "handler"]
if variant == "outputs":
    handler = function["worker"].s3(write_outputs)
