"""Times one converter under the handlers s3_changes and s3, Powertools' idempotency and nothing. TestPythonBenchmark runs it.

Powertools only skips a repeated event. Unlike s3fence, it lets an older event overwrite newer output.
"""

import argparse
import importlib
import json
import os
import statistics
import subprocess
import sys
import time
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import unquote_plus

import boto3

BUCKET = os.environ["BUCKET"]
POWERTOOLS_TABLE = "idempotency"

s3 = boto3.client("s3")  # every function pays for this, and it would only add noise to a cold start


def convert(key):
    return s3.get_object(Bucket=BUCKET, Key=key)["Body"].read().upper()


def key_of(record):
    return unquote_plus(record["s3"]["object"]["key"])


def changes():
    worker = importlib.import_module("s3fence").Worker(f"s3://{BUCKET}/changes/")
    return worker.s3_changes(f"s3://{BUCKET}/in/")(lambda job, _, key: job.put("changes/" + key, convert(key)))


def records():
    worker = importlib.import_module("s3fence").Worker(f"s3://{BUCKET}/records/")
    return worker.s3(lambda job, record: job.put("records/" + key_of(record), convert(key_of(record))))


def put_plainly(record):
    s3.put_object(Bucket=BUCKET, Key="plain/" + key_of(record), Body=convert(key_of(record)))


def plain():
    return lambda event, _: [put_plainly(record) for record in event.get("Records", [])]


def powertools():
    idempotency = importlib.import_module("aws_lambda_powertools.utilities.idempotency")
    config = idempotency.IdempotencyConfig(event_key_jmespath="s3.[bucket.name, object.key, object.sequencer]")
    table = idempotency.DynamoDBPersistenceLayer(table_name=POWERTOOLS_TABLE)
    once = idempotency.idempotent_function(put_plainly, data_keyword_argument="record", persistence_store=table, config=config)

    def handler(event, context):
        config.register_lambda_context(context)
        for record in event.get("Records", []):
            once(record=record)

    return handler


# Each column has a function that creates its handler, and the prefix of its outputs. "release" is the last release's s3_changes.
COLUMNS = {
    "s3_changes": (changes, "changes/"),
    "release": (changes, "changes/"),
    "s3": (records, "records/"),
    "Powertools": (powertools, "plain/"),
    "plain": (plain, "plain/"),
}


def usage():
    """Return the CPU time in milliseconds and the resident MiB of this process and its children."""
    children = [pid for path in Path("/proc/self/task").glob("*/children") for pid in path.read_text().split()]
    stats = [Path("/proc", pid, "stat").read_text().rpartition(")")[2].split() for pid in ["self", *children]]
    ticks = sum(int(stat[11]) + int(stat[12]) for stat in stats)
    pages = sum(int(stat[21]) for stat in stats)
    return 1000 * ticks / os.sysconf("SC_CLK_TCK"), pages * os.sysconf("SC_PAGESIZE") / 2**20


def measure(column, first, count):
    """Convert the inputs with these numbers in this process, which is new."""
    context = SimpleNamespace(get_remaining_time_in_millis=lambda: 900_000)

    def millis_for(n):
        event = {"Records": [{"s3": {"bucket": {"name": BUCKET}, "object": {"key": f"in/{n}", "sequencer": "01"}}}]}
        began = time.perf_counter()
        handler(event, context)
        return 1000 * (time.perf_counter() - began)

    began = time.perf_counter()
    handler = COLUMNS[column][0]()
    handler({}, context)
    cold = {"cold start, ms": 1000 * (time.perf_counter() - began), "first event, ms": millis_for(first)}
    if count == 1:
        return cold
    before, _ = usage()
    times = [millis_for(first + n) for n in range(1, count)]
    after, memory = usage()
    return {
        "time per event, ms": statistics.median(times),
        "CPU per event, ms": (after - before) / len(times),
        f"memory after {count} events, MiB": memory,
    }


def set_up():
    for prefix in ("changes/", "records/"):
        subprocess.run(["s3fence", "init", "--workers", "--scope", f"s3://{BUCKET}/{prefix}"], check=True, stdout=subprocess.DEVNULL)
    dynamodb = boto3.client("dynamodb")
    dynamodb.create_table(
        TableName=POWERTOOLS_TABLE,
        KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}],
        AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "S"}],
        BillingMode="PAY_PER_REQUEST",
    )
    dynamodb.get_waiter("table_exists").wait(TableName=POWERTOOLS_TABLE, WaiterConfig={"Delay": 1})


def compare(cold_starts, events):
    set_up()
    results = {}
    first = 0
    release = {"PYTHONPATH": os.environ["RELEASE_LAYER"] + os.pathsep + os.environ["PYTHONPATH"]}
    for count in [1] * cold_starts + [events]:
        for column, (_, outputs) in COLUMNS.items():
            for n in range(first, first + count):  # each function needs new events
                s3.put_object(Bucket=BUCKET, Key=f"in/{n}", Body=b"x" * 4096)
            command = [sys.executable, __file__, "--measure", column, str(first), str(count)]
            out = subprocess.check_output(command, env=os.environ | (release if column == "release" else {}))
            for name, value in json.loads(out).items():
                results.setdefault(name, {}).setdefault(column, []).append(value)
            first += count
            s3.head_object(Bucket=BUCKET, Key=f"{outputs}in/{first - 1}")  # a handler that skips its events is fast
    print(f"{'':32}" + "".join(f"{column:>12}" for column in COLUMNS))
    for name, row in results.items():
        print(f"{name:32}" + "".join(f"{statistics.median(row[column]):12.1f}" for column in COLUMNS))


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--events", type=int, default=2000)
parser.add_argument("--cold-starts", type=int, default=15)
parser.add_argument("--measure", nargs=3, help=argparse.SUPPRESS)
args = parser.parse_args()
if args.measure:
    print(json.dumps(measure(args.measure[0], *map(int, args.measure[1:]))))
else:
    compare(args.cold_starts, args.events)
