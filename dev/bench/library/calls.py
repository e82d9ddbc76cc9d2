#!/usr/bin/env python
"""Makes one call of the Python package, or the same call without it, for bench -trips.

    python-call NAME

It takes its input from the variables of the benchmark's scripts, and tells the proxy when the call begins and ends.
"""

import contextlib
import itertools
import json
import os
import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import s3fence

BUCKET = os.environ["B"]
N = int(os.environ["N"])
CONTENT = Path(os.environ["FILE"]).read_bytes()
OUTPUTS = "out/new/"  # the prefix that a worker's counted call writes
ids = itertools.count(1000)


@contextlib.contextmanager
def counted():
    urllib.request.urlopen(os.environ["BENCH_PROXY"] + "/-/begin").close()
    yield
    urllib.request.urlopen(os.environ["BENCH_PROXY"] + "/-/end").close()


def warm_and_counted(call):
    call("out/warm/")
    with counted():
        call(OUTPUTS)


def in_threads(write):
    with ThreadPoolExecutor(N) as pool:
        list(pool.map(write, range(N)))


def partitions():
    """Write a dataset with pyarrow, to the gateway if there is one."""
    import pyarrow as pa
    import pyarrow.dataset as ds
    from pyarrow import fs

    endpoint = os.environ.get("AWS_ENDPOINT_URL_S3") or os.environ["AWS_ENDPOINT_URL"]
    store = fs.S3FileSystem(region=os.environ["AWS_REGION"], endpoint_override=endpoint)
    table = pa.table({"shop": [i % N for i in range(10 * N)], "total": range(10 * N)})
    ds.write_dataset(
        table, f"{BUCKET}/data/tree", filesystem=store, format="parquet", partitioning=["shop"], partitioning_flavor="hive"
    )


def plain_threads():
    import boto3

    s3 = boto3.client("s3")
    warm_and_counted(lambda prefix: in_threads(lambda i: s3.put_object(Bucket=BUCKET, Key=f"{prefix}{i}", Body=CONTENT)))


def block(scope, key, **options):
    with counted(), s3fence.guard(scope, **options) as owner:
        owner.client().put_object(Bucket=BUCKET, Key=key, Body=CONTENT)


def client_threads():
    with s3fence.guard(os.environ["S"]) as owner:
        s3 = owner.client()
        with counted():
            in_threads(lambda i: s3.put_object(Bucket=BUCKET, Key=f"data/tree/{i}", Body=CONTENT))


worker = s3fence.Worker(os.environ["W"])


def put(job, prefix):
    job.put(f"{prefix}{next(ids)}", CONTENT)


def do(prefix, work):
    with worker.job() as job:
        work(job, prefix)


def in_job(work):
    warm_and_counted(lambda prefix: do(prefix, work))


def cold():
    with counted():
        do(OUTPUTS, put)


def delete():
    do(OUTPUTS, lambda job, prefix: job.put(prefix + "0", CONTENT))
    in_job(lambda job, prefix: job.delete(prefix + "0"))


def notification():
    number = next(ids)
    changed = {"key": f"in/{number}", "eTag": "etag", "sequencer": f"{number:016X}"}
    return {"eventSource": "aws:s3", "eventName": "ObjectCreated:Put", "s3": {"bucket": {"name": BUCKET}, "object": changed}}


def message():
    body = json.dumps({"Records": [notification()]})
    return {"eventSource": "aws:sqs", "eventSourceARN": "queue", "messageId": str(next(ids)), "body": body}


def batch(record, size=N):
    return lambda: {"Records": [record() for _ in range(size)]}


def order():
    return {"version": "0", "id": str(next(ids)), "time": "2030-01-31T12:00:00Z", "source": "orders", "detail-type": "Order", "detail": {}}


def handle(decorator, event, work=put):
    warm_and_counted(lambda prefix: decorator(lambda job, *_: work(job, prefix))(event(), None))


def threads(job, prefix):
    in_threads(lambda i: job.put(f"{prefix}{i}", CONTENT))


changes = worker.s3_changes(f"s3://{BUCKET}/in/")

CALLS = {
    "partitions": partitions,
    "plain-threads": plain_threads,
    "guard": lambda: block(os.environ["S"], "data/new"),
    "guard-new": lambda: block(f"s3://{BUCKET}/fresh/", "fresh/new"),
    "guard-file": lambda: block(f"s3://{BUCKET}/fresh/new", "fresh/new", file=True),
    "client-threads": client_threads,
    "worker-cold": cold,
    "job-put": lambda: in_job(put),
    "job-delete": delete,
    "job-update": lambda: in_job(lambda job, prefix: job.update(prefix + "0", lambda _: CONTENT)),
    "job-fresh": lambda: in_job(lambda job, prefix: put(job.fresh(), prefix)),
    "event-threads": lambda: handle(changes, batch(notification, 1), threads),
    "s3-changes": lambda: handle(changes, batch(notification)),
    "s3": lambda: handle(worker.s3, batch(notification)),
    "s3-via-sqs": lambda: handle(worker.s3_via_sqs, batch(message)),
    "sqs": lambda: handle(worker.sqs, batch(message)),
    "eventbridge": lambda: handle(worker.eventbridge, order),
}

CALLS[sys.argv[1]]()
