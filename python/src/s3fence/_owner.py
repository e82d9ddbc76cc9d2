from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from types import TracebackType
from typing import TYPE_CHECKING, Any, Protocol, cast

from s3fence._arguments import DEFAULT_WAIT, flags_for
from s3fence._errors import Error, Stale
from s3fence._serve import Serve, is_success

if TYPE_CHECKING:
    from botocore.config import Config
    from types_boto3_s3 import S3Client

_REGION = "us-east-1"  # a client needs a region to sign, and the gateway accepts any


class _Secrets(dict[str, Any]):
    """A dict that keeps its values out of logs and tracebacks."""

    def __repr__(self) -> str:
        return "{" + ", ".join(f"{name!r}: ..." for name in self) + "}"


class Owner:
    """The owner of a scope, for the duration of a `guard` block. It provides clients whose writes are guarded."""

    scope: str
    number: str
    """The token's number as messages show it: "48", or "41.2" in a numbered scope."""
    token: str
    """The fencing token. Other processes can write as this owner by passing it to `guard(scope, token=...)`."""
    endpoint_url: str

    def __init__(self, serve: Serve, ready: dict[str, Any]) -> None:
        self.scope, self.token, self.endpoint_url = ready["scope"], ready["text"], ready["endpoint"]
        self.number = ready.get("number", str(ready["token"]))
        self._serve = serve
        self._key = _Secrets(ready["credentials"])

    def __repr__(self) -> str:
        return f"<s3fence.Owner of {self.scope} with token {self.number} at {self.endpoint_url}>"

    @property
    def storage_options(self) -> dict[str, Any]:
        """Options that make s3fs, pandas and dask write through the gateway. They contain its credentials."""
        return _Secrets(
            endpoint_url=self.endpoint_url,
            key=self._key["access_key_id"],
            secret=self._key["secret_access_key"],
            client_kwargs={"region_name": _REGION},
            config_kwargs=_config(),
            skip_instance_cache=True,  # otherwise fsspec would keep a file system for every block
        )

    def client(self, config: Config | None = None) -> S3Client:
        """Return a new boto3 S3 client that writes through the gateway. Use it only inside the block.

        A write raises `Stale` if a newer owner has taken over or the lease was lost.
        """
        try:
            from botocore.config import Config

            from s3fence._session import session
        except ImportError as e:
            raise ImportError("Owner.client needs boto3: pip install boto3") from e
        if not isinstance(config, Config | None):
            raise TypeError(f"client takes a botocore Config or nothing, not {config!r}: it is always one for S3")
        client = session().client(
            "s3",
            endpoint_url=self.endpoint_url,
            aws_access_key_id=self._key["access_key_id"],
            aws_secret_access_key=self._key["secret_access_key"],
            region_name=_REGION,
            config=(config or Config()).merge(Config(**_config())),
        )
        self._serve.writes.follow(client.meta.events)
        client.meta.events.register("before-send.s3", lambda **_: self._serve.check())
        client.meta.events.register("after-call.s3", self._raise_if_late)
        return cast("S3Client", client)

    def _raise_if_late(self, parsed: dict[str, Any], **_: object) -> None:
        error = parsed.get("Error", {})
        if error.get("Reason") in ("stale", "lease-lost"):
            raise self._serve.error(error["Reason"], error["Message"])


def _config() -> dict[str, Any]:
    """Return botocore's settings for the gateway. They override HTTP_PROXY and ~/.aws/config."""
    return {
        "proxies": {},
        "signature_version": "s3v4",
        "s3": {"addressing_style": "path", "use_accelerate_endpoint": False},
        "use_dualstack_endpoint": False,
        "use_fips_endpoint": False,
    }


class _Block(contextlib.AbstractContextManager[Owner]):
    """The context manager that `guard` returns."""

    def __init__(self, args: list[str]) -> None:
        self._once = _owning(args)
        self._entered = False

    if not TYPE_CHECKING:  # hidden from type checkers, so that they still report these mistakes

        def __getattr__(self, name: str) -> object:
            raise AttributeError(
                f"a guard has no {name!r}, but its owner may: write `with s3fence.guard(...) as owner:`"
            )

        def __call__(self, *args: object, **kwargs: object) -> object:
            raise TypeError(
                "guard is not a decorator, because only the writes through its owner are guarded: "
                "write `with s3fence.guard(...) as owner:` inside the function, and use owner.client()"
            )

    def __enter__(self) -> Owner:
        if self._entered:
            raise RuntimeError("this guard was entered before: call s3fence.guard(...) anew for each `with`")
        self._entered = True
        return self._once.__enter__()

    def __exit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, trace: TracebackType | None
    ) -> bool | None:
        return self._once.__exit__(kind, raised, trace)


class _LambdaContext(Protocol):
    def get_remaining_time_in_millis(self) -> int: ...


def guard(
    scope: str,
    *urls: str,
    number: int | str | None = None,
    token: str | None = None,
    issuer: str | None = None,
    local: str | os.PathLike[str] | None = None,
    label: str | None = None,
    lease: bool = True,
    wait: float | timedelta = DEFAULT_WAIT,
    options: Sequence[str] = (),
    check_bypass: bool | None = None,
    take_over: bool = False,
    file: bool = False,
    deadline: _LambdaContext | datetime | None = None,
) -> _Block:
    """Own a scope for the duration of a `with` block, and guard the writes made through its `Owner`.

    A scope is a protected resource, such as an S3 prefix. By default, entering the block takes the scope's
    lease (an expiring lock) and a fencing token, which shows which of two owners is newer. It also starts the
    gateway, a local S3 endpoint that refuses your writes once a newer owner has taken over. Write with
    `Owner.client()` or `Owner.storage_options`, because other clients bypass s3fence.

    Args:
        scope: What to own: a prefix (s3://BUCKET/PREFIX/), one object's URL (with `file=True`), or a scope's name.
        urls: For a named scope, the URLs that the block may write to. An exclusive scope with a counter needs none.
        number: In a numbered scope, your own number, such as a build number: 41, or "41.2" for its second attempt.
        token: An existing `Owner.token`. The block writes with it, instead of taking a new token and the lease.
        issuer: Where a new URL scope gets its token counter: "dynamodb://TABLE", with the name or the ARN of an
            existing table. By default, the counter is in the bucket. The scope remembers its table, so later blocks
            need only the URL. For a named scope, this is where its counter is, and replaces S3FENCE_ISSUER.
        local: Use the embedded store in this directory instead of S3.
        label: A description of this owner, such as a task's URL. Writers that it fences out see it in their errors.
        lease: Whether to hold the scope's lease. Without the lease, the block fences out any running owner.
        wait: How long to wait if another owner holds the lease, in seconds or as a timedelta.
            With `deadline`, the default is half of the time until the block is cut off.
        options: Additional flags for `s3fence serve`, such as ["--ttl=10s"].
        check_bypass: By default, a block ends with a check for objects that were
            written without s3fence, and raises if the store denies the check or hides the prefix. True raises
            whenever the check can't finish. False turns it off.
        take_over: Whether to seize the lease immediately, for example because its holder hangs.
        file: Whether `scope` names one object, new or existing. Its key is taken literally, and can't end in a slash.
        deadline: When the program will be killed: Lambda's context, or a timezone-aware datetime. A third of the
            remaining time, between 1 and 5 seconds, is reserved for releasing the scope. When only that time is
            left, the block is cut off: its writes are refused and the scope is released. Your code is not
            interrupted, but leaving the block then raises `Error` with the reason "out-of-time". A block is not a
            transaction: a file that is closed after any other exception is still stored. Pass the deadline to
            nested blocks too. In a durable function, put the whole block inside one step, and pass
            `context.lambda_context`.

    Raises:
        LeaseHeld: On entering the block, if another owner holds the lease.
        Stale: On entering, if a newer owner exists. On leaving, if a write was stale or the lease was lost.
        Error: If s3fence refuses or fails for another reason, or the gateway exits early. On leaving, also if
            an object was written without s3fence, if the block's end cut off a write or left an upload open, or if
            a write was refused and its key was not written later. If your code handles refused writes, pass
            options=["--fail-on-refused=false"].
    """
    flags = flags_for(
        scope, urls, number, token, local, label, lease, wait, options, check_bypass, take_over, file, deadline, issuer
    )
    return _Block(flags)


def _with_url_hint(error: Error, args: list[str]) -> Error:
    """Return the error of a block that failed to start, with a hint if its scope may be a URL without s3://."""
    scope = args[0].removeprefix("--scope=")
    if type(error) is not Error or "/" not in scope or "://" in scope or args[-1] != "--" or "--file" in args:
        return error
    if re.search(r":.*[@?]", scope):  # it may have credentials
        return error
    url = re.sub(r"^(s3:)?/*", "s3://", scope, count=1)
    return Error(
        f"{error}\nhint: {scope!r} was taken for the name of a scope; for a prefix, pass {url!r}", error.reason
    )


@contextlib.contextmanager
def _owning(args: list[str]) -> Iterator[Owner]:
    serve = Serve(args)
    try:
        ready = serve.start()
    except BaseException:
        serve.abort()
        raise
    try:
        if ready:
            yield Owner(serve, ready)
    except BaseException as raised:
        serve.report_end(raised)
        error = serve.close()
        # A library's error is often only a symptom of serve's. Ctrl-C, sys.exit(1) and the like propagate unchanged.
        # sys.exit(0) and the closing of a generator end the block without a failure, so they must not hide an error.
        succeeded = is_success(raised)
        explained = isinstance(raised, Stale if isinstance(error, Stale) else Error)
        if error and error.reason == "out-of-time":
            explained = False  # a nested block's Stale would suggest that another owner does the work
        symptom = isinstance(raised, Exception) and not explained
        found = serve.report_findings(may_fail=succeeded and not error)
        error = error or found
        if error and (succeeded or symptom):
            raise error from raised
        raise
    serve.report_end(None)
    error = serve.close()
    found = serve.report_findings(may_fail=not error)
    if error := error or found:
        raise error if ready else _with_url_hint(error, args)
