"""file=True owns one file, in the scope of `put --scope FILE`."""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Barrier

import pytest
from botocore.exceptions import ClientError
from conftest import command

import s3fence


def test_files_of_one_folder_side_by_side(bucket: str) -> None:
    names = ["a", "a ", "a.csv", "a*.csv", "Icon\r", "größe 100%?#+.csv"]
    all_own = Barrier(len(names))

    def write(name: str) -> None:
        try:
            with s3fence.guard(f"s3://{bucket}/out/{name}", file=True, wait=-1, check_bypass=True) as owner:
                all_own.wait()
                owner.client().put_object(Bucket=bucket, Key=f"out/{name}", Body=name.encode().hex())
        except s3fence.Error:
            all_own.abort()
            raise

    with ThreadPoolExecutor(len(names)) as pool:
        assert [done.exception() for done in [pool.submit(write, name) for name in names]] == [None] * len(names)
    for name in names:
        assert command("cat", f"s3://{bucket}/out/{name}") == name.encode().hex()


def test_takes_turns_with_put(bucket: str) -> None:
    url = f"s3://{bucket}/top.csv"
    command("put", "--scope", url, __file__, url)
    with pytest.raises(s3fence.Stale), s3fence.guard(url, file=True, lease=False) as owner:
        assert owner.number == "2"
        with s3fence.guard(url, file=True, token=owner.token) as joined:
            joined.client().delete_object(Bucket=bucket, Key="top.csv")
        command("put", "--scope", url, __file__, url)
        owner.client().put_object(Bucket=bucket, Key="top.csv", Body=b"late")
    assert command("cat", url) == Path(__file__).read_text()


def test_second_file_needs_its_own_scope(bucket: str) -> None:
    with s3fence.guard(f"s3://{bucket}/out/a", file=True, options=["--fail-on-refused=false"]) as first:
        with pytest.raises(ClientError, match="give each file its own scope") as refused:
            first.client().put_object(Bucket=bucket, Key="out/b", Body=b"b")
        assert "s3fence leave" not in str(refused.value)
        first.client().put_object(Bucket=bucket, Key="out/a", Body=b"a")
    with s3fence.guard(f"s3://{bucket}/out/b", file=True) as second:
        second.client().put_object(Bucket=bucket, Key="out/b", Body=b"b")
    assert command("cat", f"s3://{bucket}/out/b") == "b"


def test_refusals_write_nothing() -> None:
    command("put", "--scope", "s3://demo/owned/", __file__, "s3://demo/owned/a.csv")
    before = command("ls", "-r", "s3://demo/.s3fence/")
    for scope, words in {"s3://demo/new/": "slash", "s3://demo/owned/": "slash", "a/name": "s3://BUCKET/KEY"}.items():
        with pytest.raises(s3fence.Error, match=words), s3fence.guard(scope, file=True):
            pytest.fail("the block has begun")
    with pytest.raises(s3fence.Error, match="file=True"), s3fence.guard("s3://demo/new/a.jpg"):
        pytest.fail("the block has begun")
    with pytest.raises(TypeError, match="file must be True or False"):
        s3fence.guard("s3://demo/new/", file="a.jpg")  # type: ignore[arg-type]
    assert command("ls", "-r", "s3://demo/.s3fence/") == before


def test_output_of_a_worker_names_the_cure() -> None:
    url = "s3://demo/out/a.csv"
    with s3fence.Worker("s3://demo", scope="events").job() as job:
        job.put("out/a.csv", b"converted")
    with pytest.raises(s3fence.Error) as refused, s3fence.guard(url, file=True):
        pytest.fail("the block has begun")
    assert "which shared scope events owns\nhint: use a prefix that does not overlap s3://demo/," in str(refused.value)
    assert command("cat", url) == "converted"


def test_longest_key() -> None:
    key = "k" * 1023
    with s3fence.guard(f"s3://demo/{key}", file=True, check_bypass=True) as owner:
        owner.client().put_object(Bucket="demo", Key=key, Body=b"long")
    assert command("cat", f"s3://demo/{key}") == "long"


def test_hint_for_a_file_in_an_owned_prefix() -> None:
    command("put", "--scope", "s3://demo/all/", __file__, "s3://demo/all/a")
    with pytest.raises(s3fence.Error) as refused, s3fence.guard("s3://demo/all/b", file=True):
        pass
    assert 'scope="s3://demo/all/", file=False' in str(refused.value)
    with s3fence.guard(scope="s3://demo/all/", file=False) as owner:
        owner.client().put_object(Bucket="demo", Key="all/b", Body=b"b")
