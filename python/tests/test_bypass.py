"""A block under a URL names the objects that other clients have written there."""

import subprocess
import sys
import uuid
from pathlib import Path

import boto3
import pytest
from conftest import MINIO, command

import s3fence
from s3fence._serve import find_binary

if MINIO:  # the embedded store has no client but s3fence

    @pytest.fixture
    def bucket(monkeypatch: pytest.MonkeyPatch) -> str:
        name = uuid.uuid4().hex
        monkeypatch.delenv("S3FENCE_LOCAL")
        monkeypatch.setenv("AWS_ENDPOINT_URL_S3", str(MINIO))
        boto3.Session().client("s3").create_bucket(Bucket=name)
        return name

    def test_own_client(bucket: str, caplog: pytest.LogCaptureFixture) -> None:
        url, own = f"s3://{bucket}/reports/", boto3.Session().client("s3")
        own.put_object(Bucket=bucket, Key="reports/before", Body=b"")
        with s3fence.guard(url) as owner:
            owner.client().put_object(Bucket=bucket, Key="reports/_SUCCESS", Body=b"")
        assert not caplog.messages

        with pytest.raises(s3fence.Error, match=f"written without s3fence: '{url}data';"), s3fence.guard(url):
            own.put_object(Bucket=bucket, Key="reports/data", Body=b"")

        with s3fence.guard(url, check_bypass=False):
            own.put_object(Bucket=bucket, Key="reports/unchecked", Body=b"")
        assert not caplog.messages

        with (
            pytest.raises(s3fence.Error, match=f"written without s3fence: '{url}more';"),
            s3fence.guard(url, check_bypass=True),
        ):
            own.put_object(Bucket=bucket, Key="reports/more", Body=b"")

        # The block's own exception is not hidden.
        with pytest.raises(ZeroDivisionError), s3fence.guard(url, check_bypass=True):
            own.put_object(Bucket=bucket, Key="reports/last", Body=b"")
            raise ZeroDivisionError
        assert f"{url}last" in caplog.text

    def test_hidden_prefix(bucket: str, caplog: pytest.LogCaptureFixture) -> None:
        """MinIO lists nothing under reports/ while the object reports exists."""
        file, own = f"s3://{bucket}/reports", boto3.Session().client("s3")
        hidden = f"incomplete: the listing of {file}/ is empty, but the object {file} may hide"
        with pytest.raises(s3fence.Error, match=hidden), s3fence.guard(file + "/") as owner:
            owner.client().put_object(Bucket=bucket, Key="reports", Body=b"")
        caplog.clear()
        with s3fence.guard(file, file=True, check_bypass=True):
            pass
        with s3fence.guard(file, check_bypass=True):
            pass
        assert not caplog.messages

        with pytest.raises(s3fence.Error, match=hidden), s3fence.guard(file + "/"):
            own.put_object(Bucket=bucket, Key="reports/data", Body=b"")

        # The block's own exception takes precedence.
        caplog.clear()
        with pytest.raises(ZeroDivisionError), s3fence.guard(file + "/"):
            raise ZeroDivisionError
        assert hidden in caplog.text


def test_nothing_to_find() -> None:
    with s3fence.guard("s3://bucket/reports/", check_bypass=True) as owner:
        owner.client().put_object(Bucket="bucket", Key="reports/k", Body=b"")


def test_inside_a_replaced_run(monkeypatch: pytest.MonkeyPatch) -> None:
    runs = command("run", "s3://bucket/job/", "--", "sh", "-c", 'echo "$S3FENCE_RUNS"')
    command("run", "s3://bucket/job/", "--", "true")
    monkeypatch.setenv("S3FENCE_RUNS", runs)
    named = r"scope \S*bucket/job/\S* is claimed .* inside the run that was replaced"
    with pytest.raises(s3fence.Stale, match=named), s3fence.guard("s3://bucket/step/"):
        pytest.fail("the block has begun")


@pytest.mark.parametrize("other_store", [False, True])
def test_inside_a_replaced_block(other_store: bool, tmp_path: Path) -> None:
    step = {"local": tmp_path / "other"} if other_store else {}
    with s3fence.guard("s3://bucket/job/", number=1):
        with s3fence.guard("s3://bucket/step/", **step):
            pass
        command("run", "s3://bucket/job/", "--number", "2", "--", "true")
        with pytest.raises(s3fence.Stale, match="that was replaced"), s3fence.guard("s3://bucket/step/", **step):
            pytest.fail("the block has begun")
        with s3fence.guard("s3://bucket/job/", number=3):
            pass
    with s3fence.guard("s3://bucket/step/", **step):  # the block that was replaced has ended
        pass


def test_a_mirror_inside_a_replaced_block(tmp_path: Path) -> None:
    url = "s3://bucket/job/"
    with s3fence.guard(url, number=1):
        with s3fence.guard(url, local=tmp_path / "mirror"):
            pass
        command("run", url, "--number", "2", "--", "true")
        with pytest.raises(s3fence.Stale, match="that was replaced"), s3fence.guard(url, local=tmp_path / "mirror"):
            pytest.fail("the block has begun")


def test_a_refusal_fails_the_run() -> None:
    source = """import contextlib, s3fence
with contextlib.suppress(Exception), s3fence.guard("s3://bucket/job/") as owner:
    owner.client().put_object(Bucket="bucket", Key="elsewhere", Body=b"")"""
    assert subprocess.call([find_binary(), "run", "s3://bucket/job/", "--", sys.executable, "-c", source]) == 22
