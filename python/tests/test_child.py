"""Whatever happens to a Worker's process, there is no hang, leaked process, partial object or false success."""

import contextlib
import gc
import os
import random
import signal
import subprocess
import sys
import threading
import time
import weakref
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import pytest
from conftest import command, until
from events import batch, read, uploads

import s3fence
from s3fence import _child

LARGE = b"x" * 300_000  # more than a pipe holds


@pytest.fixture(autouse=True)
def children(monkeypatch):
    """The processes that the test has started. All must be reaped once its workers are dropped."""
    started = []
    spawn = _child._spawn

    def record(*args):
        started.append(spawn(*args))
        return started[-1]

    def all_reaped():
        gc.collect()
        return all(process.returncode is not None for process in started)

    monkeypatch.setattr(_child, "_spawn", record)
    monkeypatch.setattr(_child.log, "disabled", True)  # pytest would keep the tracebacks, and so the workers
    earlier_failure = getattr(sys, "last_value", None)
    yield started
    if getattr(sys, "last_value", None) is earlier_failure:  # a failed test's traceback is kept too
        until(all_reaped)


def new_worker():
    return s3fence.Worker("s3://bucket", scope="convert")


def write(job, record):
    job.put(record["s3"]["object"]["key"], LARGE)


def stored():
    """Return the keys of the bucket, after checking that each object is complete."""
    lines = [line.split() for line in command("ls", "s3://bucket/").splitlines() if ".s3fence" not in line]
    assert all(str(len(LARGE)) in words for words in lines), lines
    return {words[-1].rpartition("/")[2] for words in lines}


def stop(process, how):
    os.kill(process.pid, how)
    if how == signal.SIGSTOP:
        os.waitpid(process.pid, os.WUNTRACED)
    else:
        process.wait()


def test_term_to_every_process(children):
    """As when systemd stops the unit: the program can still finish its jobs."""

    def terminated(job, _):
        children[0].terminate()
        for n in range(20):
            job.put(str(n), LARGE)

    new_worker().s3(terminated)(uploads("a"), None)
    assert len(stored()) == 20


def test_idle_child_is_reused_until_it_dies(children):
    handler = new_worker().s3(write)
    handler(uploads("a"), None)
    handler(uploads("b"), None)
    stop(children[0], signal.SIGKILL)
    handler(uploads("c"), None)
    assert len(children) == 2
    assert stored() == {"a", "b", "c"}


def test_killed_child_fails_even_a_handler_that_ignores_it(children):
    def careless(job, _):
        stop(children[-1], signal.SIGKILL)
        for key in "ab":
            with pytest.raises(s3fence.Error):
                job.put(key, LARGE)

    worker = new_worker()
    for handler, event in [(worker.s3(careless), uploads("a")), (worker.sqs(careless), batch("a", "b"))]:
        with pytest.raises(s3fence.Error, match="has died"):
            handler(event, None)
    worker.s3(write)(uploads("c"), None)
    assert stored() == {"c"}


def test_frozen_child_is_killed_at_the_deadline(children):
    worker = new_worker()
    worker.s3(write)(uploads("a"), None)
    stop(children[0], signal.SIGSTOP)
    with pytest.raises(s3fence.Error, match="ran out of time"):
        worker.s3(write)(uploads("b"), mock.Mock(get_remaining_time_in_millis=lambda: 300))

    @worker.s3
    def freezes_in_a_write(job, record):
        stop(children[1], signal.SIGSTOP)
        job._delivery.deadline = time.monotonic() + 0.2
        write(job, record)

    with pytest.raises(s3fence.Error, match="ran out of time"):
        freezes_in_a_write(uploads("c"), None)
    worker.s3(write)(uploads("d"), None)
    assert stored() == {"a", "d"}


def test_threads_share_a_worker_and_a_job(children):
    together = threading.Barrier(3)

    @new_worker().sqs
    def handler(job, message):
        together.wait()
        with ThreadPoolExecutor(4) as pool:
            assert set(pool.map(lambda n: job.put(message["body"] + n, LARGE), "1234")) == {"created"}

    with ThreadPoolExecutor(3) as pool:
        assert list(pool.map(lambda name: handler(batch(name), None), "abcdef")) == [{"batchItemFailures": []}] * 6
    assert len(children) == 3
    assert stored() == {name + n for name in "abcdef" for n in "1234"}


PROGRAM = """
import os, sys, s3fence

worker = s3fence.Worker("s3://bucket", scope="convert")

def deliver(name, handle):
    assert worker.sqs(handle)({"Records": [{"messageId": name}]}, None) == {"batchItemFailures": []}
"""

FORKS = """
def forks(job, _):
    deliver("leaves an idle child", lambda *_: None)
    if os.fork() == 0:
        try:
            job.put("parent", b"of the fork")
        except s3fence.Error as e:
            deliver("fork", lambda job, _: job.put("fork", str(e).encode()))
        sys.exit()
    assert os.wait()[1] == 0
    job.put("parent", b"of the parent")

try:
    deliver("parent", forks)
except s3fence.Error as e:
    assert "a forked process cannot use the job" in str(e)
else:
    sys.exit("the event has succeeded without the write of the fork")
"""


def test_fork():
    subprocess.check_call([sys.executable, "-c", PROGRAM + FORKS])
    assert read("parent") == "of the parent"
    assert "a forked process cannot use the job" in read("fork")


DIES_IN_A_WRITE = """
def send_half(request, stdin):
    stdin.write(request.head + request.body[:2])
    os.kill(os.getpid(), 9)

def dies(job, _):
    if os.fork() == 0:  # it outlives the program, and must not keep the child alive
        os.close(2)
        os.read(0, 1)
        os._exit(0)
    s3fence._child._send = send_half
    job.put("half", b"data")

deliver("a", dies)
"""


def test_child_ends_with_a_killed_program(program):
    new_worker().s3(write)(uploads("a"), None)
    process = program(PROGRAM + DIES_IN_A_WRITE)
    process.stderr.read()  # the child has this pipe too
    assert process.wait() == -signal.SIGKILL
    assert stored() == {"a"}


def test_snapshot_has_no_child(children, monkeypatch):
    hooks = []
    monkeypatch.setenv("AWS_LAMBDA_INITIALIZATION_TYPE", "snap-start")
    monkeypatch.setitem(sys.modules, "snapshot_restore_py", mock.Mock(register_before_snapshot=hooks.append))
    handler = new_worker().s3(write)
    handler({}, None)
    hooks.pop()()
    assert children[0].wait() == -signal.SIGKILL
    handler(uploads("a"), None)


@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")  # a signal may arrive in any __del__
@pytest.mark.parametrize(("seed", "kind"), [(1, TimeoutError), (2, KeyboardInterrupt)])
def test_storm_of_signal_exceptions(seed, kind):
    draw = random.Random(seed)
    handler = new_worker().s3(write)
    pending = []
    acknowledged = set()

    def interrupt(*_):
        if pending:
            raise pending.pop()

    def deliver(key):
        try:
            pending[:] = [kind] * draw.randint(1, 2)  # the second can interrupt the clean-up after the first
            signal.setitimer(signal.ITIMER_REAL, 10 ** draw.uniform(-5, -1), 10 ** draw.uniform(-4, -3))
            handler(uploads(key), None)
            acknowledged.add(key)
        finally:
            pending.clear()

    previous = signal.signal(signal.SIGALRM, interrupt)
    try:
        for n in range(60):
            if draw.random() < 0.5:  # the signal then finds a warm child
                handler(uploads(f"calm{n}"), None)
                acknowledged.add(f"calm{n}")
            try:
                deliver(f"stormy{n}")
            except kind:
                pending.clear()
            signal.setitimer(signal.ITIMER_REAL, 0)
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, previous)
    assert acknowledged <= stored()


def test_failed_handler_frees_its_data_without_the_collector():
    references = []

    def fails(job, _):
        data = memoryview(LARGE)
        references.append(weakref.ref(data))
        raise ValueError

    worker = new_worker()
    gc.disable()
    try:
        with contextlib.suppress(s3fence.Error):
            worker.sqs(fails)(batch("a"), None)
        with contextlib.suppress(ValueError):
            worker.s3(fails)(uploads("a", "b"), None)
        assert [reference() is None for reference in references] == [True] * 3
    finally:
        gc.enable()
