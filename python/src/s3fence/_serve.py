"""The process behind a block: s3fence serve --attached."""

import atexit
import collections
import contextvars
import json
import logging
import mmap
import os
import re
import subprocess
import sys
import threading
from collections.abc import Sequence
from typing import IO, Any, cast

from s3fence._arguments import deadline_flags, seconds_until, with_names, with_url
from s3fence._binary import find_binary
from s3fence._errors import Error, error_for

log = logging.getLogger("s3fence")

# The final error and its hints are raised, so they are not also logged as warnings.
_WARNING = re.compile(r"^time=\S+ level=(WARN|ERROR) |^s3fence: .*: waiting \d")

# A block stops waiting for the release this many seconds before its deadline, so that the handler can
# still report its result.
_RESPONSE_TIME = 0.25
_EXIT_TIME = 0.1  # the shortest wait, in which serve can exit if the release is already done

_SHOWN = 10  # how many objects written without s3fence a message lists

# serve ends when its standard input closes, so a forked child must not keep that open.
_inputs: set[IO[bytes]] = set()
_inputs_lock = threading.RLock()


def _after_fork_in_child() -> None:
    while _inputs:
        _inputs.pop().close()
    _inputs_lock.release()


if sys.platform != "win32":
    os.register_at_fork(
        before=_inputs_lock.acquire, after_in_parent=_inputs_lock.release, after_in_child=_after_fork_in_child
    )


# The blocks that this thread or task has entered. Some may have ended since.
_entered: contextvars.ContextVar[tuple["Serve", ...]] = contextvars.ContextVar("s3fence blocks", default=())


class Serve:
    """A running `s3fence serve` process. Only the process that started it can watch it or end it."""

    def __init__(self, args: Sequence[str]) -> None:
        self._args, self._parent = args, os.getpid()
        self._begun = self._closed = False
        self._released = mmap.mmap(-1, 1)  # is 1 once the block has ended as the owner; forked children share it
        self._log_tail: collections.deque[str] = collections.deque(maxlen=5)
        self._block = ""  # tells the serve of an inner block where to check that this one still owns its scope
        self._outer = tuple(serve for serve in _entered.get() if serve._surrounds())
        self._deadlines = deadline_flags(args)
        if self._deadlines:  # a nested block is cut off no later than its enclosing blocks
            args = [*(flag for serve in self._outer for flag in deadline_flags(serve._args)), *args]
        with _inputs_lock:
            binary = find_binary()  # a fork during a copy would keep the file open, and so not executable
            try:
                self._process = subprocess.Popen(
                    [binary, "serve", "--attached", "--json", "--listen=127.0.0.1:0", *args],
                    env={**os.environ, "S3FENCE_BLOCKS": "&".join(serve._block for serve in self._outer)},
                    stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE,
                    stderr=subprocess.PIPE,
                    # Ctrl-C is for the program, which may still write while it unwinds.
                    start_new_session=True,
                    creationflags=getattr(subprocess, "CREATE_NEW_PROCESS_GROUP", 0),
                )
            except OSError as e:
                raise Error(f"start {binary}: {e.strerror}") from e
            self._stdin = cast(IO[bytes], self._process.stdin)
            _inputs.add(self._stdin)
        self._stdout = cast(IO[bytes], self._process.stdout)
        self._last: dict[str, Any] = {}
        self._logger = threading.Thread(target=self._forward_log, name="s3fence log", daemon=True)
        self._logger.start()
        atexit.register(self.close)  # a container may end with the interpreter, before serve has released the scope

    def _surrounds(self) -> bool:
        """Report whether this process is still inside the block. A forked child stays inside if the scope was lost."""
        return not self._closed and not self._released[0]

    def _forward_log(self) -> None:
        with cast(IO[bytes], self._process.stderr) as stderr:
            for raw in stderr:
                line = raw.decode(errors="replace").rstrip()
                self._log_tail.append(line)
                log.log(logging.WARNING if _WARNING.search(line) else logging.INFO, "%s", line)

    def _read(self) -> bool:
        """Read serve's next line of JSON, if there is one."""
        line = self._stdout.readline()
        try:
            self._last = json.loads(line)
        except ValueError:
            return False
        return True

    def ready(self) -> dict[str, Any] | None:
        """Wait until serve owns the scope and return its "ready" message, or None if it has failed."""
        self._begun = self._read() and self._last["outcome"] == "ready"
        if not self._begun:
            return None
        self._block = self._last.get("block", "")  # an older command has none
        _entered.set((*self._outer, self))
        return self._last

    def check(self) -> None:
        """Raise an error if the gateway is no longer running."""
        if self._closed:
            raise Error("the block has ended, and its endpoint with it: use its clients only inside the block")
        if os.getpid() == self._parent and self._process.poll() is not None:
            raise self._died()

    def close(self) -> Error | None:
        """End serve, wait until it has released the scope, and return its error."""
        if self._closed or os.getpid() != self._parent:
            return None
        atexit.unregister(self.close)
        self._closed = True
        self._outer = ()  # otherwise a chain of overlapping blocks would keep all earlier ones in memory
        with _inputs_lock:
            _inputs.discard(self._stdin)
            self._stdin.close()
        with self._stdout:
            while self._last.get("outcome", "ready") == "ready" and self._read():
                pass
            self._await_release()
        if "error" in self._last and not (self._begun and self._last["reason"] == "interrupted"):
            # A hint that repeats this command line is of no use to the caller.
            hints = [line for line in self._log_tail if line.startswith("s3fence: hint: ") and "--attached" not in line]
            lines = [with_names(self._last["error"]), *(hint.removeprefix("s3fence: ") for hint in hints)]
            return self.error(self._last["reason"], "\n".join(lines))
        if self._last.get("outcome") != "done":
            return self._died()
        self._released[0] = 1
        return None

    def _await_release(self) -> None:
        """Wait for serve to exit. If it has reported its result, wait only as long as the deadline allows."""
        if not self._deadlines or self._last.get("outcome", "ready") == "ready":
            self._await_exit()
            return
        waiter = threading.Thread(target=self._await_exit, name="s3fence release", daemon=True)
        waiter.start()
        seconds = max(seconds_until(self._deadlines[0]) - _RESPONSE_TIME, _EXIT_TIME)
        waiter.join(min(seconds, threading.TIMEOUT_MAX / 2))
        if self._begun and waiter.is_alive():
            log.warning("the release has not finished, so the next owner may have to wait")

    def _await_exit(self) -> None:
        self._process.wait()
        self._logger.join(timeout=5)

    def report_bypass(self, *, may_fail: bool) -> Error | None:
        """Warn about writes that bypassed s3fence, or return them as an error if check_bypass and may_fail are set."""
        found = []
        if count := self._last.get("bypassed", 0):
            urls = self._last["bypassed_urls"][:_SHOWN]
            names = ", ".join(map(repr, urls)) + (f" and {count - len(urls)} more" if count > len(urls) else "")
            found.append(f"written without s3fence: {names}; only the clients of the block's owner are guarded")
        if why := self._last.get("bypass_check_incomplete"):
            found.append(f"the check for writes that bypassed s3fence is incomplete: {why}")
        if found and may_fail and "--check-bypass" in self._args:
            return Error("\n".join(found))
        for line in found:
            log.warning("%s", line)
        return None

    def error(self, reason: str, message: str) -> Error:
        """Return the exception for an error from serve, naming the scope as the caller did."""
        return error_for(reason, with_url(message, self._args))

    def _died(self) -> Error:
        code = self._process.returncode
        how = f"was killed by signal {-code}" if code < 0 else f"exited with {code}"
        message = (
            f"the endpoint (s3fence serve, pid {self._process.pid}) {how} before the block ended. "
            "Writes that succeeded are stored, one in progress may be, and no later one is: run the block again"
        )
        return Error("\n".join([message, *self._log_tail.copy()]), "endpoint-died")
