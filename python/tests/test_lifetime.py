"""The endpoint lives exactly as long as its block, whatever happens to either process."""

import os
import signal
import subprocess
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import s3fs
from botocore.config import Config
from botocore.exceptions import BotoCoreError
from conftest import Site, command, until

import s3fence

Program = Callable[..., subprocess.Popen[str]]


@pytest.mark.parametrize("then", ["nothing", "client", "another library"])
def test_endpoint_dies(site: Site, then: str) -> None:
    with pytest.raises(s3fence.Error, match="killed by signal 9 .* run the block again") as died, site.guard() as owner:
        client = owner.client()
        client.put_object(**site.at("k"), Body=b"stored")
        owner._serve._process.kill()
        if then == "client":
            client.put_object(**site.at("k"), Body=b"lost")
        elif then == "another library":
            raise ConnectionRefusedError
    assert died.value.reason == "endpoint-died"
    assert site.read("k") == "stored"


def test_client_after_the_block(site: Site) -> None:
    with site.guard() as owner:
        client = owner.client()
    with pytest.raises(s3fence.Error, match="the block has ended"):
        client.put_object(**site.at("k"), Body=b"")


def test_lease_lost(site: Site) -> None:
    with pytest.raises(s3fence.Stale) as left, site.guard(options=["--ttl=20s"]) as owner:
        owner._serve._process.send_signal(signal.SIGSTOP)
        try:
            with site.guard(wait=120) as newer:
                newer.client().put_object(**site.at("k"), Body=b"newer")
        finally:
            owner._serve._process.send_signal(signal.SIGCONT)
        with pytest.raises(s3fence.Stale):
            owner.client().put_object(**site.at("k"), Body=b"late")
        assert owner.client().get_object(**site.at("k"))["Body"].read() == b"newer"
    assert left.value.__cause__ is None
    assert site.read("k") == "newer"


def test_unread_download(site: Site, tmp_path: Path) -> None:
    (tmp_path / "large").write_bytes(bytes(32 << 20))
    command("put", "--scope", site.scope, str(tmp_path / "large"), site.url + "large")
    with site.guard(options=["--grace=1h"]) as owner:
        body = owner.client().get_object(**site.at("large"))["Body"]
    with pytest.raises(BotoCoreError):
        body.read()


def test_long_log(site: Site, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO", "s3fence")
    with site.guard(options=["-v", "--fail-on-refused=false"]) as owner:
        client = owner.client(Config(read_timeout=120))
        for _ in range(120):
            with pytest.raises(client.exceptions.ClientError):
                client.put_object(Bucket=site.bucket, Key="x" * 1000, Body=b"")
    assert sum(len(r.message) for r in caplog.records) > 2 * 65536  # pipes hold that
    assert any(r.levelname == "WARNING" for r in caplog.records)


ENTER = """
import os, sys, s3fence
block = s3fence.guard(sys.argv[1])
owner = block.__enter__()
"""


def test_interpreter_exits(site: Site, program: Program) -> None:
    p = program(ENTER + "assert 'boto3' not in sys.modules", site.scope)
    assert (p.communicate(), p.returncode) == (("", ""), 0)
    assert site.is_free()


LATE = """
import contextlib, subprocess
from s3fence._serve import find_binary
subprocess.check_call([find_binary(), "run", "-q", "--scope", sys.argv[1], "--take-over", "true"])
with contextlib.suppress(s3fence.Stale):
    owner.client().put_object(Bucket="bucket", Key=sys.argv[1] + "/k", Body=b"late")
"""


def test_exit_handler_gets_stale(site: Site, program: Program) -> None:
    source = """
import atexit
@atexit.register
def leave():
    try:
        block.__exit__(None, None, None)
    except s3fence.Stale:
        print("stale")
"""
    assert program(source + ENTER + LATE, site.scope).communicate()[0] == "stale\n"


def test_open_block_logs_its_error_at_exit(site: Site, program: Program) -> None:
    assert "still open at exit has failed" in program(ENTER + LATE, site.scope).communicate()[1]


def test_killed_with_a_forked_child(site: Site, program: Program) -> None:
    source = """
owner.client().put_object(Bucket="bucket", Key=sys.argv[1] + "/k", Body=b"")
if os.fork():
    os.kill(os.getpid(), 9)
print(input())
"""
    p = program(ENTER + source, site.scope)
    assert p.wait() == -signal.SIGKILL
    until(lambda: "is free" in command("lease", "show", "--scope", site.scope))
    assert site.is_free()
    assert p.communicate("the child has lived all along\n")[0] == "the child has lived all along\n"


def test_forked_child_writes_and_leaves(site: Site, program: Program) -> None:
    source = """
import os, sys, s3fence
with s3fence.guard(sys.argv[1]) as owner:
    if child := os.fork():
        assert os.waitpid(child, 0)[1] == 0
    owner.client().put_object(Bucket="bucket", Key=f"{sys.argv[1]}/{'parent' if child else 'child'}", Body=b"written")
"""
    p = program(source, site.scope)
    assert p.wait() == 0, p.communicate()
    assert site.read("child") == site.read("parent") == "written"


def test_pool_outlives_its_block(tmp_path: Path, program: Program) -> None:
    source = """
import concurrent.futures, multiprocessing, s3fence, sys
def step():
    with s3fence.guard("s3://demo/steps/", local=sys.argv[1]):
        pass
with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as pool:
    for day in range(2):
        with s3fence.guard("s3://demo/index/", local=sys.argv[1]):
            pool.submit(step).result()
"""
    p = program(source, str(tmp_path / "pool"))
    assert p.wait() == 0, p.communicate()


def test_forked_child_of_a_replaced_block(tmp_path: Path, program: Program) -> None:
    source = """
import concurrent.futures, contextlib, multiprocessing, os, s3fence, subprocess, sys
from s3fence._serve import find_binary
def step():
    with s3fence.guard("s3://demo/steps/", local=sys.argv[1]):
        pass
with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as pool:
    with contextlib.suppress(s3fence.Stale), s3fence.guard("s3://demo/index/", local=sys.argv[1]) as owner:
        pool.submit(os.getpid).result()
        subprocess.check_call([find_binary(), "run", "--local", sys.argv[1], "s3://demo/index/", "--take-over", "true"])
        owner.client().put_object(Bucket="demo", Key="index/late", Body=b"")
    assert isinstance(pool.submit(step).exception(), s3fence.Stale)
"""
    p = program(source, str(tmp_path / "pool"))
    assert p.wait() == 0, p.communicate()


def test_ctrl_c(site: Site, program: Program) -> None:
    source = """
import signal, sys, s3fence
signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell's background job ignores it
with s3fence.guard(sys.argv[1]) as owner:
    try:
        print("begun")
        input()
    finally:
        owner.client().put_object(Bucket="bucket", Key=sys.argv[1] + "/k", Body=b"unwound")
"""
    p = program(source, site.scope)
    assert p.stdout and p.stdout.readline() == "begun\n"
    os.killpg(p.pid, signal.SIGINT)
    assert p.wait() == -signal.SIGINT
    assert site.read("k") == "unwound"
    assert site.is_free()


def test_ctrl_c_while_waiting(site: Site, program: Program) -> None:
    source = """
import signal, sys, s3fence
signal.signal(signal.SIGINT, signal.default_int_handler)
with s3fence.guard(sys.argv[1], lease=False):
    print("begun")
"""
    with pytest.raises(s3fence.Error, match="killed"), site.guard(lease=False) as owner:
        owner.client().put_object(**site.at("k"), Body=b"")
        owner._serve._process.kill()  # so the next owner must wait
    p = program(source, site.scope)
    assert p.stderr and "waiting" in p.stderr.readline()
    os.killpg(p.pid, signal.SIGINT)
    assert (p.communicate()[0], p.returncode) == ("", -signal.SIGINT)


def test_term_to_every_process(site: Site) -> None:
    """As when systemd stops the unit: the program can still save its work."""
    with site.guard(options=["--grace=10m"]) as owner:
        owner._serve._process.terminate()
        files = s3fs.S3FileSystem(**owner.storage_options)
        for step in range(20):
            files.pipe(site.url + "k", str(step).encode())
    assert site.read("k") == "19"
    assert site.is_free()


@pytest.mark.parametrize("then_write", [False, True])
def test_term_ends_the_endpoint(site: Site, then_write: bool) -> None:
    with pytest.raises(s3fence.Error, match="signal") as died, site.guard(options=["--grace=10ms"]) as owner:
        owner._serve._process.terminate()
        owner._serve._process.wait(120)
        if then_write:
            owner.client().put_object(**site.at("k"), Body=b"")
    assert died.value.reason == "endpoint-died"
    assert "grace period of 10ms has expired; to allow more time, raise --grace" in str(died.value)
    assert site.is_free()


def test_busy_block_gives_way(any_site: Site) -> None:
    """The next owner waits neither for the end of a deposed block, nor for its requests to expire."""
    site = any_site
    with pytest.raises(s3fence.Stale), site.guard(lease=False) as owner, ThreadPoolExecutor() as pool:
        client = owner.client()
        client.put_object(**site.at("k"), Body=b"older")
        busy = pool.submit(lambda: [client.put_object(**site.at(f"part-{n}"), Body=b"") for n in range(20_000)])
        with site.guard(lease=False, options=["--timeout=1m"]) as newer:
            newer.client().put_object(**site.at("k"), Body=b"newer")
        assert isinstance(busy.exception(), s3fence.Stale)
    assert site.read("k") == "newer"
