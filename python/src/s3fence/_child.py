"""The process behind a Worker: s3fence python-worker. The Go package binding describes its protocol.

A signal handler can raise an exception between any two steps of the program. Locks that are managed in Python, as in
threading.Thread, Timer and Popen, can then stay locked. So bare threads own the process and its pipes, and the
program only uses SimpleQueues, whose operations are atomic.
"""

import _thread
import contextlib
import io
import itertools
import json
import logging
import os
import queue
import subprocess
import time
import weakref
from datetime import UTC, datetime
from typing import IO, Any, NamedTuple, cast

from s3fence._binary import check_version, find_binary
from s3fence._errors import Error, LeaseHeld, error_for
from s3fence._serve import _inputs, _inputs_lock, _read, child_environment, log

Reply = dict[str, Any]

DIED = "worker-died"
_SIGKILL = 9  # Windows lacks the name, and terminates the process
_LEVELS = {"INFO": logging.INFO, "WARN": logging.WARNING, "ERROR": logging.ERROR}


class _Request(NamedTuple):
    id: int
    head: bytes
    body: bytes | memoryview
    replies: queue.SimpleQueue[Reply]  # gets any log records, and then the reply
    sent: queue.SimpleQueue[None]  # gets an entry once the body is no longer in use


class Child:
    """The program's handle on a process, which ends when it is killed or the handle is dropped."""

    def __init__(self, args: list[str]) -> None:
        self._parent = os.getpid()
        self._ids = itertools.count()
        env = child_environment()
        self._settings = _settings(env)
        self._process = _Process(args, env, self)
        _thread.start_new_thread(self._process.run, ())

    def is_ours(self) -> bool:
        """Report whether the caller is the process's parent, and not a fork of it."""
        return self._parent == os.getpid()

    def is_reusable(self) -> bool:
        """Report whether the process may be alive, belongs to this one, and has its credentials and settings."""
        return not self._process.has_ended() and self.is_ours() and self._settings == _settings(child_environment())

    def ask(self, request: dict[str, Any], deadline: float, body: bytes | memoryview = b"") -> Reply:
        """Send a request, and return its reply. An exception or the deadline kills the process, and its writes."""
        request = {**request, "id": next(self._ids), "size": len(body)}
        head = json.dumps(request, ensure_ascii=False, allow_nan=False).encode() + b"\n"
        if not self.is_ours():
            raise Error("a forked process cannot use the job: return its result to the handler", "usage")
        replies: queue.SimpleQueue[Reply] = queue.SimpleQueue()
        sent: queue.SimpleQueue[None] = queue.SimpleQueue()
        try:
            self._process.submit(_Request(request["id"], head, body, replies, sent))
            while "log" in (reply := replies.get(timeout=max(deadline - time.monotonic(), 0))):
                log.log(_LEVELS[reply["level"]], "%s", reply["log"])
            if "id" in reply:  # it can overtake the sending thread, which may still have a view of the body
                sent.get()
        except queue.Empty:
            self.kill()
            return {
                "reason": "out-of-time",
                "error": "the job ran out of time, and a write in progress may still be applied: "
                "retry it, and if this recurs, raise the function's timeout, or that of the job",
            }
        except BaseException:
            self.kill()
            raise
        return reply

    def kill(self) -> None:
        """Kill the process. That is safe at any time, since a worker has nothing to release."""
        if self.is_ours():
            self._process.kill()


def checked(reply: Reply) -> Reply:
    """Raise the error in a reply, if it has one."""
    if "error" in reply:
        raise _error_in(reply)
    return reply


def _error_in(reply: Reply) -> Error:
    error = error_for(reply["reason"], reply["error"])
    if isinstance(error, LeaseHeld):  # workers hold no lease
        error = Error(reply["error"], reply["reason"])
    if "possible_from" in reply:
        error.possible_from = datetime.fromtimestamp(reply["possible_from"], UTC)
    return error


def _settings(env: dict[str, str]) -> dict[str, str]:
    settings = {name: value for name, value in env.items() if name.startswith(("AWS_", "S3FENCE_"))}
    if store := settings.get("S3FENCE_LOCAL"):
        settings["S3FENCE_LOCAL"] = os.path.abspath(store)  # a test may have changed the working directory
    return settings


class _Process:
    """The process, the thread that sends its requests, and the one that reads its replies.

    Other threads call only `submit`, `kill` and `has_ended`.
    """

    def __init__(self, args: list[str], env: dict[str, str], handle: Child) -> None:
        self._args = args
        self._env = env
        self._requests: queue.SimpleQueue[object] = queue.SimpleQueue()  # anything but a request ends the process
        self._handle = weakref.ref(handle, self._requests.put)  # unlike __del__, this cannot be interrupted
        self._pid = 0  # unless the process can be signalled
        self._killed = False
        self._waiting: dict[int, queue.SimpleQueue[Reply]] = {}  # by the ids of the requests that were sent
        self._failure: Reply | None = None  # the reply to every request, once the process has ended

    def submit(self, request: _Request) -> None:
        self._requests.put(request)
        if self._failure:  # the thread may have ended
            request.replies.put(self._failure)

    def kill(self) -> None:
        self._killed = True
        if pid := self._pid:
            with contextlib.suppress(ProcessLookupError, PermissionError):  # it has exited
                os.kill(pid, _SIGKILL)
        self._requests.put(None)

    def has_ended(self) -> bool:
        return self._killed or self._failure is not None

    def run(self) -> None:
        try:
            failure = self._supervise()
        except Exception as e:  # noqa: BLE001 (the program raises it)
            failure = {"reason": e.reason if isinstance(e, Error) else "failed", "error": str(e)}
        self._failure = failure
        for replies in self._waiting.values():
            replies.put(failure)
        while not self._requests.empty():
            if isinstance(request := self._requests.get(), _Request):
                request.replies.put(failure)

    def _supervise(self) -> Reply:
        """Start the process, serve requests until it ends, reap it, and return why it has ended."""
        with _inputs_lock:
            binary = find_binary()
            process = _spawn(binary, self._args, self._env)
            stdin = cast(IO[bytes], process.stdin)
            _inputs.add(stdin)
        self._pid = process.pid
        stdout = io.BufferedReader(cast(io.RawIOBase, process.stdout))
        reading = _thread.allocate_lock()
        try:
            if not self._killed:
                _check_greeting(binary, _read(stdout))
                _thread.start_new_thread(self._pass_replies, (stdout, reading))
                self._send_requests(stdin)
        finally:
            self._pid = 0
            process.kill()
            code = process.wait()
            reading.acquire()
            stdout.close()
            with _inputs_lock:
                _inputs.discard(stdin)
                stdin.close()
        how = "was stopped by an exception or the deadline" if self._killed else f"has died with status {code}"
        return {
            "reason": DIED,
            "error": f"the s3fence process {how}, and a write in progress may still be applied: retry the job",
        }

    def _send_requests(self, stdin: IO[bytes]) -> None:
        while isinstance(request := self._requests.get(), _Request):
            self._waiting[request.id] = request.replies
            if not _send(request, stdin):
                return
            request = None  # frees the body

    def _pass_replies(self, stdout: IO[bytes], reading: _thread.LockType) -> None:
        """Give each reply to its request, and a log record to any request that waits, until the process ends."""
        if not reading.acquire(blocking=False):  # it has already ended
            return
        held: list[Reply] = []
        try:
            while reply := _receive(stdout):
                held.append(reply)
                if "id" in reply:
                    replies: queue.SimpleQueue[Reply] | None = self._waiting.pop(reply["id"])
                else:
                    replies = next(iter(self._waiting.copy().values()), None)
                while replies and held:
                    replies.put(held.pop(0))
        finally:
            self._requests.put(None)
            reading.release()


def _spawn(binary: str, args: list[str], env: dict[str, str]) -> subprocess.Popen[bytes]:
    try:
        return subprocess.Popen(
            [binary, "python-worker", "--json", *args],
            env=env,
            bufsize=0,  # a forked process would flush its copy of a buffer
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            start_new_session=True,  # Ctrl-C is for the program
            creationflags=getattr(subprocess, "CREATE_NEW_PROCESS_GROUP", 0),
        )
    except OSError as e:
        raise Error(f"start {binary}: {e.strerror}; install the wheel for this platform") from e


def _check_greeting(binary: str, greeting: object) -> None:
    if not isinstance(greeting, dict) or greeting.get("op") != "python-worker":
        raise Error(
            f"{binary} did not start as a worker, so it has crashed or belongs to another version of s3fence: "
            "install the wheel again, including its bin directory"
        )
    if "version" in greeting:  # it is missing only if a setting is invalid
        check_version(binary, greeting["version"])
    if "error" in greeting:
        raise Error(greeting["error"], greeting["reason"])


def _send(request: _Request, stdin: IO[bytes]) -> bool:
    """Send a request. Return False if the process has ended instead."""
    try:
        _write(stdin, request.head)
        _write(stdin, request.body)
    except OSError:
        return False
    finally:
        request.sent.put(None)
    return True


def _receive(stdout: IO[bytes]) -> Reply:
    """Return the next reply or log record, or an empty dict if the process has ended."""
    reply = _read(stdout)
    if "size" in reply:
        reply["body"] = stdout.read(reply["size"])
        if len(reply["body"]) < reply["size"]:
            return {}
    return reply


def _write(stdin: IO[bytes], data: bytes | memoryview) -> None:
    """Write all of data, and keep no view of it, which would prevent the program from resizing its buffer."""
    unsent = memoryview(data)
    while unsent:
        unsent = unsent[stdin.write(unsent) :]
