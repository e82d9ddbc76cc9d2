"""The job through which a Worker's handler writes."""

import contextlib
import functools
import os
import threading
import types
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, NoReturn, cast

from s3fence._child import Child, Reply, checked
from s3fence._context import millis_until
from s3fence._errors import Error
from s3fence._writes import Ticket, Writes

_CHEAP_COPY = 1 << 20  # bytes
_FOLLOWED = ("put", "delete", "update", "fresh")

_Bytes = bytes | bytearray | memoryview


@dataclass
class Delivery:
    """One call of a handler. Its job shares it with the jobs that `fresh` returns."""

    child: Child | None  # None once the handler has returned
    context: object
    deadline: float
    share_ends: float
    budgeted: bool = False  # whether the handler has asked how much time it has
    writes: Writes = field(default_factory=Writes)

    def ask(self, request: dict[str, Any], body: _Bytes = b"") -> Reply:
        if (child := self.child) is None:
            raise Error("the job ended when its handler returned: wait for its writes in the handler", "usage")
        with _byte_view(body) as view:
            return child.ask(request, self.deadline, view)

    def end(self) -> str | None:
        """Note that the handler has returned, and return what `Writes.end` does."""
        self.child = None
        return self.writes.end()


class Job:
    """Writes the outputs of one event until its handler returns, or those of one `Worker.job` block.

    Threads may share it, and their writes run concurrently. Processes may not share it.

    Any exception from `put`, `delete`, `update` or `fresh` fails the event, even if you catch it, unless you pass it to
    `accept`. After a failed put or delete, you can also write the key again. Wait for every write before the handler
    returns.

    `context` is Lambda's context, or None.
    """

    __module__ = "s3fence"

    # The class has this attribute so that a mock of it has it too.
    context: Any = None

    def __init__(self, delivery: Delivery, job_id: str) -> None:
        self.context = delivery.context
        self._id = job_id
        self._delivery = delivery
        self._replaced = False  # by `fresh`

    if not TYPE_CHECKING:  # a type checker would accept any attribute

        def __getattribute__(self, name: str) -> object:
            """Begin a write when its method is looked up, because a thread pool calls it only later.

            A descriptor could do that too, but mock.create_autospec would then expect an argument for `self`.
            """
            found = super().__getattribute__(name)
            if name not in _FOLLOWED or not isinstance(found, types.MethodType):
                return found
            if "_delivery" not in vars(self):  # a test's own subclass
                return found
            followed = functools.partial(_follow, self, self._delivery.writes.expect(name), found)
            return functools.update_wrapper(followed, found)

    def get_remaining_time_in_millis(self) -> int:
        """Return what remains of the job's share of the invocation's time. Plan to finish its writes by then."""
        self._delivery.budgeted = True
        return millis_until(self._delivery.share_ends)

    def put(
        self,
        key: str,
        body: bytes | bytearray | memoryview | os.PathLike[str],
        *,
        content_type: str | None = None,
        content_encoding: str | None = None,
        content_disposition: str | None = None,
        cache_control: str | None = None,
        metadata: Mapping[str, str] | None = None,
        tags: Mapping[str, str] | None = None,
        acl: str | None = None,
        storage_class: str | None = None,
    ) -> str:
        """Write bytes or a file to `key`, with the job's token. A job can put or delete each key once.

        `key` is the whole key, including the prefix of the worker's URL. Return "created" or "replaced" if the object
        was written, "already-applied" or "kept" if another delivery of the event wrote it first, and "superseded" if a
        newer event did. Raise `s3fence.Error` if the write fails.

        `tags` needs the permission s3:PutObjectTagging, and `acl`, a canned ACL, needs s3:PutObjectAcl. Close a file
        before you pass its path, or the data that is still in its buffer will be missing. A memoryview is not copied,
        so its content must not change until `put` returns.
        """
        arguments = _arguments(
            key,
            metadata,
            tags,
            content_type=content_type,
            content_encoding=content_encoding,
            content_disposition=content_disposition,
            cache_control=cache_control,
            acl=acl,
            storage_class=storage_class,
        )
        if isinstance(body, os.PathLike):
            arguments["path"] = os.path.realpath(body)  # the child has its own working directory
            body = b""
        if not isinstance(body, _Bytes):
            raise TypeError(
                "the body must be bytes or a path: use text.encode() or buffer.getvalue(). "
                "For a file object, close the file first, so that all of it is written, and then pass Path(file.name). "
                "A NamedTemporaryFile needs delete=False for that"
            )
        return self._outcome("put", key, self._ask("put", arguments, body))

    def delete(self, key: str) -> str:
        """Delete the object at `key`, with the job's token. An older event can't create the key afterwards.

        Return "deleted", even if there was no object. If another delivery of the event or a newer event has written
        the key, return what `put` does.
        """
        return self._outcome("delete", key, self._ask("delete", _arguments(key)))

    def update(
        self,
        key: str,
        change: Callable[[bytes | None], bytes | bytearray | memoryview],
        *,
        content_type: str | None = None,
        content_encoding: str | None = None,
        content_disposition: str | None = None,
        cache_control: str | None = None,
        metadata: Mapping[str, str] | None = None,
        tags: Mapping[str, str] | None = None,
        acl: str | None = None,
        storage_class: str | None = None,
    ) -> str:
        """Read the object at `key`, and replace it with `change(old)`. `old` is None if the object is missing.

        If another writer changes the object in between, `update` reads it and calls `change` again. Each attempt takes
        a new token, so the result is never "superseded". Don't also write the key with an event's own token.

        `change` must be idempotent and commutative, because it can be applied twice, and after a newer change. Adding
        to a set is safe, but incrementing a total is not. If it raises an exception, nothing is written, and `update`
        raises that exception. The object can have up to 64 MiB.

        The options are those of `put`. Pass them in every call, because the object's old headers are not kept.
        """
        arguments = _arguments(
            key,
            metadata,
            tags,
            content_type=content_type,
            content_encoding=content_encoding,
            content_disposition=content_disposition,
            cache_control=cache_control,
            acl=acl,
            storage_class=storage_class,
        )
        if not callable(change):
            raise TypeError(
                "update takes a function that turns the old content into the new one: to write bytes, use put"
            )
        reply = self._ask("update", arguments)
        while attempt := reply.get("attempt"):
            try:
                body = change(reply.pop("body", None))
            except BaseException as e:
                self._delivery.writes.note_raised(e, key)
                self._abandon(attempt)
                raise
            if not isinstance(body, _Bytes):
                self._abandon(attempt)
                raise TypeError(
                    f"the function of an update must return the new content as bytes, not {type(body).__name__}"
                )
            reply = self._delivery.ask({"op": "change", "job": attempt}, body)
        return self._outcome("update", key, reply)

    def fresh(self) -> Job:
        """End this job, and return one with a new token: `job = job.fresh()`.

        Call it just before you read a database or an API. The handler that began to read last then wins, and a retry
        replaces what a failed delivery wrote. Never use it to write the content of the event itself, because a delayed
        event would replace newer output. Don't also write its keys with an event's own token.
        """
        job = Job(self._delivery, checked(self._ask("fresh"))["job"])
        self._replaced = True
        return job

    def accept(self, error: BaseException | None) -> None:
        """Let the event succeed although the call that raised `error` has failed.

        That output is then missing or out of date, and the event is not redelivered. Any other exception, and None,
        is ignored.
        """
        self._delivery.writes.accept(error)

    def __copy__(self) -> Job:
        return self  # the default would call __reduce__

    def __reduce__(self) -> NoReturn:
        """Fail the event too, because a process pool hides this exception as it does one from `put`."""
        error = TypeError("another process cannot use the job: return its result to the handler, and put it there")
        self._delivery.writes.note(error, str(error))
        raise error

    def _ask(self, method: str, arguments: dict[str, Any] | None = None, body: _Bytes = b"") -> Reply:
        if self._replaced:
            raise Error("the job ended when fresh was called: use the new one, as in job = job.fresh()", "usage")
        return self._delivery.ask({"op": method, "job": self._id, "arguments": arguments}, body)

    def _abandon(self, attempt: str) -> None:
        """End an update whose function has given no content."""
        with contextlib.suppress(Error):  # it has ended with its handler
            self._delivery.ask({"op": "abandon", "job": attempt})

    def _outcome(self, method: str, key: str, reply: Reply) -> str:
        try:
            return cast(str, checked(reply)["outcome"])
        except Error as e:
            if not reply.get("unsent"):
                text = f"the {method} of {key!r} failed: {e}"
                self._delivery.writes.note(e, text, index=reply.get("write"))
            raise


def _follow(job: Job, ticket: Ticket, method: Callable[..., object], /, *args: object, **kwargs: object) -> object:
    """Follow a call of a job's method, even one that does not fit its signature."""
    with job._delivery.writes.follow(ticket, args[0] if args else kwargs.get("key")):
        return method(*args, **kwargs)


def _arguments(
    key: object, metadata: Mapping[str, str] | None = None, tags: Mapping[str, str] | None = None, **others: object
) -> dict[str, Any]:
    """Return the arguments of a write as the child process takes them. That process checks the other types."""
    if not isinstance(key, str):
        raise TypeError(f"the key must be a str, not {type(key).__name__}")
    if not isinstance(tags, Mapping | None):  # dict() would turn boto3's TagSet into {"Key": "Value"}
        raise TypeError('tags must be a dict, such as {"team": "sales"}')
    return {"key": key, "metadata": dict(metadata or {}), "tags": dict(tags or {}), **others}


def _byte_view(body: _Bytes) -> memoryview:
    """Return a flat view of the body's bytes. Copy them only if they are not contiguous, or may be resized."""
    # A view would prevent another thread from resizing a bytearray, but a large copy may not fit in memory.
    if isinstance(body, bytearray) and (len(body) <= _CHEAP_COPY or threading.active_count() > 1):
        body = bytes(body)
    with memoryview(body) as view:
        return view.cast("B") if view.c_contiguous and view.nbytes else memoryview(view.tobytes())
