"""Worker.job, on the embedded store."""

import pickle
import socket
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import MINIO, command
from events import read
from test_mirror import mirror, undeployed  # noqa: F401 (they are fixtures)
from test_worker_url import add, assert_python_terms, listed

import s3fence


def test_each_block_takes_a_new_token(url_worker):
    for body, outcome in [(b"1", "created"), (b"1", "replaced"), (b"2", "replaced")]:
        with url_worker.job() as job:
            assert (job.put("out/k", body), job.context) == (outcome, None)
    with url_worker.job() as older:
        with url_worker.job(timeout=3600) as newer:
            assert newer.get_remaining_time_in_millis() <= 3_600_000
            assert newer.delete("out/k") == "deleted"
        assert older.put("out/k", b"old") == "superseded"
    assert listed() == []


def test_ignored_failure_fails_the_block(url_worker):
    def ignore(job, key):
        with pytest.raises((s3fence.Error, TypeError)) as raised:
            job.put(key, b"")
        return raised.value

    for key, want in [("outside", "ignored a failed write"), (7, "must be a str")]:
        with pytest.raises(s3fence.Error, match=want) as raised, url_worker.job() as job:
            ignore(job, key)
        assert_python_terms(str(raised.value))
        assert pickle.loads(pickle.dumps(raised.value)).possible_from is None
        with url_worker.job() as job:
            job.accept(ignore(job, key))


@pytest.mark.parametrize("error", [KeyError("mine"), SystemExit(3)], ids=repr)
def test_exception_of_the_block_is_unchanged(url_worker, error):
    with pytest.raises(type(error)) as raised, url_worker.job() as job:
        raise error
    assert raised.value is error
    with pytest.raises(s3fence.Error, match="the job ended"):
        job.put("out/late", b"")
    with url_worker.job() as job:
        job.put("out/k", b"")
    assert listed() == ["out/k"]


def test_block_that_ends_before_a_write(url_worker):
    ended = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        pool.submit(ended.wait)
        try:
            with pytest.raises(s3fence.Error, match="had not begun"), url_worker.job() as job:
                pool.submit(job.put, "out/k", b"")
        finally:
            ended.set()
    assert listed() == []


def test_threads_write_one_key(url_worker):
    with pytest.raises(s3fence.Error, match="already written"), url_worker.job() as job, ThreadPoolExecutor(8) as pool:
        puts = [pool.submit(job.put, "out/k", b"%d" % n) for n in range(8)]
        for failed in [put.exception() for put in puts if put.exception()][1:]:
            job.accept(failed)
    assert [str(n) for n, put in enumerate(puts) if not put.exception()] == [read("out/k")]
    with url_worker.job() as job, ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda n: job.update("out/set", add(n)), range(8)))
    assert read("out/set") == str(list(range(8)))


def test_named_worker(worker):
    with worker.job() as older:
        with worker.job() as newer:
            assert newer.delete("k") == "deleted"
        assert older.put("k", b"older") == "superseded"


def test_mistakes(url_worker):
    for timeout in (0, -1, float("nan")):
        with pytest.raises(ValueError, match="positive"), url_worker.job(timeout=timeout):
            pass
    command("init", "--scope", "s3://bucket/owned/")
    with pytest.raises(s3fence.Error, match="a job's scope"), s3fence.Worker("s3://bucket/owned/").job():
        pytest.fail("the block has run without a token")


@pytest.mark.skipif(not MINIO, reason="it needs MinIO and dynalite")
@pytest.mark.parametrize(("timeout", "want"), [(2, "timeout"), (None, "DynamoDB did not respond")])
def test_silent_table(mirror, monkeypatch, timeout, want):  # noqa: F811
    with socket.create_server(("127.0.0.1", 0)) as silent:
        monkeypatch.setenv("AWS_ENDPOINT_URL_DYNAMODB", f"http://127.0.0.1:{silent.getsockname()[1]}")
        with (
            pytest.raises(s3fence.Error, match=want),
            s3fence.Worker(f"s3://{mirror.bucket}/out/").job(timeout=timeout),
        ):
            pytest.fail("the block has run without a token")
