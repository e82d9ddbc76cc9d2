"""What a handler's jobs remember of their calls, so that an exception which nobody reads still fails the event.

The child process follows the writes that reach it. Only the program knows of the others.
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
_NOUNS = {"put": "a put", "delete": "a delete", "update": "an update", "fresh": "a call of fresh"}


@dataclass
class _Failure:
    """A failed call. Its exception refers to it, but not the reverse, since an exception keeps the body in memory."""

    text: str
    index: int | None = None  # by which the child process knows the write, if it does
    mended_by: str | None = None  # a key whose next write makes up for the failure
    accepted: bool = False


class Ticket:
    """Lives as long as the program can still call one result of a lookup such as `job.put`."""

    called = False

    def __init__(self, method: str) -> None:
        self.method = method


class Writes:
    """The writes of one call of a handler.

    It has no lock, which an exception from a signal handler could leave locked.
    """

    def __init__(self) -> None:
        self.ended = False
        self._running: dict[object, str] = {}
        self._failures: list[_Failure] = []
        self._raised: list[tuple[BaseException, _Failure]] = []  # the program's own exceptions, which get no mark
        self._tickets: list[weakref.ref[Ticket]] = []
        self._process = os.getpid()
        self._used_by_fork = mmap.mmap(-1, 1)  # the only state that a forked process shares with the handler

    def expect(self, method: str) -> Ticket:
        ticket = Ticket(method)
        self._tickets.append(weakref.ref(ticket))
        return ticket

    def _queued(self) -> list[str]:
        return [ticket.method for ref in self._tickets if (ticket := ref()) and not ticket.called]

    @contextlib.contextmanager
    def follow(self, ticket: Ticket, key: object) -> Iterator[None]:
        """Follow one call. An exception that has not been noted means that the child process has not seen it."""
        name = key[:_LONGEST_KEY] if isinstance(key, str) else None  # a body in the key's place stays out of the log
        call = object()
        self._running[call] = ticket.method
        ticket.called = True
        if os.getpid() != self._process:
            self._used_by_fork[0] = 1
        try:
            yield
        except Exception as e:
            if not self._failures_of(e):
                self._note_unsent(e, ticket.method, name)
            raise
        else:
            for failure in self._failures:
                if name is not None and failure.mended_by == name:
                    failure.accepted = True
        finally:
            self._running.pop(call, None)

    def _note_unsent(self, error: Exception, method: str, key: str | None) -> None:
        text = f"{_NOUNS[method]} failed: {error}" if key is None else f"the {method} of {key!r} was not sent: {error}"
        self.note(error, text, mended_by=None if method == "update" else key)  # a later one may make another change
        if self.ended:  # it is too late to fail the event
            log.warning("%s", text)

    def note(self, error: Exception, text: str, *, index: int | None = None, mended_by: str | None = None) -> None:
        """Remember a failure, and mark its exception for `accept`."""
        vars(error)[_MARK] = failure = _Failure(text, index, mended_by)
        self._failures.append(failure)

    def note_raised(self, error: BaseException, key: str) -> None:
        """Remember that the function of an update has raised an exception."""
        failure = _Failure(
            f"the function that updates {key[:_LONGEST_KEY]!r} raised {type(error).__name__}: "
            "if the object should stay as it is, pass that exception to job.accept"
        )
        self._raised.append((error, failure))
        self._failures.append(failure)

    def _failures_of(self, error: BaseException) -> list[_Failure]:
        marked = [vars(error)[_MARK]] if _MARK in vars(error) else []
        return marked + [failure for raised, failure in self._raised if raised is error]

    def accept(self, error: BaseException | None) -> None:
        """Accept the failures behind an exception, its causes and the members of its groups."""
        pending, seen = [error], set()
        while pending:
            if (e := pending.pop()) is None or id(e) in seen:
                continue
            seen.add(id(e))
            for failure in self._failures_of(e):
                failure.accepted = True
            pending += [e.__cause__, *getattr(e, "exceptions", ())]

    def end(self) -> str | None:
        """Note that the handler has returned. Return why the event must fail, unless the child process knows that."""
        self.ended = True
        self._raised.clear()
        if self._used_by_fork[0]:
            return "a forked process cannot use the job, so its write is lost: return its result to the handler"
        if self._queued():
            gc.collect()  # garbage can't call it
            if queued := self._queued():
                return _unfinished(queued[0], "had not begun")
        if running := list(self._running.values()):
            return _unfinished(running[0], "was still running")
        for failure in self._failures:
            if failure.index is None and not failure.accepted:
                return f"the handler returned, but {failure.text}"
        return None

    def accepted(self) -> list[int]:
        return [failure.index for failure in self._failures if failure.index is not None and failure.accepted]


def _unfinished(method: str, state: str) -> str:
    return f"{_NOUNS[method]} {state} when the handler returned: wait for the job's writes in the handler"
