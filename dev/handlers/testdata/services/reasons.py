"""Puts the keys of each line of the standard input in one job, and prints the reason of its error."""

import sys

import s3fence
from export import worker

for line in sys.stdin:
    try:
        with worker.job() as job:
            for key in line.split():
                job.put(key, b"")
        print("result: done")
    except s3fence.Error as error:
        print("result:", error.reason)
