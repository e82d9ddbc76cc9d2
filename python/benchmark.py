"""Measures how long entering and leaving a block take on the embedded store.

pip install ./python && python python/benchmark.py
"""

import statistics
import subprocess
import tempfile
import time

import s3fence
from s3fence._serve import find_binary

ROUNDS = 30

with tempfile.TemporaryDirectory() as store:
    subprocess.check_output([find_binary(), "init", "--local", store, "--scope=exclusive", "--exclusive=s3://demo/a/"])
    for scope, urls in {"exclusive": [], "shared": ["s3://demo/b/"]}.items():
        took = []
        for _ in range(ROUNDS):
            began = time.perf_counter()
            with s3fence.guard(scope, *urls, local=store):
                pass
            took.append(1000 * (time.perf_counter() - began))
        print(f"{scope}: median {statistics.median(took):.0f} ms, slowest {max(took):.0f} ms of {ROUNDS}")
