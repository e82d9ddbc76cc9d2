"""A block with a deadline. The command's Go tests check the exact times, on a virtual clock."""

import time
from collections.abc import Callable
from datetime import UTC, date, datetime, timedelta, timezone
from typing import Any
from unittest import mock

import pytest
from botocore.exceptions import ClientError
from conftest import Site, until

import s3fence

ADVICE = "raise the function's timeout"


class Context:
    """The part of Lambda's context that a block uses."""

    def __init__(self, seconds: float) -> None:
        self.end = time.time() + seconds

    def get_remaining_time_in_millis(self) -> int:
        return max(int((self.end - time.time()) * 1000), 0)


def enough_to_enter() -> Context:
    """Return a short deadline that grows with the machine's load, since serve runs on the real clock."""
    start = time.monotonic()
    with s3fence.guard("s3://bucket/rehearsal/"):
        pass
    return Context(12 + 20 * (time.monotonic() - start))


def assert_out_of_time(error: s3fence.Error) -> None:
    assert type(error) is s3fence.Error
    assert error.reason == "out-of-time"
    assert str(error).count(ADVICE) == 1


def assert_refused(owner: s3fence.Owner, at: dict[str, str]) -> None:
    client = owner.client()
    for write in (client.put_object, client.delete_object, client.create_multipart_upload):
        with pytest.raises(ClientError, match=ADVICE) as refused:
            write(**at)
        assert refused.value.response["Error"]["Code"] == "WriteRefused"
        assert refused.value.response["ResponseMetadata"]["RetryAttempts"] == 0


def test_naive_datetime() -> None:
    with pytest.raises(ValueError, match="deadline has no time zone"):
        s3fence.guard("s3://bucket/out/", deadline=datetime(2100, 1, 1))


@pytest.mark.parametrize("deadline", [0, 30.0, False, "30s", timedelta(seconds=30), date(2100, 1, 1), {}])
def test_wrong_type(deadline: Any) -> None:  # noqa: ANN401
    with pytest.raises(TypeError, match="deadline must be Lambda's context or a timezone-aware datetime"):
        s3fence.guard("s3://bucket/out/", deadline=deadline)


@pytest.mark.parametrize("kind", [mock.Mock, mock.MagicMock])
def test_mock_has_no_deadline(site: Site, kind: type[mock.Mock]) -> None:
    with site.guard(deadline=kind()) as owner:
        owner.client().put_object(**site.at("k"), Body=b"written")
    assert site.read("k") == "written"


class DurableContext:
    """As in the durable execution SDK, it wraps Lambda's context."""

    lambda_context = Context(86400)


class StepContext:
    """What the durable execution SDK passes to a step. It has no deadline."""


@pytest.mark.parametrize("deadline", [DurableContext(), StepContext()])
def test_durable_function(deadline: Any) -> None:  # noqa: ANN401
    with pytest.raises(TypeError, match="put the whole block inside one step, and pass .* lambda_context"):
        s3fence.guard("s3://bucket/out/", deadline=deadline)


@pytest.mark.parametrize(
    "deadline",
    [Context(0), Context(1), datetime.now(timezone(timedelta(hours=14))), datetime.min.replace(tzinfo=UTC)],
)
def test_no_time_left(deadline: Context | datetime) -> None:
    with pytest.raises(s3fence.Error) as raised, s3fence.guard("s3://bucket/out/", deadline=deadline):
        pytest.fail("the block has begun")
    assert_out_of_time(raised.value)


@pytest.mark.parametrize("deadline", [Context(86400), Context(1e30), datetime.max.replace(tzinfo=UTC)])
def test_plenty_of_time(site: Site, deadline: Context | datetime) -> None:
    with site.guard(deadline=deadline) as owner:
        owner.client().put_object(**site.at("k"), Body=b"complete")
    assert site.read("k") == "complete"
    assert site.is_free()


@pytest.mark.parametrize("options", [{"lease": False}, {"take_over": True}, {"number": 1}, {"wait": 0}])
def test_other_errors_pass(options: dict[str, Any]) -> None:
    with pytest.raises(ZeroDivisionError), s3fence.guard("s3://bucket/out/", deadline=Context(900), **options):
        raise ZeroDivisionError


def test_stale_before_the_cut_off(site: Site) -> None:
    with pytest.raises(s3fence.Stale), site.guard(lease=False, deadline=Context(900)) as owner:
        site.take_over()
        owner.client().put_object(**site.at("k"), Body=b"stale")


def test_swallowed_refusal(site: Site, caplog: pytest.LogCaptureFixture) -> None:
    with pytest.raises(s3fence.Error) as raised, site.guard(deadline=enough_to_enter()) as owner:
        until(lambda: ADVICE in caplog.text)
        assert_refused(owner, site.at("k"))
        until(site.is_free)
        site.take_over()
        assert_refused(owner, site.at("k"))
        assert owner.client().get_object(**site.at("k"))["Body"].read() == b"newer"
    assert raised.value.__cause__ is None  # a failed assertion in the block would be the cause
    assert_out_of_time(raised.value)
    assert site.read("k") == "newer"


def test_nested_blocks_are_cut_off_together(site: Site, caplog: pytest.LogCaptureFixture) -> None:
    later, stale = Context(86400), s3fence.Stale("from a block that began after the next owner")
    with (
        pytest.raises(s3fence.Error) as raised,
        site.guard(deadline=enough_to_enter()) as outer,
        site.guard(token=outer.token, deadline=later) as joined,
        s3fence.guard("s3://bucket/numbered/", number=1, deadline=later) as numbered,
    ):
        until(lambda: ADVICE in caplog.text)
        assert_refused(numbered, {"Bucket": "bucket", "Key": "numbered/k"})
        assert_refused(joined, site.at("k"))
        until(site.is_free)
        raise stale
    error = raised.value
    for _ in range(3):
        assert_out_of_time(error)
        error = error.__cause__
    assert error is stale


def test_slow_start(fake_serve: Callable[[str], None]) -> None:
    fake_serve("trap '' TERM; hang")
    with pytest.raises(s3fence.Error) as raised, s3fence.guard("s", deadline=Context(0.5)):
        pytest.fail("the block has begun")
    assert_out_of_time(raised.value)


def test_slow_start_of_a_nested_block(fake_serve: Callable[[str], None], monkeypatch: pytest.MonkeyPatch) -> None:
    with s3fence.guard("s3://bucket/out/", deadline=Context(900)), monkeypatch.context() as patch:
        fake_serve("trap '' TERM; hang")
        patch.setattr("s3fence._serve._RESPONSE_TIME", 900)  # uses up the time of the outer block only
        with pytest.raises(s3fence.Error) as raised, s3fence.guard("s", deadline=Context(86400)):
            pytest.fail("the block has begun")
    assert_out_of_time(raised.value)


def test_slow_release(
    fake_serve: Callable[[str], None], monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    fake_serve("""ready; cat >/dev/null; echo '{"outcome": "done"}'; hang""")
    with s3fence.guard("s", deadline=Context(900)):
        monkeypatch.setattr("s3fence._serve._RESPONSE_TIME", 900)
    assert "the release has not finished" in caplog.text
