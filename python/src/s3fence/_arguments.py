"""Conversion of the arguments of `guard` to flags of `s3fence serve`."""

import base64
import hashlib
import math
import numbers
import os
import re
import time
from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta

from s3fence._context import seconds_left

_LONGEST_WAIT = 100 * 365 * 86400  # a Go duration is at most 292 years

_DURABLE_ADVICE = (
    "In a durable function, put the whole block inside one step, and pass the DurableContext's lambda_context. "
    "With steps inside the block, a replay would take a new token and store old, checkpointed data with it"
)


class _Default(int):
    """A default value that can be distinguished from the same value passed explicitly."""


DEFAULT_WAIT = _Default(0)


def flags_for(
    scope: object,
    urls: Iterable[object],
    number: object,
    token: object,
    local: object,
    label: object,
    lease: object,
    wait: object,
    options: object,
    check_bypass: object,
    take_over: object,
    file: object,
    deadline: object,
    issuer: object,
) -> list[str]:
    if isinstance(number, float):
        raise TypeError(f'number={number} is a float, in which 41.1 equals 41.10: pass an int, or a str such as "41.1"')
    if isinstance(number, numbers.Integral) and not isinstance(number, bool):
        number = str(number)
    if isinstance(options, str):
        raise TypeError(f"options is a str: pass a list, such as {options.split()}")
    if not isinstance(options, Iterable):
        raise _wrong_type("options", options, "a list of str")
    if lease not in (True, False):
        raise _wrong_type("lease", lease, "True or False")
    if check_bypass not in (True, False, None):
        raise _wrong_type("check_bypass", check_bypass, "True or False")
    if take_over not in (True, False):
        raise _wrong_type("take_over", take_over, "True or False")
    if file not in (True, False):
        raise _wrong_type("file", file, "True or False")
    seconds = _seconds(wait)

    flags = [f"--scope={_text('scope', scope)}"]
    if file:
        flags = [flags[0] + "/", "--file"]  # the command trims its flags, and a key may end in white space
    if number is not None:
        flags.append(f"--number={_text('number', number, 'an int or a str')}")
    if token is not None:
        flags.append(f"--token={_text('token', token)}")
    if issuer is not None:
        flags.append(f"--issuer={_text('issuer', issuer, 'a str, such as dynamodb://TABLE')}")
    if label is not None:
        flags.append(f"--owner={_text('label', str(label))}")
    if local is not None:
        flags.append(f"--local={os.path.expanduser(_text('local', local, 'a path'))}")
    if lease and token is None and number is None:
        if take_over:
            flags.append("--take-over")
        flags.append("--lease")
        if wait is not DEFAULT_WAIT:
            flags.append(f"--wait={seconds:f}s")
    elif take_over:
        raise ValueError("take_over takes the lease, so it doesn't go with number, token or lease=False")
    if deadline is not None:
        flags.append(f"--deadline={time.time() * 1000:.0f},{_unix_time(deadline) * 1000:.0f}")
    if check_bypass is not None:
        flags.append("--check-bypass" if check_bypass else "--check-bypass=false")
    options = [_text("an entry of options", option) for option in options]
    return [*flags, "--log-format=text", *options, "--", *(_text("a URL after scope", url) for url in urls)]


def _wrong_type(name: str, value: object, wanted: str) -> TypeError:
    return TypeError(f"{name} must be {wanted}, not {type(value).__name__}")


def _text(name: str, value: object, wanted: str = "a str") -> str:
    if isinstance(value, os.PathLike):
        value = os.fspath(value)
    if not isinstance(value, str):
        raise _wrong_type(name, value, wanted)
    if "\0" in value:
        raise ValueError(f"{name} has a null character")
    return value


def _unix_time(deadline: object) -> float:
    if isinstance(deadline, datetime):
        if deadline.utcoffset() is None:
            raise ValueError("deadline has no time zone: use an aware datetime, as from datetime.now(timezone.utc)")
        return deadline.timestamp()
    if not hasattr(deadline, "get_remaining_time_in_millis"):
        error = _wrong_type("deadline", deadline, "Lambda's context or a timezone-aware datetime")
        if hasattr(deadline, "lambda_context") or type(deadline).__name__ in ("DurableContext", "StepContext"):
            raise TypeError(f"{error}. {_DURABLE_ADVICE}")
        raise error
    left = seconds_left(deadline)
    return time.time() + (_LONGEST_WAIT if left is None else min(left, _LONGEST_WAIT))


def deadline_flags(flags: Iterable[str]) -> list[str]:
    return [flag for flag in flags if re.fullmatch(r"--deadline=\d+,-?\d+", flag)]


def seconds_until(deadline_flag: str) -> float:
    return int(deadline_flag.rpartition(",")[2]) / 1000 - time.time()


def _seconds(wait: object) -> float:
    if isinstance(wait, timedelta):
        wait = wait.total_seconds()
    if isinstance(wait, bool) or not hasattr(wait, "__float__"):
        raise _wrong_type("wait", wait, "a number of seconds or a timedelta")
    if math.isnan(seconds := float(wait)):
        raise ValueError("wait is not a number")
    return max(-1.0, min(seconds, _LONGEST_WAIT))


_SAME_NAMES = ("scope", "number", "token", "issuer", "local", "lease", "wait")
_NAMES = {"owner": "label", **{name: name for name in _SAME_NAMES}}
_FLAG = re.compile(rf"\bs3fence \w+ .*|(?<![\w/-])--({'|'.join(_NAMES)})(?![\w-])")


def with_names(message: str, flags: Sequence[str]) -> str:
    """Replace the flags in a usage error from serve with the argument names of `guard`, except in command lines."""
    if any(_FLAG.search(flag, 1) for flag in flags):  # the message may quote this value of the caller's
        return message
    return _FLAG.sub(lambda found: _NAMES[found[1]] if found[1] else found[0], message)


def with_url(message: str, flags: Sequence[str]) -> str:
    """Replace a URL scope's internal name in a message with the URL that was passed to `guard`."""
    scope = flags[0].removeprefix("--scope=")
    # The name ends in a hash of the URL, which distinguishes it from other scopes, such as an enclosing run's.
    folder = os.fsencode(scope.removesuffix("/") + "/")
    end = base64.b32encode(hashlib.sha256(folder).digest())[:12].decode().lower()
    name = rf"s3fence/(url/[\w./-]*/{end}|gen/[\w./-]*/{end[:8]}-\d+)\b"
    fence = rf"s3://[^/\s]+/\.s3fence/scopes/{name}\.json"  # appears in the error for a refused claim
    return re.sub(rf"(?<=scope ){name}|(?<=for ){fence}", lambda _: scope, message)
