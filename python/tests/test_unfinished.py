"""A block fails if it ends before its writes do."""

import contextlib
import socket
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import pytest
import s3fs
from botocore.config import Config
from botocore.exceptions import ParamValidationError
from conftest import Site, until

import s3fence


@contextlib.contextmanager
def half_sent(site: Site, owner: s3fence.Owner) -> Iterator[socket.socket]:
    """Begin a PUT of two bytes as another library would, and send the first once the gateway reads the body."""
    url = urlsplit(owner.client().generate_presigned_url("put_object", site.at("k")))
    with socket.create_connection((url.hostname, url.port)) as connection:
        head = f"PUT {url.path}?{url.query} HTTP/1.1\r\nHost: {url.netloc}\r\n"
        connection.sendall(f"{head}Content-Length: 2\r\nExpect: 100-continue\r\n\r\n".encode())
        assert b"100 Continue" in connection.recv(100)
        connection.sendall(b"a")
        yield connection


def test_write_that_outlasts_the_grace_period(site: Site) -> None:
    options = ["--grace=1ms", "--fail-on-refused=false"]
    raises = pytest.raises(s3fence.Error, match="cut off a write.*inside the block")
    with contextlib.ExitStack() as later, raises, site.guard(options=options) as owner:
        later.enter_context(half_sent(site, owner))
    assert site.is_free()


def test_write_that_finishes_in_the_grace_period(site: Site) -> None:
    def finish() -> None:
        until(lambda: owner._serve._closed)
        connection.sendall(b"b")

    with contextlib.ExitStack() as later, ThreadPoolExecutor() as pool, site.guard(options=["--grace=1h"]) as owner:
        connection = later.enter_context(half_sent(site, owner))
        pool.submit(finish)
    assert site.read("k") == "ab"


@pytest.mark.parametrize(
    ("method", "event", "lost"),
    [
        ("put_object", "request-created", True),
        ("delete_object", "request-created", True),
        ("put_object", "response-received", False),
        ("list_objects_v2", "request-created", False),
    ],
)
def test_call_that_has_begun(site: Site, method: str, event: str, lost: bool) -> None:
    paused = threading.Event()

    def pause(**_: object) -> None:
        paused.set()
        owner._serve._exited.wait()

    at = {"Bucket": site.bucket} if method == "list_objects_v2" else site.at("k")
    outcome = pytest.raises(s3fence.Error, match=f"cut off .*Object of '{site.url}k'.*inside the block")
    with outcome if lost else contextlib.nullcontext(), ThreadPoolExecutor() as pool, site.guard() as owner:
        client = owner.client()
        client.meta.events.register(f"{event}.s3", pause)
        pool.submit(getattr(client, method), **at)
        paused.wait()


def test_calls_that_begin_later(site: Site, caplog: pytest.LogCaptureFixture) -> None:
    with site.guard() as owner:
        client = owner.client()
    with ThreadPoolExecutor(1) as pool:
        pool.submit(client.get_object, **site.at("read"))
        for name in ("first", "second"):
            pool.submit(client.put_object, **site.at(name), Body=b"")
    (error,) = (r.message for r in caplog.records if r.levelname == "ERROR")
    assert f"{site.url}first" in error
    assert "thread pool inside" in error


def test_calls_that_are_over(site: Site, caplog: pytest.LogCaptureFixture) -> None:
    def interrupt(**_: object) -> None:
        raise KeyboardInterrupt

    with site.guard() as owner, ThreadPoolExecutor() as pool:
        client = owner.client(Config(retries={"total_max_attempts": 1}))
        pool.submit(client.generate_presigned_url, "put_object", site.at("k")).result()
        pool.submit(client.generate_presigned_post, **site.at("k")).result()
        assert isinstance(pool.submit(client.put_object, **site.at("k"), Body=1).exception(), ParamValidationError)
        pool.submit(client.put_object, **site.at("k"), Body=b"").result()
        assert pool.submit(client.put_object, **site.at("k"), Body=b"", IfNoneMatch="*").exception()
        client.meta.events.register("before-send.s3", interrupt)
        with pytest.raises(KeyboardInterrupt):
            client.put_object(**site.at("k"), Body=b"")
    assert not [r for r in caplog.records if r.levelname == "ERROR"]


def test_open_upload(any_site: Site) -> None:
    with pytest.raises(s3fence.Error, match=f"still open: '{any_site.url}k'; close"), any_site.guard() as owner:
        file = s3fs.S3FileSystem(**owner.storage_options).open(any_site.url + "k", "wb", block_size=5 << 20)
        file.write(bytes(6 << 20))
    file.closed = True  # otherwise its finalizer would try to complete the upload
    assert any_site.is_free()


def test_uploads_that_are_not_lost(site: Site) -> None:
    with site.guard() as owner:
        client = owner.client()
        client.abort_multipart_upload(
            **site.at("a"), UploadId=client.create_multipart_upload(**site.at("a"))["UploadId"]
        )
        with site.guard(token=owner.token) as joined:  # the token's owner can still complete its upload
            upload = {**site.at("k"), "UploadId": joined.client().create_multipart_upload(**site.at("k"))["UploadId"]}
        etag = client.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]
        client.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    assert site.read("k") == "part"


def test_exception_of_the_program_comes_first(site: Site) -> None:
    with pytest.raises(KeyError), site.guard() as owner:
        owner.client().create_multipart_upload(**site.at("k"))
        raise KeyError
