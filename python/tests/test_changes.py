"""The events that s3_changes accepts, skips and refuses."""

from types import SimpleNamespace
from unittest import mock

import pytest
from conftest import command
from events import batch, by_every_route, failed, from_sns, notification, on_bus, queued, read, scheduled, uploads
from test_triggers import S3_TEST, reporting
from test_worker_url import OUT, assert_python_terms

import s3fence

IN = "s3://bucket/in/"


@pytest.fixture
def listing_changes():
    return s3fence.Worker(OUT, report_batch_item_failures=True).s3_changes(IN)


@pytest.mark.parametrize("key", ["in/a+b c%20%.txt", 'in/ü "\n<&>'])
def test_key_by_every_route(url_worker, key):
    for route, event in by_every_route(key).items():
        handle = mock.Mock()
        response = url_worker.s3_changes(IN)(handle)(event, None)
        assert handle.call_args_list == [mock.call(mock.ANY, "bucket", key)], route
        assert response == ({"batchItemFailures": []} if "SQS" in route else None)


def test_each_delivery_has_a_new_token(url_worker):
    outcomes = []
    bodies = iter([b"first", b"paused", b"last"])

    @url_worker.s3_changes("s3://bucket/in")
    def handler(job, bucket, key):
        if (body := next(bodies)) == b"paused":
            handler(notification(key), None)
        outcomes.append(job.put("out/a", body))

    for _ in range(2):
        handler(notification("in/a"), None)
    assert (outcomes, read("out/a")) == (["created", "replaced", "superseded"], "last")


def test_skipped_events(url_worker, caplog):
    handle = mock.Mock()
    handler = url_worker.s3_changes(IN)(handle)
    others = [notification(key) for key in ("in/folder/", ".s3fence/own", "out/a", "other/folder/")]
    for event in [*others, on_bus("out/a"), notification("in/a", name="s3:ObjectAccessed:Get"), S3_TEST]:
        assert handler(event, None) is handler(from_sns(event), None) is None
        assert not failed(handler(queued(event), None))
    for warm_up in [None, {}, "", {"Records": []}]:
        handler(warm_up, None)
    handle.assert_not_called()
    assert not caplog.records


@pytest.mark.parametrize(
    ("event", "want"),
    [
        (notification("in/a", bucket="other"), "about s3://other/in/a, but the handler's inputs are s3://bucket/in/"),
        (on_bus("in/a", bucket="other"), "about s3://other/in/a"),
        (notification("inner/a"), "about s3://bucket/inner/a, but the handler's inputs are s3://bucket/in/"),
        (on_bus("uploads/a"), "prefix filter"),
        (scheduled(), "neither an S3 notification"),
        (batch("text"), "neither an S3 notification"),
        ({"Records": [{"eventSource": "aws:kinesis"}]}, "neither an S3 notification"),
        ([uploads("in/a")], "neither an S3 notification"),
        (uploads("in/100%"), "quote_plus"),
        (uploads("in/%FF"), "not UTF-8"),
    ],
)
def test_other_events_fail(listing_changes, caplog, event, want):
    seen = []
    handler = listing_changes(lambda job, bucket, key: seen.append(key))
    with pytest.raises(s3fence.Error, match=want) as raised:
        handler(event, None)
    caplog.clear()
    assert failed(handler(queued(event, notification("in/good")), None)) == ["0"]
    assert want in caplog.text
    assert seen == ["in/good"]
    assert_python_terms(str(raised.value) + caplog.text)


def test_every_record_is_tried_and_the_first_exception_raised(url_worker, caplog):
    handle = mock.Mock(side_effect=[KeyError("first"), KeyError("second"), None])
    with pytest.raises(KeyError, match="first"):
        url_worker.s3_changes(IN)(handle)(uploads("in/a", "in/a", "in/b"), None)
    assert handle.call_count == 3
    assert "KeyError: 'second'" in caplog.text


@pytest.mark.parametrize(("queue", "calls", "want"), [("q", 5, ["1"]), ("q.fifo", 4, ["1", "2"])])
def test_failures_in_a_batch(url_worker, listing_changes, caplog, queue, calls, want):
    def handle():
        return mock.Mock(side_effect=[None, ValueError("first"), ValueError("second"), None, None])

    event = queued(uploads("in/z"), uploads("in/a", "in/a", "in/b"), uploads("in/c"), queue=queue)
    assert failed(listing_changes(listing := handle())(event, None)) == want
    assert listing.call_count == calls
    assert caplog.text.count("the handler failed for record 1") == 2
    with pytest.raises(s3fence.Error, match=f"{len(want)} of 3 .* ValueError"):
        url_worker.s3_changes(IN)(handle())(event, None)


def test_ignored_and_returned_failures(listing_changes):
    @listing_changes
    def handler(job, bucket, key):
        if key == "in/ignored":
            with pytest.raises(s3fence.Error):
                job.delete("outside")
        return {"batchItemFailures": [{"itemIdentifier": "1"}]} if key == "in/returned" else None

    assert failed(handler(queued(*map(notification, ["in/ignored", "in/returned", "in/good"])), None)) == ["0", "1"]
    with pytest.raises(s3fence.Error, match="ignored a failed write"):
        handler(notification("in/ignored"), None)


def test_message_knows_its_share_of_the_time(url_worker):
    shares = []
    handler = url_worker.s3_changes(IN)(lambda job, *_: shares.append(job.get_remaining_time_in_millis()))
    handler(queued(uploads("in/a", "in/b"), uploads("in/c")), reporting(80_000_000))
    assert max(shares[:2]) < 40_000_000 < shares[2]


@pytest.mark.parametrize("inputs", ["s3://bucket", "s3://bucket/", "s3://bucket/out", OUT, OUT + "in/"])
def test_overlap_is_refused_on_import(url_worker, inputs):
    with pytest.raises(s3fence.Error, match="would trigger itself"):
        url_worker.s3_changes(inputs)


@pytest.mark.parametrize(
    ("outputs", "inputs", "key"),
    [
        (OUT, "s3://bucket/outer/", "outer/a"),
        ("s3://bucket/inner", "s3://bucket/in", "in/a"),
        ("s3://bucket2", "s3://bucket", "a"),
    ],
)
def test_neighbours_do_not_overlap(outputs, inputs, key):
    handle = mock.Mock()
    s3fence.Worker(outputs).s3_changes(inputs)(handle)(notification(key), None)
    handle.assert_called_once()


def test_mistakes_on_import(url_worker):
    for forgotten in (lambda job, bucket, key: None, "in/", SimpleNamespace()):
        with pytest.raises(s3fence.Error, match=r'as in @worker.s3_changes\("s3://bucket/in/"\)'):
            url_worker.s3_changes(forgotten)
    with pytest.raises(TypeError, match="@worker.s3 decorates a function"):
        url_worker.s3(IN)


@pytest.mark.parametrize(("inputs", "want"), [(IN + "*.png", "no wildcards"), ("s3:///in/", "the name of a bucket")])
def test_invalid_inputs_fail_every_invocation(url_worker, inputs, want):
    for event in [None, notification("in/a.png"), queued(S3_TEST)]:
        with pytest.raises(s3fence.Error, match=want):
            url_worker.s3_changes(inputs)(print)(event, None)


def test_named_scope_with_two_prefixes(worker):
    command("init", "--workers", "--scope", "convert", "s3://bucket/out/", "s3://bucket/more/")

    def handle(job, _, key):
        job.put("out/k", key.encode())
        job.delete("more/k")

    worker.s3_changes(IN)(handle)(notification("in/a"), None)
    worker.s3_changes(IN)(handle)(uploads("out/k", "more/k"), None)
    with pytest.raises(s3fence.Error, match="prefix filter"):
        worker.s3_changes(IN)(handle)(notification("other/k"), None)
    with pytest.raises(s3fence.Error, match="overlap the outputs s3://bucket/more/"):
        worker.s3_changes("s3://bucket/more/in/")(handle)(notification("more/in/a"), None)
    assert read("out/k") == "in/a"
