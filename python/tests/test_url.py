"""A prefix is its own scope: one line guards a job, on a bucket that s3fence has never seen."""

import os
import subprocess
import sys
from pathlib import Path

import boto3
import pytest
from botocore.exceptions import ClientError
from conftest import command

import s3fence
from s3fence._serve import find_binary


def test_takeover_refuses_the_late_write(bucket: str) -> None:
    url, at = f"s3://{bucket}/reports/", {"Bucket": bucket, "Key": "reports/today"}
    newer = f"import boto3; boto3.client('s3').put_object(**{at}, Body=b'newer')"
    with pytest.raises(s3fence.Stale) as left, s3fence.guard(url) as owner:
        client = owner.client()
        client.put_object(**at, Body=b"older")
        subprocess.check_call(
            [find_binary(), "run", url, "--take-over", "--timeout=1m", "--", sys.executable, "-c", newer]
        )
        client.put_object(**at, Body=b"late")
    assert url in str(left.value)
    assert command("cat", url + "today") == "newer"
    if "S3FENCE_LOCAL" not in os.environ:  # a reader without s3fence
        assert boto3.Session().client("s3").get_object(**at)["Body"].read() == b"newer"

    with s3fence.guard(url.rstrip("/"), wait=-1, options=["--fail-on-refused=false"]) as owner:  # the next night
        assert owner.number == "3"
        with pytest.raises(ClientError, match="AccessDenied"):
            owner.client().put_object(Bucket=bucket, Key="reports2/k", Body=b"")
        with pytest.raises(s3fence.LeaseHeld), s3fence.guard(url, wait=-1):
            pytest.fail("two blocks own the prefix")
        with s3fence.guard(url, token=owner.token) as joined:
            joined.client().delete_object(**at)
    assert "today" not in command("ls", f"s3://{bucket}/", "-r")


def test_numbers(bucket: str) -> None:
    url = f"s3://{bucket}/site/"
    with s3fence.guard(url, number="100.1") as owner:
        owner.client().put_object(Bucket=bucket, Key="site/k", Body=b"100.1")
    with pytest.raises(s3fence.Stale), s3fence.guard(url, number=99):
        pytest.fail("an older build has begun")


def test_inside_a_run(bucket: str) -> None:
    source = "import s3fence, sys\nwith s3fence.guard(sys.argv[1]) as owner: print(owner.number)"
    url = f"s3://{bucket}/reports/"
    assert command("run", url, "--", sys.executable, "-c", source, url) == "1\n"


def test_inside_a_run_whose_files_are_cleaned(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    source = """import botocore.config, os, s3fence, shutil
with s3fence.guard("s3://bucket/reports/") as owner:
    client = owner.client(botocore.config.Config(retries={"total_max_attempts": 1}))
    client.put_object(Bucket="bucket", Key="reports/k", Body=b"before")
    for entry in list(os.scandir(os.environ["TMPDIR"])):
        shutil.rmtree(entry)
    client.put_object(Bucket="bucket", Key="reports/k", Body=b"after")"""
    (tmp_path / "tmp").mkdir()
    monkeypatch.setenv("TMPDIR", str(tmp_path / "tmp"))
    command("run", "s3://bucket/reports/", "--", sys.executable, "-c", source)
    assert command("cat", "s3://bucket/reports/k") == "after"


@pytest.mark.parametrize("url", ["s3://bucket/", "s3://", "s3://bucket/reports/*", "s3a://bucket/reports/"])
def test_bad_url(url: str) -> None:
    with pytest.raises(s3fence.Error, match="s3a?://"), s3fence.guard(url):
        pytest.fail("the block has begun")


@pytest.mark.parametrize("timeout", ["1ns", "300ms"])
def test_timeout_is_named(timeout: str) -> None:
    url = "s3://bucket/reports/"
    second = s3fence.guard(url, wait=3600, options=[f"--timeout={timeout}"])
    with s3fence.guard(url, options=["--ttl=1h"]), pytest.raises(s3fence.Error) as late, second:
        pytest.fail("the block has begun")
    assert late.value.reason == "interrupted"
    assert f"--timeout of {timeout} expired" in str(late.value)
    assert "try again" in str(late.value)
