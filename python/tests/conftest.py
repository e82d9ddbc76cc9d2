"""The tests run on the embedded store, and on MinIO if S3FENCE_TEST_MINIO is its URL."""

import os
import subprocess
import sys
import time
import uuid
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any

import boto3
import pytest

import s3fence
from s3fence._serve import find_binary

MINIO = os.environ.get("S3FENCE_TEST_MINIO")


def command(*args: str) -> str:
    return subprocess.check_output([find_binary(), *args], text=True)


def until(done: Callable[[], bool]) -> None:
    """Waits without a deadline, which a slow machine could miss. go test ends a run that hangs."""
    while not done():
        time.sleep(0.02)


class Site:
    """An exclusive scope, and the prefix of a bucket that it owns."""

    bucket = "bucket"

    def __init__(self) -> None:
        self.scope = uuid.uuid4().hex
        self.url = f"s3://{self.bucket}/{self.scope}/"
        command("init", "--scope", self.scope, "--exclusive", self.url)

    def guard(self, **options: Any) -> AbstractContextManager[s3fence.Owner]:  # noqa: ANN401
        return s3fence.guard(self.scope, **options)

    def at(self, name: str) -> dict[str, str]:
        return {"Bucket": self.bucket, "Key": f"{self.scope}/{name}"}

    def read(self, name: str) -> str:
        return command("cat", self.url + name)

    def take_over(self) -> None:
        """Let a newer owner write the key "k"."""
        with self.guard(lease=False, label="the newer owner") as owner:
            owner.client().put_object(**self.at("k"), Body=b"newer")

    def is_free(self) -> bool:
        """Report whether the next owner would start without waiting for a lease or a permit."""
        try:
            with self.guard(wait=-1, options=["--no-wait"]):
                return True
        except s3fence.LeaseHeld:
            return False


@pytest.fixture(autouse=True)
def embedded(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("S3FENCE_LOCAL", str(tmp_path / "store"))
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    monkeypatch.setenv("AWS_CONFIG_FILE", os.devnull)


@pytest.fixture
def worker() -> s3fence.Worker:
    return s3fence.Worker("s3://bucket", scope="convert")


@pytest.fixture
def listing_worker() -> s3fence.Worker:
    """A worker whose trigger reads the list of failed messages."""
    return s3fence.Worker("s3://bucket", scope="convert", report_batch_item_failures=True)


@pytest.fixture
def url_worker() -> s3fence.Worker:
    return s3fence.Worker("s3://bucket/out/")


@pytest.fixture(params=["worker", "url_worker"])
def any_worker(request: pytest.FixtureRequest) -> s3fence.Worker:
    return request.getfixturevalue(request.param)


@pytest.fixture
def site() -> Site:
    """An exclusive scope on the embedded store."""
    return Site()


@pytest.fixture(params=["embedded", *(["minio-table", "minio-bucket"] if MINIO else [])])
def any_site(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Site:
    if MINIO and request.param.startswith("minio"):
        monkeypatch.delenv("S3FENCE_LOCAL")
        monkeypatch.setenv("AWS_ENDPOINT_URL_S3", MINIO)
        if request.param.endswith("bucket"):  # the other keeps its counter in DynamoDB
            monkeypatch.setenv("S3FENCE_ISSUER", "s3://bucket")
    return Site()


@pytest.fixture(params=["embedded", *(["minio"] if MINIO else [])])
def bucket(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> str:
    name = uuid.uuid4().hex
    if MINIO and request.param == "minio":
        monkeypatch.delenv("S3FENCE_LOCAL")
        monkeypatch.setenv("AWS_ENDPOINT_URL_S3", MINIO)
        boto3.Session().client("s3").create_bucket(Bucket=name)
    return name


@pytest.fixture
def program() -> Iterator[Callable[..., subprocess.Popen[str]]]:
    """Starts Python programs, each in a process group of its own."""
    started = []

    def start(source: str, *args: str) -> subprocess.Popen[str]:
        pipe = subprocess.PIPE
        args = (sys.executable, "-u", "-c", source, *args)
        started.append(subprocess.Popen(args, stdin=pipe, stdout=pipe, stderr=pipe, text=True, start_new_session=True))
        return started[-1]

    yield start
    for process in started:
        with process:
            process.kill()


@pytest.fixture
def fake_serve(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[[str], None]]:
    """Replaces serve with a shell script, in which `ready` begins the block and `hang` lasts until the test ends."""
    serve = tmp_path / "serve"

    def replace(script: str) -> None:
        serve.write_text(f"""#!/bin/sh
ready() {{ echo '{{"outcome": "ready", "scope": "s", "token": 1, "text": "", "endpoint": "", "credentials": {{}}}}'; }}
hang() {{ while [ -e '{serve}' ]; do echo hanging >&2; sleep 0.05; done; }}
{script}
""")
        serve.chmod(0o700)
        monkeypatch.setattr("s3fence._serve.find_binary", lambda: str(serve))

    yield replace
    serve.unlink(missing_ok=True)
