"""What a block writes with boto3, pandas and s3fs, and how it learns that it is late."""

import contextlib
import io
import os
import pickle
import socket
import sys
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from pathlib import Path

import pandas as pd
import pytest
import s3fs
from botocore.exceptions import ClientError
from conftest import Site, command

import s3fence


def test_two_nights(any_site: Site) -> None:
    site, environ = any_site, dict(os.environ)
    for night in (1, 2):
        frame = pd.DataFrame({"night": [night]})
        with site.guard(wait=-1, options=["--no-wait"]) as owner:
            assert (owner.scope, owner.number) == (site.scope, str(night))
            owner.client().put_object(**site.at("k"), Body=f"night {night}".encode())
            frame.to_parquet(site.url + "t.parquet", storage_options=owner.storage_options)
            assert pd.read_parquet(site.url + "t.parquet", storage_options=owner.storage_options).equals(frame)
            files = s3fs.S3FileSystem(**pickle.loads(pickle.dumps(owner.storage_options)))
            files.pipe(f"{site.url}part-{night}", b"rows")
            if night == 2:
                files.rm(site.url + "part-1")
            assert [Path(name).name for name in files.ls(site.url)] == ["k", f"part-{night}", "t.parquet"]
            assert dict(os.environ) == environ
        assert site.read("k") == f"night {night}"
    assert '"token":2,' in command("stat", "--json", site.url + "t.parquet")


def test_late_writes(any_site: Site) -> None:
    site = any_site
    with pytest.raises(s3fence.Stale, match="stale token 1") as left, site.guard(lease=False) as owner:
        client = owner.client()
        site.take_over()
        with pytest.raises(s3fence.Stale, match="stale token 1"):
            client.put_object(**site.at("k"), Body=b"late")
        with pytest.raises(s3fence.Stale):
            client.upload_fileobj(io.BytesIO(bytes(9 << 20)), **site.at("k"))  # in parts
        with pytest.raises(s3fence.Stale):
            client.delete_object(**site.at("k"))
        pd.DataFrame({"a": [1]}).to_csv(site.url + "k", storage_options=owner.storage_options)
    assert isinstance(left.value.__cause__, OSError)  # what s3fs made of it
    assert pickle.loads(pickle.dumps(left.value)).reason == "stale"
    assert "the newer owner" in str(left.value)
    assert owner._serve._process.returncode == 10
    assert site.read("k") == "newer"


@pytest.mark.parametrize("then_exit", [False, True])
def test_swallowed_refusal(site: Site, then_exit: bool) -> None:
    with pytest.raises(s3fence.Stale), site.guard(lease=False) as owner:
        site.take_over()
        with contextlib.suppress(OSError):
            s3fs.S3FileSystem(**owner.storage_options).pipe(site.url + "k", b"late")
        if then_exit:
            sys.exit(0)
    assert site.read("k") == "newer"


def test_other_errors_stay_as_they_are(site: Site) -> None:
    with site.guard() as owner:
        client = owner.client()
        client.put_object(**site.at("k"), Body=b"first")
        with pytest.raises(ClientError, match="PreconditionFailed"):
            client.put_object(**site.at("k"), Body=b"second", IfNoneMatch="*")
    with pytest.raises(ClientError, match="AccessDenied"), site.guard() as owner:
        owner.client().put_object(Bucket=site.bucket, Key="outside", Body=b"")
    with pytest.raises(KeyError), site.guard():
        raise KeyError
    assert site.is_free()


@pytest.mark.parametrize("then_exit", [False, True])
def test_refusal_in_a_thread_pool(site: Site, then_exit: bool) -> None:
    named = "refused writes .* 's3://bucket/outside'; the first error: .*outside"
    with pytest.raises(s3fence.Error, match=named) as left, site.guard() as owner:
        with ThreadPoolExecutor() as pool:
            pool.submit(owner.client().put_object, Bucket=site.bucket, Key="outside", Body=b"")
        if then_exit:
            sys.exit(0)
    assert not isinstance(left.value, s3fence.Stale)
    assert site.is_free()


def test_handled_refusals(site: Site) -> None:
    with site.guard(options=["--fail-on-refused=false"]) as owner, pytest.raises(ClientError, match="AccessDenied"):
        owner.client().put_object(Bucket=site.bucket, Key="outside", Body=b"")
    with Site().guard() as owner:  # a later write of the key makes up for a refusal
        at = {"Bucket": site.bucket, "Key": f"{owner.scope}/k"}
        with pytest.raises(ClientError, match="NotImplemented"):
            owner.client().put_object(**at, Body=b"", WriteOffsetBytes=0)
        owner.client().put_object(**at, Body=b"")


def test_blocks_side_by_side(any_site: Site) -> None:
    def job(site: Site) -> None:
        with site.guard() as owner:
            owner.client().put_object(**site.at("k"), Body=site.scope.encode())

    sites = [Site(), Site()]
    with any_site.guard() as outer, ThreadPoolExecutor() as pool:
        list(pool.map(job, sites))
        outer.client().put_object(**any_site.at("k"), Body=any_site.scope.encode())
    assert all(site.read("k") == site.scope for site in [any_site, *sites])


def test_lease_held(any_site: Site) -> None:
    with any_site.guard(), pytest.raises(s3fence.LeaseHeld, match=any_site.scope) as held, any_site.guard(wait=-1):
        pytest.fail("the second block has begun")
    assert held.value.reason == "lease-held"
    assert "--attached" not in str(held.value)


def test_joining(site: Site) -> None:
    with site.guard() as owner, site.guard(token=f" {owner.token}\r\n") as joined:
        assert joined.number == owner.number
        owner.client().put_object(**site.at("k"), Body=b"first")
        joined.client().put_object(**site.at("k"), Body=b"second")
    assert site.read("k") == "second"
    with pytest.raises(s3fence.Error, match="not other"), s3fence.guard("other", token=owner.token):
        pytest.fail("a token of another scope was accepted")
    site.take_over()
    with pytest.raises(s3fence.Stale), site.guard(token=owner.token):
        pytest.fail("a stale token was accepted")


def test_numbers() -> None:
    url = "s3://bucket/site/"
    command("init", "--scope", "site", "--numbered", "--exclusive", url)
    for number in (41, "100.9", "100.10"):
        with s3fence.guard("site", url, number=number) as owner:
            assert owner.number == str(number)
            owner.client().put_object(Bucket="bucket", Key="site/k", Body=owner.number.encode())
    refusals = {"41.2": "stale", "100.10": "replayed", "1.2.3": "malformed", "": "token", -1: "malformed", None: ""}
    for number, reason in refusals.items():
        with pytest.raises(s3fence.Error) as refused, s3fence.guard("site", url, number=number):
            pytest.fail(f"{number} was accepted")
        assert reason in refused.value.reason
        assert "number" in str(refused.value) or reason in ("stale", "replayed")
        assert isinstance(refused.value, s3fence.Stale) == (reason == "stale")
    assert command("cat", url + "k") == "100.10"


def test_settings_for_other_endpoints(site: Site, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    config = tmp_path / "config"
    config.write_text("[default]\nuse_fips_endpoint = true\ns3 =\n  addressing_style = virtual\n")
    monkeypatch.setenv("AWS_CONFIG_FILE", str(config))
    monkeypatch.setenv("AWS_SESSION_TOKEN", "of a role")
    with socket.socket() as proxy:
        proxy.bind(("127.0.0.1", 0))  # it refuses connections
        for name in ("HTTP_PROXY", "http_proxy", "AWS_ENDPOINT_URL_S3"):
            monkeypatch.setenv(name, f"http://127.0.0.1:{proxy.getsockname()[1]}")
        for name in ("NO_PROXY", "no_proxy", "S3FENCE_LOCAL"):
            monkeypatch.delenv(name, raising=False)
        with site.guard(local=tmp_path / "store") as owner:
            owner.client().put_object(**site.at("k"), Body=b"direct")
            assert s3fs.S3FileSystem(**owner.storage_options).cat(site.url + "k") == b"direct"


def test_arguments(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    monkeypatch.chdir(tmp_path)
    for wait in (timedelta(minutes=10), timedelta.max, float("inf")):
        with s3fence.guard("s3://bucket/s/", local="~/x", wait=wait) as owner:
            assert "--wait=600.000000s" in owner._serve._process.args or wait != timedelta(minutes=10)
    assert os.listdir(tmp_path) == ["home"]
    assert os.listdir(tmp_path / "home") == ["x"]


def test_input_in_another_bucket(site: Site, tmp_path: Path) -> None:
    (tmp_path / "f").write_text("rows")
    command("put", "--scope", "s3://input/day/", str(tmp_path / "f"), "s3://input/day/a.csv")
    with pytest.raises(s3fence.Error, match="refused .*input/day/b.csv"), site.guard() as owner:
        files = s3fs.S3FileSystem(**owner.storage_options)
        assert files.glob("input/day/*.csv") == ["input/day/a.csv"]
        assert files.cat("input/day/a.csv") == b"rows"
        with pytest.raises(PermissionError):
            files.pipe("input/day/b.csv", b"")


def test_credentials_stay_private(site: Site, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO", "s3fence")
    with site.guard(options=["-v"]) as owner:
        owner.client().put_object(**site.at("k"), Body=b"")
    shown = f"{owner} {vars(owner)} {owner.storage_options} {owner._serve._process.args} {caplog.text}"
    assert "PutObject" in shown
    assert owner.storage_options["secret"] not in shown


@pytest.mark.parametrize(
    ("scope", "urls", "options", "kind", "message"),
    [
        ("", [], {}, s3fence.Error, "scope is empty"),
        ("unknown", [], {}, s3fence.Error, "init --scope unknown --exclusive"),
        ("s", ["--help"], {}, s3fence.Error, "--help"),
        ("s", [], {"token": "nonsense"}, s3fence.Error, "malformed"),
        ("s", [], {"token": ""}, s3fence.Error, "token"),
        ("s", [], {"options": ["--nonsense"]}, s3fence.Error, "unknown flag"),
        ("s", [], {"options": "--no-wait"}, TypeError, "pass a list"),
        ("s", [], {"number": 41.10}, TypeError, "float"),
        ("s", [], {"number": True}, TypeError, "number must be"),
        (None, [], {}, TypeError, "scope must be"),
        ("s", [["s3://bucket"]], {}, TypeError, "a URL after scope must be a str, not list"),
        ("s", [], {"wait": "10m"}, TypeError, "wait must be .* timedelta, not str"),
        ("s", [], {"wait": None}, TypeError, "wait must be"),
        ("s", [], {"wait": float("nan")}, ValueError, "wait is not"),
        ("s", [], {"token": b"x1:"}, TypeError, "token must be a str, not bytes"),
        ("s", [], {"local": 5}, TypeError, "local must be a path"),
        ("s", [], {"local": ""}, s3fence.Error, "^local is empty"),
        ("s", [], {"label": "a\0"}, ValueError, "label has"),
        ("s", [], {"lease": "false"}, TypeError, "lease must be"),
        ("s", [], {"options": ["--ttl", 10]}, TypeError, "an entry of options must be"),
        ("s", [], {"options": None}, TypeError, "options must be"),
    ],
)
def test_bad_input(scope: str, urls: list[str], options: dict, kind: type[Exception], message: str) -> None:
    with pytest.raises(kind, match=message), s3fence.guard(scope, *urls, **options):
        pytest.fail("the block has begun")
