"""A Worker takes no token inside a run or a block that has been replaced."""

from unittest import mock

import pytest
from conftest import command
from events import EVENTS, read, scheduled

import s3fence

JOB = "s3://bucket/job/"


def write(job, event):
    job.put("state", event["id"].encode())


@pytest.mark.parametrize("source", EVENTS)
def test_inside_a_replaced_run(worker, monkeypatch, source):
    runs = command("run", JOB, "--number", "1", "--", "sh", "-c", 'echo "$S3FENCE_RUNS"')
    monkeypatch.setenv("S3FENCE_RUNS", runs)
    worker.eventbridge(write)(scheduled("in time"), None)
    with monkeypatch.context() as successor:
        successor.delenv("S3FENCE_RUNS")
        command("run", JOB, "--number", "2", "--", "true")
    handle = mock.Mock()
    with pytest.raises(s3fence.Stale, match="inside the run that was replaced"):
        getattr(worker, source)(handle)(EVENTS[source], None)
    handle.assert_not_called()
    assert read("state") == "in time"


def test_inside_a_replaced_block(worker):
    handler = worker.eventbridge(write)
    handler(scheduled("before the block"), None)
    with s3fence.guard(JOB, number=1):
        handler(scheduled("in time"), None)
        command("run", JOB, "--number", "2", "--", "true")
        with pytest.raises(s3fence.Stale, match="that was replaced"):
            handler(scheduled("late"), None)
    assert read("state") == "in time"
    handler(scheduled("after the block"), None)
    assert read("state") == "after the block"
