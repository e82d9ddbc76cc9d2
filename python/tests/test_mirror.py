"""A handler of s3_changes mirrors its inputs on MinIO and dynalite. A failed or waiting event would raise."""

import http.server
import io
import shlex
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor

import boto3
import pytest
from conftest import MINIO, command
from events import by_every_route, notification
from test_worker_url import assert_python_terms

import s3fence

pytestmark = pytest.mark.skipif(not MINIO, reason="it needs MinIO and dynalite")


class Mirror:
    """A new bucket, and a function that copies in/ to out/."""

    def __init__(self, versioned):
        self.bucket = uuid.uuid4().hex
        self.s3 = boto3.Session().client("s3")
        self.s3.create_bucket(Bucket=self.bucket)
        if versioned:
            self.s3.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration={"Status": "Enabled"})
        self.after_read = lambda: None
        self.outcomes = []

    def deploy(self):
        command("init", "--workers", "--scope", f"s3://{self.bucket}/out/")
        self.handler = s3fence.Worker(f"s3://{self.bucket}/out/").s3_changes(f"s3://{self.bucket}/in/")(self.handle)
        return self

    def handle(self, job, bucket, key):
        output = "out/" + key.removeprefix("in/")
        data = self.get(key)
        self.after_read()
        self.outcomes.append(job.delete(output) if data is None else job.put(output, data))

    def get(self, key):
        try:
            return self.s3.get_object(Bucket=self.bucket, Key=key)["Body"].read()
        except self.s3.exceptions.NoSuchKey:
            return None

    def listing(self):
        return [o["Key"] for o in self.s3.list_objects_v2(Bucket=self.bucket, Prefix="out/").get("Contents", [])]

    def change(self, name, data):
        """Upload an input, or delete it if data is None. Return the event."""
        if data is None:
            self.s3.delete_object(Bucket=self.bucket, Key="in/" + name)
        else:
            self.s3.put_object(Bucket=self.bucket, Key="in/" + name, Body=data)
        kind = "ObjectRemoved:Delete" if data is None else "ObjectCreated:Put"
        return notification("in/" + name, bucket=self.bucket, name=kind)

    def follows(self, name, data):
        self.handler(self.change(name, data), None)
        assert self.get("out/" + name) == data


@pytest.fixture(params=["default", "versioned"])
def undeployed(request, monkeypatch):
    monkeypatch.delenv("S3FENCE_LOCAL")
    monkeypatch.setenv("AWS_ENDPOINT_URL_S3", MINIO)
    return Mirror(request.param == "versioned")


@pytest.fixture
def mirror(undeployed):
    return undeployed.deploy()


@pytest.mark.parametrize(
    "contents",
    [[b"same"] * 50, [b"one", b"two"] * 10, [b"same", None] * 10 + [b"same"]],
    ids=["one file", "two in turn", "delete and restore"],
)
def test_repeated_content(mirror, contents):
    for data in contents:
        mirror.follows("a", data)
        assert mirror.listing() == ([] if data is None else ["out/a"])
    assert set(mirror.outcomes) <= {"created", "replaced", "deleted"}


def test_first_deploy_over_plain_outputs(undeployed):
    large = bytes(9 << 20)  # upload_fileobj sends it in parts
    changes = [(b"same", b"same"), (b"old", b"new"), (b"old", None), (large, large), (large, b"new"), (large, None)]
    for n, (old, _) in enumerate(changes):
        undeployed.s3.upload_fileobj(io.BytesIO(old), undeployed.bucket, f"out/{n}")
    mirror = undeployed.deploy()
    for n, (_, new) in enumerate(changes):
        mirror.follows(str(n), new)
    assert mirror.listing() == ["out/0", "out/1", "out/3", "out/4"]


def test_file_becomes_a_prefix(mirror):
    mirror.follows("album", b"a file")
    mirror.follows("album", None)
    mirror.follows("album/1.png", b"a picture")
    assert mirror.get("out/album") is None


def test_many_events_on_one_key(mirror):
    def upload_and_handle(n):
        mirror.handler(mirror.change("a", b"%d" % (n % 7)), None)

    with ThreadPoolExecutor(32) as pool:
        list(pool.map(upload_and_handle, range(320)))
    assert len(mirror.outcomes) == 320
    assert mirror.get("out/a") == mirror.get("in/a")


@pytest.mark.parametrize("earlier", [None, b"earlier"])
def test_paused_put_does_not_undo_a_delete(mirror, earlier):
    has_read, resume = threading.Event(), threading.Event()

    def pause():
        mirror.after_read = lambda: None
        has_read.set()
        resume.wait()

    mirror.follows("a", earlier)
    mirror.after_read = pause
    with ThreadPoolExecutor() as pool:
        paused = pool.submit(mirror.handler, mirror.change("a", b"older"), None)
        paused.add_done_callback(lambda _: has_read.set())
        has_read.wait()
        try:
            mirror.follows("a", None)
        finally:
            resume.set()
        paused.result()
    assert mirror.outcomes[1:] == ["deleted", "superseded"]
    assert (mirror.get("out/a"), mirror.listing()) == (None, [])


def test_key_by_every_route(mirror):
    name = "a+b c%20%.txt"
    for route, event in by_every_route("in/" + name, mirror.bucket).items():
        for data in (route.encode(), None):
            mirror.change(name, data)
            mirror.handler(event, None)
            assert mirror.get("out/" + name) == data, route


def test_concurrent_updates(mirror):
    worker = s3fence.Worker(f"s3://{mirror.bucket}/out/")

    @worker.s3_changes(f"s3://{mirror.bucket}/in/")
    def handler(job, bucket, key):
        job.update("out/index", lambda old: b" ".join(sorted({*(old or b"").split(), key.encode()})))

    keys = [f"in/{n}" for n in range(8)]
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda key: handler(notification(key, bucket=mirror.bucket), None), keys * 2))
    assert mirror.get("out/index").decode().split() == keys


def paste(error, *flags):
    """Run the last command in an error's message, and return its output."""
    assert_python_terms(line := str(error).splitlines()[-1])
    return command(*shlex.split(line.partition("run: s3fence ")[2]), *flags)


def test_hint_for_a_missing_scope(undeployed):
    url = f"s3://{undeployed.bucket}/out/"
    handler = s3fence.Worker(url).s3_changes(f"s3://{undeployed.bucket}/in/")(undeployed.handle)
    event = undeployed.change("a", b"data")
    with pytest.raises(s3fence.Error, match=f"run: s3fence init --workers --scope {url}") as raised:
        handler(event, None)
    paste(raised.value)
    handler(event, None)
    assert undeployed.get("out/a") == b"data"


def test_hint_for_a_lost_fence(mirror):
    mirror.follows("a", b"data")
    [fence] = mirror.s3.list_objects_v2(Bucket=mirror.bucket, Prefix=".s3fence/scopes/")["Contents"]
    mirror.s3.delete_object(Bucket=mirror.bucket, Key=fence["Key"])
    handler = s3fence.Worker(f"s3://{mirror.bucket}/out/").s3_changes(f"s3://{mirror.bucket}/in/")(mirror.handle)
    event = mirror.change("a", b"newer")
    with pytest.raises(
        s3fence.Error, match="(?s)fence lost.*hint: to rebuild the fence.*s3fence token reconcile"
    ) as raised:
        handler(event, None)
    assert f"s3://{mirror.bucket}/out/" in paste(raised.value, "--dryrun")
    paste(raised.value, "--yes")
    with pytest.raises(s3fence.Error, match="just been repaired.* retry from") as raised:
        handler(event, None)
    assert type(raised.value) is s3fence.Error
    assert raised.value.possible_from.strftime("%H:%M:%S") in str(raised.value)


class Denial(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.respond(403, b"<Error><Code>AccessDenied</Code></Error>")

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.respond(400, b'{"__type": "AccessDeniedException"}')

    def respond(self, status, body):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@pytest.mark.parametrize("service", ["S3", "DYNAMODB"])
def test_hint_for_a_denial(mirror, monkeypatch, service):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Denial) as server, monkeypatch.context() as denied:
        threading.Thread(target=server.serve_forever).start()
        denied.setenv(f"AWS_ENDPOINT_URL_{service}", f"http://127.0.0.1:{server.server_port}")
        try:
            with pytest.raises(s3fence.Error, match="run: s3fence policy") as raised:
                mirror.follows("a", b"data")
        finally:
            server.shutdown()
    policy = paste(raised.value)
    assert all(text in policy for text in ("dynamodb:UpdateItem", "table/s3fence", f"{mirror.bucket}/out/"))
