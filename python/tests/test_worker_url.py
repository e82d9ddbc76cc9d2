"""A Worker whose scope is a URL, and the jobs' delete, update and fresh, on the embedded store."""

import json
import os
import pickle
import re
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import pytest
from conftest import command
from events import EVENTS, batch, read, scheduled, uploads
from test_worker import GO_ONLY

import s3fence
from s3fence._binary import find_binary

OUT = "s3://bucket/out/"


def call(worker, handle, event_id="1"):
    """Handle one event, and return what the handler has returned."""
    results = []
    worker.eventbridge(lambda job, _: results.append(handle(job)))(scheduled(event_id), None)
    return results[0]


def listed():
    ls = subprocess.run([find_binary(), "ls", "-r", OUT], capture_output=True, text=True, check=False)
    assert ls.returncode == 0 or "not found" in ls.stderr
    return re.findall(r"out/\S+", ls.stdout)


def add(member):
    return lambda old: json.dumps(sorted({*json.loads(old or "[]"), member})).encode()


def assert_python_terms(text):
    assert not GO_ONLY.search(text)
    assert not re.search("s3fence/(url|gen)/", text)


@pytest.mark.parametrize("source", EVENTS)
def test_every_decorator(url_worker, source):
    outcomes = []
    handler = getattr(url_worker, source)(lambda job, _: outcomes.append((job.put("out/k", b"1"), job.delete("out/x"))))
    for _ in range(2):
        handler(EVENTS[source], None)
    assert outcomes == [("created", "deleted"), ("already-applied", "already-applied")]
    assert listed() == ["out/k"]


def test_older_event_cannot_undo_a_delete(any_worker):
    assert call(any_worker, lambda job: job.put("out/k", b"one"), "1") == "created"
    assert call(any_worker, lambda job: job.delete("out/k"), "2") == "deleted"
    assert call(any_worker, lambda job: job.put("out/k", b"one"), "1") == "superseded"
    assert listed() == []
    assert call(any_worker, lambda job: job.put("out/k", b"one"), "3") == "created"
    assert call(any_worker, lambda job: job.delete("out/k"), "2") == "superseded"
    assert read("out/k") == "one"


def test_variable_does_not_name_the_scope(url_worker, monkeypatch):
    monkeypatch.setenv("S3FENCE_SCOPE", "convert")
    assert call(url_worker, lambda job: job.delete("out/k")) == "deleted"


@pytest.mark.parametrize(
    ("arguments", "options", "want"),
    [
        ([OUT], {"scope": "convert"}, "leave out scope=.* use s3://bucket,"),
        (["s3://bucket"], {"scope": OUT}, "pass only its URL"),
        (["bucket/out/"], {}, "needs the URL of the prefix"),
        ([None], {}, "needs the URL of the prefix"),
    ],
)
def test_mistakes_in_the_constructor(arguments, options, want):
    with pytest.raises(s3fence.Error, match=want) as raised:
        s3fence.Worker(*arguments, **options)
    assert raised.value.reason == "usage"


@pytest.mark.parametrize(
    ("url", "mistake", "want"),
    [
        (OUT, lambda job: job.put("k", b""), "only the keys under s3://bucket/out/"),
        (OUT, lambda job: job.delete("outer"), "only the keys under s3://bucket/out/"),
        (OUT, lambda job: job.update("k", add(1)), "only the keys under s3://bucket/out/"),
        (OUT, lambda job: job.delete(OUT + "k"), "remove s3://BUCKET/"),
        (OUT, lambda job: [job.put("out/k", b""), job.delete("out/k")], "only once"),
        (OUT, lambda job: [job.put("out/k", b""), job.update("out/k", add(1))], "own token and with a new one"),
        (OUT, lambda job: [(new := job.fresh()).update("out/k", add(1)), new.put("out/k", b"")], "fresh job again"),
        (OUT, lambda job: job.update("out/k", lambda _: bytes((64 << 20) + 1)), "64 MiB"),
        ("s3://bucket/out//", print, "segment that is empty"),
        ("s3://bucket/out/*", print, "no wildcards"),
        ("s3://bucket/job/", print, "s3://bucket/job/.* a job's scope"),
        ("s3://bucket/job/out/", print, "s3://bucket/job/"),
    ],
)
def test_errors_are_in_python_terms(caplog, url, mistake, want):
    command("init", "--scope", "s3://bucket/job/")
    with pytest.raises(s3fence.Error, match=want) as raised:
        call(s3fence.Worker(url), mistake)
    assert_python_terms(str(raised.value) + caplog.text)


def test_update(any_worker):
    seen = []

    def handle(job):
        for body in (b"", bytearray(b"\n\0"), memoryview(b"x" * (5 << 20)), b"last"):
            seen.append(job.update("out/k", lambda old, body=body: seen.append(old) or body, content_type="text/csv"))

    call(any_worker, handle)
    assert seen == [None, "created", b"", "replaced", b"\n\0", "replaced", b"x" * (5 << 20), "replaced"]
    assert read("out/k") == "last"
    assert "text/csv" in command("stat", OUT + "k")


def test_update_starts_again_after_another_write(any_worker):
    seen = []

    def change(old):
        seen.append(old)
        if len(seen) == 1:
            call(any_worker, lambda job: job.update("out/k", add(1)), "other")
        return add(2)(old)

    assert call(any_worker, lambda job: job.update("out/k", change)) == "replaced"
    assert (seen, read("out/k")) == ([None, b"[1]"], "[1, 2]")


def test_threads_share_a_job_during_updates(url_worker):
    threads = 4
    all_have_read = threading.Barrier(threads)

    def work(job, n):
        def change(old):
            if old is None:
                all_have_read.wait()
                job.put(f"out/{n}", str(n).encode())
            return add(n)(old)

        return job.update("out/set", change)

    def handle(job):
        with ThreadPoolExecutor(threads) as pool:
            return sorted(pool.map(work, [job] * threads, range(threads)))

    assert call(url_worker, handle) == ["created", "replaced", "replaced", "replaced"]
    assert [read(f"out/{name}") for name in ("set", 0, 1, 2, 3)] == ["[0, 1, 2, 3]", "0", "1", "2", "3"]


@pytest.mark.parametrize("error", [KeyError("mine"), s3fence.Stale("mine"), SystemExit(3)], ids=repr)
def test_exception_of_the_function_is_unchanged(url_worker, error):
    attributes = dict(vars(error))

    def handle(job, accept):
        with pytest.raises(type(error)) as raised:
            job.update("out/k", mock.Mock(side_effect=error))
        assert (raised.value, vars(error), error.__context__) == (error, attributes, None)
        job.update("out/k", add(accept))
        if accept:
            job.accept(error)

    call(url_worker, lambda job: handle(job, 1))
    with pytest.raises(s3fence.Error, match=f"updates 'out/k' raised {type(error).__name__}.*job.accept"):
        call(url_worker, lambda job: handle(job, 0))
    assert read("out/k") == "[0, 1]"


def test_update_that_outlasts_its_handler(url_worker):
    begun, returned = threading.Event(), threading.Event()
    late = []

    def change(_):
        begun.set()
        returned.wait()
        return b"late"

    def next_handler(job):
        returned.set()
        assert "the job ended" in str(late[0].exception())
        return job.put("out/next", b"")

    with ThreadPoolExecutor() as pool:
        try:
            with pytest.raises(s3fence.Error, match="an update was still running when the handler returned"):
                call(url_worker, lambda job: [late.append(pool.submit(job.update, "out/k", change)), begun.wait()])
            assert call(url_worker, next_handler, "2") == "created"
        finally:
            returned.set()
    assert listed() == ["out/next"]


bad_calls = pytest.mark.parametrize(
    ("method", "arguments", "want"),
    [
        ("delete", ["outside"], "only the keys under"),
        ("delete", [7], "must be a str"),
        ("delete", ["out/k", b""], "positional"),
        ("update", ["outside", add(1)], "only the keys under"),
        ("update", ["out/k", b"bytes"], "use put"),
        ("update", ["out/k", lambda _: None], "as bytes, not NoneType"),
        ("update", ["out/k", lambda _: "text"], "as bytes, not str"),
        ("update", ["out/k", lambda _: 1 / 0], "raised ZeroDivisionError"),
        ("fresh", ["out/k"], "positional"),
    ],
)


@bad_calls
@pytest.mark.parametrize("fresh", [False, True])
def test_ignored_failure_fails_the_event(url_worker, method, arguments, want, fresh):
    def handle(job, accept):
        writer = job.fresh() if fresh else job
        with ThreadPoolExecutor() as pool:
            error = pool.submit(getattr(writer, method), *arguments).exception()
        job.accept(error if accept else ValueError("of something else"))

    with pytest.raises(s3fence.Error, match=want):
        call(url_worker, lambda job: handle(job, accept=False))
    call(url_worker, lambda job: handle(job, accept=True))
    assert listed() == []


def test_later_write_makes_up_for_a_delete_but_not_for_an_update(url_worker):
    def handle(job, method, *arguments):
        with pytest.raises(TypeError):
            getattr(job, method)("out/k", None)
        getattr(job, method)("out/k", *arguments)

    call(url_worker, lambda job: handle(job, "delete"))
    with pytest.raises(s3fence.Error, match="the update of 'out/k' was not sent"):
        call(url_worker, lambda job: handle(job, "update", add(1)), "2")


other_calls = pytest.mark.parametrize(
    ("method", "arguments"), [("delete", ["out/k"]), ("update", ["out/k", add(1)]), ("fresh", [])]
)


@other_calls
def test_call_that_is_still_queued(url_worker, method, arguments):
    returned = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        pool.submit(returned.wait)
        try:
            with pytest.raises(s3fence.Error, match=f"{method} had not begun when the handler returned"):
                call(url_worker, lambda job: pool.submit(getattr(job.fresh(), method), *arguments))
        finally:
            returned.set()


@other_calls
@pytest.mark.skipif(not hasattr(os, "fork"), reason="it forks")
@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_call_in_another_process(url_worker, method, arguments):
    def fork(job):
        if (pid := os.fork()) == 0:
            try:
                getattr(job, method)(*arguments)
            finally:
                os._exit(0)
        os.waitpid(pid, 0)

    def send(job):
        with pytest.raises(TypeError):
            pickle.dumps(getattr(job, method))

    for handle in (fork, send):
        with pytest.raises(s3fence.Error, match="process cannot use the job"):
            call(url_worker, handle)
    assert listed() == []


def test_last_reader_wins_with_fresh(any_worker):
    def paused(job):
        job = job.fresh()
        call(any_worker, lambda job: job.fresh().put("out/k", b"read later"), "1")
        return job.put("out/k", b"read earlier")

    assert call(any_worker, lambda job: job.fresh().put("out/k", b"first delivery"), "1") == "created"
    assert call(any_worker, paused, "2") == "superseded"
    assert read("out/k") == "read later"


@pytest.mark.parametrize(
    "use", [lambda job: job.put("out/k", b""), lambda job: job.update("out/k", add(1)), lambda job: job.fresh()]
)
def test_fresh_ends_the_old_job(any_worker, use):
    def handle(job):
        job.fresh()
        with pytest.raises(s3fence.Error, match=r"job = job.fresh\(\)"):
            use(job)

    with pytest.raises(s3fence.Error, match="the handler returned, but .* fresh was called"):
        call(any_worker, handle)
    assert listed() == []


def test_fresh_job_belongs_to_its_handler(url_worker):
    context = mock.Mock(get_remaining_time_in_millis=lambda: 80_000_000)
    jobs = []

    @url_worker.sqs
    def handler(job, _):
        jobs.append(job.fresh())
        assert jobs[-1].context is context
        assert (jobs[-1].get_remaining_time_in_millis() < 40_000_000) == (len(jobs) == 1)

    handler(batch("a", "b"), context)
    with pytest.raises(s3fence.Error, match="ended when its handler returned"):
        jobs[0].delete("out/k")


def test_failure_before_fresh_still_counts(url_worker):
    def handle(job):
        with pytest.raises(s3fence.Error):
            job.delete("outside")
        job.fresh().put("out/k", b"")

    with pytest.raises(s3fence.Error, match="ignored a failed write of .*outside"):
        call(url_worker, handle)


def test_scope_refuses_an_owner(url_worker):
    url_worker.s3(lambda job, _: job.put("out/k", b""))(uploads("a"), None)
    with pytest.raises(s3fence.Error, match="workers share its scope"), s3fence.guard(OUT):
        pytest.fail("the block has begun")
    with pytest.raises(subprocess.CalledProcessError):
        command("run", OUT, "--", "true")


@pytest.mark.parametrize("instance", [False, True])
def test_autospec(instance):
    spec = mock.create_autospec(s3fence.Job, instance=instance)
    for job in [spec] if instance else [spec, spec.return_value]:
        job.put("k", b"", content_type="text/plain")
        job.delete(key="k")
        job.update("k", add(1), tags={})
        job.fresh()
        job.accept(None)
        job.get_remaining_time_in_millis()
        assert job.context.aws_request_id
        job.put.assert_called_once_with("k", body=b"", content_type="text/plain")
        for method, arguments in [
            ("put", ["k"]),
            ("delete", []),
            ("delete", ["k", 1]),
            ("update", ["k"]),
            ("fresh", [1]),
        ]:
            with pytest.raises(TypeError):
                getattr(job, method)(*arguments)
        with pytest.raises(TypeError):
            job.put("k", b"", ContentType="text/plain")
        with pytest.raises(AttributeError):
            job.remove("k")


def test_subclass_as_a_fake():
    class Fake(s3fence.Job):
        def __init__(self):
            pass

        def put(self, key, body, **options):
            return key

    assert Fake().put("k", b"") == "k"


def test_patched_methods(url_worker):
    def handle(job):
        with mock.patch.object(job, "delete", autospec=True) as delete:
            job.delete("outside")
        with mock.patch.object(s3fence.Job, "put", autospec=True) as put:
            job.put("outside", b"")
        delete.assert_called_once_with("outside")
        put.assert_called_once_with(job, "outside", b"")

    call(url_worker, handle)
