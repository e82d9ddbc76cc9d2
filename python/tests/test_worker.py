"""Worker and Job on the embedded store. The Go tests in dev/handlers run them on servers."""

import copy
import gc
import json
import os
import re
import subprocess
import sys
import tempfile
import textwrap
import tracemalloc
import weakref
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

import pytest
from conftest import command
from events import EVENTS, batch, read, uploads
from test_docs import handlers_program

import s3fence
from s3fence._binary import find_binary
from s3fence._child import Child

pytestmark = pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")

GO_ONLY = re.compile(r"Options|Worker\.[A-Z]|(job|worker|events|issuer|guard)\.[A-Z]|\bGo\b|python-worker|sequence\b")


def put(worker, sequencer, *args, **options):
    outcomes = []
    worker.s3(lambda job, _: outcomes.append(job.put(*args, **options)))(uploads("in", sequencer=sequencer), None)
    return outcomes[0]


def test_outcomes(worker):
    for sequencer, body, want in [
        (1, b"one", "created"),
        (1, b"one", "already-applied"),
        (1, b"other", "kept"),
        (2, b"two", "replaced"),
        (1, b"one", "superseded"),
    ]:
        assert put(worker, sequencer, "k", body) == want
    assert read("k") == "two"


def test_bodies_and_headers(worker, tmp_path, monkeypatch):
    put(worker, 1, "k", b"starts the child in another directory")
    monkeypatch.chdir(tmp_path)
    Path("file").write_text("a file")
    large = "line\n" * 1_500_000
    bodies = [(b"", ""), (bytearray(b"ab"), "ab"), (memoryview(b"abcd")[::2], "ac"), (Path("file"), "a file")]
    for sequencer, (body, want) in enumerate([*bodies, (large.encode(), large)], start=2):
        put(worker, sequencer, 'ü "\n', body)
        assert read('ü "\n') == want
    headers = {"content_type": "image/png", "content_encoding": "br", "cache_control": "no-store"}
    put(worker, 1, "png", b"", metadata={"Author": "ada", "fence-token": "of the input"}, **headers)
    with s3fence.guard("s3://other/reader/") as owner:
        head = owner.client().head_object(Bucket="bucket", Key="png")
    assert [head["ContentType"], head["ContentEncoding"], head["CacheControl"]] == list(headers.values())
    assert head["Metadata"] == {"author": "ada", "fence-position": mock.ANY}


def test_s3_tries_every_record_and_raises_the_first_exception(worker, caplog):
    event = uploads("bad1", ".s3fence/own", "twice", "twice", "bad2", "form")
    for index, record in enumerate(event["Records"]):
        record["index"] = index  # Go drops this field
    event["Records"][-1]["eventSource"] = "minio:s3"
    event["Records"][-1]["s3"]["object"]["eTag"] = "0f" * 48
    sent = copy.deepcopy(event)
    seen = []

    @worker.s3
    def handler(job, record):
        seen.append((record["index"], record["s3"]["object"]["eTag"]))
        if record["s3"]["object"]["key"].startswith("bad"):
            raise KeyError(record["s3"]["object"]["key"])

    with pytest.raises(KeyError, match="bad1"):
        handler(event, None)
    assert seen == [(0, "etag"), (2, "etag"), (3, "etag"), (4, "etag"), (5, "")]
    assert "KeyError: 'bad2'" in caplog.text
    assert event == sent


@pytest.mark.parametrize(("queue", "want"), [("standard", ["bad"]), ("ordered.fifo", ["bad", "last"])])
def test_sqs_lists_failed_messages(listing_worker, caplog, queue, want):
    context = mock.Mock(get_remaining_time_in_millis=lambda: 900_000)

    @listing_worker.sqs
    def handler(job, message):
        assert job.context is context
        assert 0 < job.get_remaining_time_in_millis() < 899_000
        if message["body"] == "bad":
            raise ValueError("a bad message")
        job.put(message["body"], b"text")

    response = handler(batch("first", "bad", "last", queue=queue), context)
    assert response == {"batchItemFailures": [{"itemIdentifier": name} for name in want]}
    assert "ValueError: a bad message" in caplog.text
    assert handler(batch("first"), context) == {"batchItemFailures": []}


def test_other_sources_raise_and_empty_events_do_not(worker, caplog):
    handle = mock.Mock()
    others = [
        {"source": "aws.s3", "detail-type": "Object Created", "detail": {}},
        {"Records": [{"EventSource": "aws:sns", "Sns": {}}]},
        {"Records": [{"eventSource": "aws:kinesis"}]},
        {"records": {"topic-0": []}},
        {"Records": None},
        {"Records": [7]},
        [uploads("a")],
        json.dumps(uploads("a")),
    ]
    for handler, swapped in [(worker.s3(handle), batch("a")), (worker.sqs(handle), uploads("a"))]:
        for event in [swapped, *others]:
            with pytest.raises(s3fence.Error, match="the event is not") as raised:
                handler(event, None)
            assert not GO_ONLY.search(str(raised.value))
        for event in [None, {}, "", {"Records": []}, {"Service": "Amazon S3", "Event": "s3:TestEvent"}]:
            handler(event, None)
    handle.assert_not_called()
    assert not caplog.text


async def coroutine(job):
    job.put("k", b"")


@pytest.mark.parametrize(
    ("mistake", "want"),
    [
        (lambda job: job.put("k", "text"), "text.encode"),
        (lambda job: job.put("", b""), "the key is empty"),
        (lambda job: job.put("s3://bucket/k", b""), "remove s3://BUCKET/"),
        (lambda job: job.put("k", b"", metadata={"a": "x" * 1850}), "position"),
        (lambda job: job.put("\udc80", b""), "surrogates not allowed"),
        (lambda job: job.put("k", Path("missing")), "missing: no such file"),
        (lambda job: job.put("k", Path(os.devnull)), "not a regular file"),
        (lambda job: job.put("k", b"", metadata={"width": 7}), "metadata.* wrong type"),
        (lambda job: job.put("k", b"", acl=600), "acl .* wrong type"),
        (lambda job: [job.put("job.Event()", b"") for _ in range(2)], r'"job.Event\(\)"\nhint: put each key only once'),
        (lambda job: job.put("k", b"", tags="team=sales"), "tags must be a dict"),
        (lambda job: job.put("k", b"", tags=[{"Key": "team", "Value": "sales"}]), "tags must be a dict"),
        (coroutine, "without async"),
    ],
)
def test_mistakes_in_a_handler(worker, mistake, want):
    with pytest.raises((s3fence.Error, TypeError, ValueError), match=want) as raised:
        worker.s3(lambda job, _: mistake(job))(uploads("a"), None)
    assert not GO_ONLY.search(re.sub(want, "", str(raised.value)))
    assert put(worker, 2, "k", b"") == "created"


def test_mistakes_in_the_set_up(caplog):
    command("init", "--workers", "--scope", "convert", "s3://bucket/out/")
    command("init", "--scope", "owned", "--exclusive", "s3://bucket/owned/")
    for url, scope, want in [
        ("bucket", "convert", "s3://"),
        ("s3://bucket/out/", "convert", "use s3://bucket,"),
        ("s3://bucket", "s3://bucket/out/", "the name of a shared scope"),
        ("s3://bucket", "", "needs a URL and a name"),
        ("s3://bucket", "owned", "a job's scope"),
        ("s3://bucket", "convert", "only the keys under s3://bucket/out/"),
        ("s3://bucket", "renamed", "init --workers --scope renamed"),
    ]:
        with pytest.raises(s3fence.Error, match=want) as raised:
            put(s3fence.Worker(url, scope=scope), 2, "k", b"")
        assert not GO_ONLY.search(str(raised.value) + caplog.text)


def test_warning_of_two_deliveries(worker, caplog):
    put(worker, 1, "a", b"first")
    worker.s3(lambda job, _: [job.put(key, b"second") for key in "ab"])(uploads("in"), None)
    assert "from two deliveries" in caplog.text
    assert not GO_ONLY.search(caplog.text)


def test_job_ends_with_its_handler(worker, caplog):
    jobs = []

    @worker.s3
    def handler(job, _):
        jobs.append((job, job._delivery.child))
        for ended, child in jobs[:-1]:
            with pytest.raises(s3fence.Error, match="the job ended"):
                ended.put("k", b"")
            ended._delivery.child = child  # like a thread that entered put just before the handler returned
            with pytest.raises(s3fence.Error, match="the job ended"):
                ended.put("k", b"")

    handler(uploads("a", "b"), None)
    assert caplog.text.count("the put of 'k' was not sent: the job ended") == 2
    assert put(worker, 1, "k", b"") == "created"


def test_failure_is_logged_before_the_next_message(worker, caplog):
    logged = []

    @worker.sqs
    def handler(job, message):
        logged.append("ValueError: first" in caplog.text)
        raise ValueError(message["body"])

    with pytest.raises(s3fence.Error, match="2 of 2"):
        handler(batch("first", "second"), None)
    assert logged == [False, True]


def test_mistakes_in_a_handmade_event(worker):
    event = uploads("a")
    event["Records"][0]["s3"]["object"]["key"] = "100%.txt"
    with pytest.raises(s3fence.Error, match="quote_plus"):
        worker.s3(print)(event, None)
    event = uploads("a")
    event["Records"][0]["eventTime"] = "2030-01-31T12:00:00"
    with pytest.raises(s3fence.Error, match="time zone"):
        worker.s3(print)(event, None)


@pytest.mark.skipif(sys.platform != "linux", reason="it needs /proc")
def test_file_of_unknown_size_is_not_truncated(worker):
    with pytest.raises(s3fence.Error, match="reported size"):
        put(worker, 1, "k", Path("/proc/version"))


def test_relative_store_follows_the_working_directory(worker, tmp_path_factory, monkeypatch):
    monkeypatch.setenv("S3FENCE_LOCAL", "store")
    for _ in range(2):
        monkeypatch.chdir(tmp_path_factory.mktemp("work"))
        assert put(worker, 1, "k", b"") == "created"


def test_changed_settings_start_a_new_child(worker, tmp_path, monkeypatch):
    for store in ["first", "second"]:
        monkeypatch.setenv("S3FENCE_LOCAL", str(tmp_path / store))
        assert put(worker, 1, "k", b"") == "created"


@pytest.mark.parametrize(
    ("greeting", "want"),
    [
        ('{"op": "python-worker", "version": "v0.0.1"}', "is s3fence v0.0.1, but this package needs"),
        ('{"op": "", "reason": "usage", "error": "unknown command"}', "another version"),
        ("usage: an unrelated program", "another version"),
        ("7", "another version"),
    ],
)
def test_command_of_another_version(worker, tmp_path, monkeypatch, greeting, want):
    binary = tmp_path / "s3fence"
    binary.write_text(f"#!/bin/sh\necho '{greeting}'\nexec cat\n")
    binary.chmod(0o700)
    monkeypatch.setattr("s3fence._child.find_binary", lambda: str(binary))
    with pytest.raises(s3fence.Error, match=f"{re.escape(str(binary))} .*{want}"):
        put(worker, 1, "k", b"")


NAMED_TRIAL = """
import io
import os
from unittest import mock

os.environ.update(BUCKET="test", S3FENCE_LOCAL="demo-store")
import function

function.s3.get_object = lambda **_: {"Body": io.BytesIO(b"hello"), "ETag": '"1"'}
for sequencer in ("01", "01", "02"):
    record = {"s3": {"bucket": {"name": "test"}, "object": {"key": "in/a", "sequencer": sequencer}}}
    function.handler({"Records": [record]}, mock.Mock())
"""


def test_local_trial_of_a_named_worker(tmp_path, monkeypatch):
    (tmp_path / "function.py").write_text(handlers_program("named/convert.py"))
    (tmp_path / "trial.py").write_text(NAMED_TRIAL)
    monkeypatch.setenv("PATH", str(Path(find_binary()).parent), prepend=os.pathsep)
    printed = subprocess.check_output([sys.executable, "trial.py"], cwd=tmp_path, text=True)
    assert printed.split() == ["created", "already-applied", "replaced"]


def test_misplaced_body_is_not_logged(worker, caplog):
    with pytest.raises(TypeError, match="the key must be a str"):
        put(worker, 1, b"private", "k")
    assert "private" not in caplog.text


def test_hint_for_a_file_object(worker, tmp_path):
    with tempfile.NamedTemporaryFile(dir=tmp_path, delete=False) as file:
        file.write(b"buffered")
        with pytest.raises(TypeError, match="close the file first"):
            put(worker, 1, "k", file)
    put(worker, 1, "k", Path(file.name))
    assert read("k") == "buffered"


def test_bytearray_can_change_during_its_put(worker, monkeypatch):
    buffer = bytearray(b"before")
    ask = Child.ask

    def ask_after_a_change(child, request, *args):
        if request["op"] == "put":
            with ThreadPoolExecutor() as pool:
                pool.submit(buffer.insert, 0, ord("!")).result()
        return ask(child, request, *args)

    monkeypatch.setattr(Child, "ask", ask_after_a_change)
    assert put(worker, 1, "k", buffer) == "created"
    assert (read("k"), buffer) == ("before", b"!before")


def test_view_is_neither_copied_nor_kept(worker):
    buffer = bytearray(4 << 20)

    @worker.s3
    def handler(job, _):
        job.put("view", memoryview(buffer))
        job.put("matrix", memoryview(buffer).cast("I", [1024, 1024]))
        assert tracemalloc.get_traced_memory()[1] < len(buffer) / 2
        with pytest.raises(TypeError) as raised:
            job.put("unsent", buffer, acl=b"")
        buffer.clear()  # it raises if a view remains, even in the traceback
        job.accept(raised.value)

    tracemalloc.start()
    try:
        handler(uploads("a"), None)
    finally:
        tracemalloc.stop()
    assert read("matrix") == read("view") == "\0" * (4 << 20)


def test_several_outputs_frees_its_data_without_the_collector(worker):
    snippet = textwrap.indent(handlers_program("named/outputs.py"), "    ")
    function = {"s3fence": s3fence}
    exec("def write(job, outputs):\n" + snippet, function)  # noqa: S102
    references = []

    @worker.s3
    def handler(job, _):
        image = memoryview(b"image")
        references.append(weakref.ref(image))
        function["write"](job, {"": image, "k": image})

    gc.disable()
    try:
        with pytest.raises(s3fence.Error, match="the key is empty"):
            handler(uploads("a"), None)
        assert references[0]() is None
    finally:
        gc.enable()
    assert read("k") == "image"


@pytest.mark.parametrize("error", [ValueError("SECRET \ud83d"), s3fence.Error("half a character: \ud83d")])
def test_error_of_a_failed_message_has_no_foreign_text(worker, error):
    def handle(job, message):
        raise error

    with pytest.raises(s3fence.Error, match="the handler raised") as failed:
        worker.sqs(handle)(EVENTS["sqs"], None)
    assert "SECRET" not in str(failed.value)


def test_error_of_a_failed_message_has_the_cause(worker):
    handler = worker.sqs(lambda job, _: job.put("s3://bucket/k", b""))
    with pytest.raises(
        s3fence.Error, match=r"(?s)the handler raised .*is a URL.*hint: a job writes only to its worker"
    ):
        handler(EVENTS["sqs"], None)
