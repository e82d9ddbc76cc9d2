"""Compares the guide's converter with the last release, and with its unguarded twin. TestPythonBenchmark runs it."""

import importlib
import json
import os
import statistics
import subprocess
import sys
import time
from pathlib import Path
from types import SimpleNamespace

EVENTS = 2000
COLD_STARTS = 15


def usage():
    """Return the CPU time in milliseconds and the resident MiB of this process and its children."""
    children = [pid for path in Path("/proc/self/task").glob("*/children") for pid in path.read_text().split()]
    stats = [Path("/proc", pid, "stat").read_text().rpartition(")")[2].split() for pid in ["self", *children]]
    ticks = sum(int(stat[11]) + int(stat[12]) for stat in stats)
    pages = sum(int(stat[21]) for stat in stats)
    return 1000 * ticks / os.sysconf("SC_CLK_TCK"), pages * os.sysconf("SC_PAGESIZE") / 2**20


def measure(first, count):
    """Convert the inputs with these numbers in this process, which is new."""
    context = SimpleNamespace(get_remaining_time_in_millis=lambda: 900_000)
    bucket = {"name": os.environ["BUCKET"]}
    events = [{"Records": [{"s3": {"bucket": bucket, "object": {"key": f"in/{first + n}", "sequencer": "01"}}}]} for n in range(count)]
    importlib.import_module("boto3").client("s3")  # both functions pay for this, and it would only add noise
    began = time.perf_counter()
    handler = importlib.import_module("worker_convert").handler
    handler({}, context)
    ready = time.perf_counter()
    handler(events.pop(), context)
    if not events:
        return {"cold start, ms": 1000 * (ready - began), "first event, ms": 1000 * (time.perf_counter() - ready)}
    before, _ = usage()
    for event in events:
        handler(event, context)
    after, memory = usage()
    return {"CPU per event, ms": (after - before) / len(events), f"memory after {count} events, MiB": memory}


def compare():
    s3 = importlib.import_module("boto3").client("s3")
    results = {}
    first = 0
    release = {"PYTHONPATH": os.environ["RELEASE_LAYER"] + os.pathsep + os.environ["PYTHONPATH"]}
    for count in [1] * COLD_STARTS + [EVENTS]:
        for column, env in enumerate([{}, release, {"UNGUARDED": "1"}]):
            for n in range(count):  # each function needs new events
                s3.put_object(Bucket=os.environ["BUCKET"], Key=f"in/{first + n}", Body=b"x" * 4096)
            out = subprocess.check_output([sys.executable, __file__, str(first), str(count)], env=os.environ | env)
            for name, value in json.loads(out.splitlines()[-1]).items():  # the function prints each outcome
                results.setdefault(name, ([], [], []))[column].append(value)
            first += count
    print(f"{'':32}{'s3fence':>10}{'release':>10}{'twin':>10}{'added':>10}")
    for name, columns in results.items():
        guarded, released, twin = map(statistics.median, columns)
        print(f"{name:32}{guarded:10.1f}{released:10.1f}{twin:10.1f}{guarded - twin:10.1f}")


if sys.argv[1:]:
    print(json.dumps(measure(*map(int, sys.argv[1:]))))
else:
    compare()
