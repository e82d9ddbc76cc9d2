"""What a job remembers of its puts, so that an exception which nobody reads still fails the event.

The child process follows the puts that reach it. Only the program knows of the others.
"""

import contextlib
import gc
import mmap
import os
import weakref
from collections.abc import Iterator
from dataclasses import dataclass

from s3fence._serve import log

_MARK = "_s3fence_failure"
_LONGEST_KEY = 1024


@dataclass
class _Failure:
    """A failed put. Its exception refers to it, but not the reverse, since an exception keeps the body in memory."""

    key: str | None
    text: str
    index: int | None  # by which the child process knows the put, if it does
    accepted: bool = False


class Ticket:
    """Lives as long as the program can still call one result of `job.put`."""

    called = False


class Puts:
    """The puts of one job. It has no lock, which an exception from a signal handler could leave locked."""

    def __init__(self) -> None:
        self.ended = False
        self._running: set[object] = set()
        self._failures: list[_Failure] = []
        self._tickets: list[weakref.ref[Ticket]] = []
        self._process = os.getpid()
        self._used_by_fork = mmap.mmap(-1, 1)  # the only state that a forked process shares with the handler

    def expect(self) -> Ticket:
        ticket = Ticket()
        self._tickets.append(weakref.ref(ticket))
        return ticket

    def _has_queued(self) -> bool:
        return any((ticket := ref()) and not ticket.called for ref in self._tickets)

    @contextlib.contextmanager
    def follow(self, ticket: Ticket, key: object) -> Iterator[None]:
        """Follow one put. An exception that `note` has not marked means that the child process has not seen it."""
        name = key[:_LONGEST_KEY] if isinstance(key, str) else None  # a body in the key's place stays out of the log
        call = object()
        self._running.add(call)
        ticket.called = True
        if os.getpid() != self._process:
            self._used_by_fork[0] = 1
        try:
            yield
        except Exception as e:
            if _MARK not in vars(e):
                text = f"the put of {name!r} was not sent: {e}" if name is not None else f"a put was not sent: {e}"
                self.note(e, name, text)
                if self.ended:  # it is too late to fail the event
                    log.warning("%s", text)
            raise
        else:
            for failure in self._failures:
                if failure.index is None and failure.key == name:
                    failure.accepted = True
        finally:
            self._running.discard(call)

    def note(self, error: Exception, key: str | None, text: str, index: int | None = None) -> None:
        """Remember a failure, and mark its exception for `accept`."""
        vars(error)[_MARK] = failure = _Failure(key, text, index)
        self._failures.append(failure)

    def end(self) -> str | None:
        """Note that the handler has returned. Return why the event must fail, unless the child process knows that."""
        self.ended = True
        if self._used_by_fork[0]:
            return "a forked process cannot use the job, so its write is lost: return its result to the handler"
        if self._has_queued():
            gc.collect()  # garbage can't call it
            if self._has_queued():
                return "a put had not begun when the handler returned: wait for the job's writes in the handler"
        if self._running:
            return "a put was still running when the handler returned: wait for the job's writes in the handler"
        for failure in self._failures:
            if failure.index is None and not failure.accepted:
                return f"the handler returned, but {failure.text}"
        return None

    def accepted(self) -> list[int]:
        return [failure.index for failure in self._failures if failure.index is not None and failure.accepted]


def accept(error: BaseException | None) -> None:
    """Accept the failed puts behind an exception, its causes and the members of its groups."""
    pending, seen = [error], set()
    while pending:
        if (e := pending.pop()) is None or id(e) in seen:
            continue
        seen.add(id(e))
        if failure := vars(e).get(_MARK):
            failure.accepted = True
        pending += [e.__cause__, *getattr(e, "exceptions", ())]
