"""A failed record or put fails its invocation, wherever its exception goes."""

import pickle
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from events import EVENTS, failed, queued, read, uploads
from test_worker import GO_ONLY

import s3fence

SUCCESS = (None, {"batchItemFailures": []})

bad_puts = pytest.mark.parametrize(
    ("body", "options", "want"),
    [
        ("text", {}, "text.encode"),
        (Path("missing"), {}, "no such file"),
        (b"", {"acl": 7}, "wrong type"),
        (b"", {"ContentType": "text/plain"}, "ContentType"),
        (b"", {"metadata": {"a": b""}}, "bytes"),
        (b"", {"metadata": {"a": "x" * 9000}}, "metadata"),
    ],
    ids=["body", "file", "option", "signature", "JSON", "write"],
)


@pytest.mark.parametrize("source", ["sqs", "s3_via_sqs"])
def test_failed_message_fails_the_invocation(worker, listing_worker, source):
    def handle(job, record):
        if "bad" in str(record):
            raise ValueError

    some, every = queued(uploads("a"), uploads("bad")), queued(uploads("bad"), uploads("bad too"))
    with pytest.raises(s3fence.Error, match="1 of 2 .* ValueError") as raised:
        getattr(worker, source)(handle)(some, None)
    assert not GO_ONLY.search(str(raised.value))
    assert failed(getattr(listing_worker, source)(handle)(some, None)) == ["1"]
    with pytest.raises(s3fence.Error, match="2 of 2"):
        getattr(listing_worker, source)(handle)(every, None)


def test_option_must_be_a_bool():
    with pytest.raises(TypeError, match="True or False"):
        s3fence.Worker("s3://bucket", scope="convert", report_batch_item_failures="false")


@bad_puts
def test_put_that_fails_in_a_pool(worker, body, options, want):
    def handle(job, _):
        with ThreadPoolExecutor() as pool:
            pool.submit(job.put, "lost-key", body, **options)
        job.put("another-key", b"written")
        job.accept(ValueError("of something else"))

    for source, event in EVENTS.items():
        with pytest.raises(s3fence.Error, match=f"lost-key.*{want}") as raised:
            getattr(worker, source)(handle)(event, None)
        assert not GO_ONLY.search(str(raised.value))


@bad_puts
def test_accepted_put(worker, body, options, want):
    def handle(job, _):
        with ThreadPoolExecutor() as pool:
            job.accept(pool.submit(job.put, "required", b"written").exception())
            job.accept(pool.submit(job.put, "optional", body, **options).exception())
            wrapped = RuntimeError()
            wrapped.__cause__ = pool.submit(job.put, "also optional", body, **options).exception()
            job.accept(wrapped)

    for source, event in EVENTS.items():
        assert getattr(worker, source)(handle)(event, None) in SUCCESS


@bad_puts
def test_accept_covers_only_its_put(worker, body, options, want):
    @worker.s3
    def handler(job, _):
        with ThreadPoolExecutor(1) as pool:
            errors = [pool.submit(job.put, key, body, **options).exception() for key in ("optional", "lost-key")]
        job.accept(errors[0])

    with pytest.raises(s3fence.Error, match=f"lost-key.*{want}"):
        handler(uploads("a"), None)


@bad_puts
def test_later_put_makes_up_for_a_failure(worker, body, options, want):
    @worker.s3
    def handler(job, _):
        with pytest.raises((s3fence.Error, TypeError), match=want):
            job.put("k", body, **options)
        job.put("k", b"fallback")

    handler(uploads("a"), None)
    assert read("k") == "fallback"


def test_put_that_outlasts_its_handler(worker):
    begun, returned = threading.Event(), threading.Event()

    class SlowPath:
        def __fspath__(self):
            begun.set()
            returned.wait()
            return __file__

    with ThreadPoolExecutor() as pool:

        @worker.s3
        def handler(job, _):
            pool.submit(job.put, "k", SlowPath())
            begun.wait()

        try:
            with pytest.raises(s3fence.Error, match="still running when the handler returned"):
                handler(uploads("a"), None)
        finally:
            returned.set()


def test_put_that_is_still_queued(worker):
    returned = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        pool.submit(returned.wait)
        try:
            with pytest.raises(s3fence.Error, match="had not begun when the handler returned"):
                worker.s3(lambda job, _: pool.submit(job.put, "k", b"late"))(uploads("a"), None)
        finally:
            returned.set()


def test_put_that_is_never_needed(worker):
    @worker.s3
    def handler(job, _):
        cycle = [job.put]
        cycle.append(cycle)

    handler(uploads("a"), None)


def test_put_for_a_process_pool(worker):
    @worker.s3
    def handler(job, _):
        with pytest.raises(TypeError):
            pickle.dumps(job.put)

    with pytest.raises(s3fence.Error, match="another process cannot use the job"):
        handler(uploads("a"), None)
