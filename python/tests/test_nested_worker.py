"""A Worker takes no token inside a run or a block that has been replaced."""

from unittest import mock

import pytest
from conftest import command
from events import EVENTS, notification, read, scheduled

import s3fence

JOB = "s3://bucket/job/"


@pytest.fixture
def worker(worker):
    """The named worker, whose scope leaves room for the job's."""
    command("init", "--workers", "--scope", "convert", "s3://bucket/out/")
    return worker


def write(job, event):
    job.put("out/state", event["id"].encode())


@pytest.mark.parametrize("source", EVENTS)
def test_inside_a_replaced_run(any_worker, monkeypatch, source):
    runs = command("run", JOB, "--number", "1", "--", "sh", "-c", 'echo "$S3FENCE_RUNS"')
    monkeypatch.setenv("S3FENCE_RUNS", runs)
    any_worker.eventbridge(write)(scheduled("in time"), None)
    with monkeypatch.context() as successor:
        successor.delenv("S3FENCE_RUNS")
        command("run", JOB, "--number", "2", "--", "true")
    handle = mock.Mock()
    with pytest.raises(s3fence.Stale, match="inside the run that was replaced"):
        getattr(any_worker, source)(handle)(EVENTS[source], None)
    handle.assert_not_called()
    assert read("out/state") == "in time"


def test_inside_a_replaced_block(any_worker):
    handler = any_worker.eventbridge(write)
    handler(scheduled("before the block"), None)
    with s3fence.guard(JOB, number=1):
        handler(scheduled("in time"), None)
        command("run", JOB, "--number", "2", "--", "true")
        with pytest.raises(s3fence.Stale, match="that was replaced"):
            handler(scheduled("late"), None)
    assert read("out/state") == "in time"
    handler(scheduled("after the block"), None)
    assert read("out/state") == "after the block"


@pytest.mark.parametrize("take_token", [lambda job: job.fresh(), lambda job: job.update("out/state", lambda _: b"")])
def test_block_is_replaced_during_a_handler(any_worker, take_token):
    @any_worker.eventbridge
    def handler(job, _):
        command("run", JOB, "--number", "2", "--", "true")
        take_token(job)

    with s3fence.guard(JOB, number=1), pytest.raises(s3fence.Stale, match="that was replaced") as raised:
        handler(scheduled(), None)
    assert "s3fence/url/" not in str(raised.value)


def test_changes_inside_a_replaced_block(url_worker):
    handle = mock.Mock()
    handler = url_worker.s3_changes("s3://bucket/in/")(handle)
    with s3fence.guard(JOB, number=1):
        handler(notification("in/a"), None)
        command("run", JOB, "--number", "2", "--", "true")
        with pytest.raises(s3fence.Stale, match="that was replaced"):
            handler(notification("in/a"), None)
    handle.assert_called_once()
