"""Common mistakes get errors that name the cure, and take_over displaces an owner that hangs."""

from typing import Any

import pytest
from conftest import Site

import s3fence

URL = "s3://bucket/reports/"


def test_service_name() -> None:
    service: Any = "s3"
    with s3fence.guard(URL) as owner, pytest.raises(TypeError, match="Config or nothing, not 's3'"):
        owner.client(service)


def test_not_entered() -> None:
    block: Any = s3fence.guard(URL)
    with pytest.raises(AttributeError, match=r"with s3fence.guard\(...\) as owner"):
        block.client()


def test_decorator() -> None:
    block: Any = s3fence.guard(URL)
    with pytest.raises(TypeError, match=r"not a decorator.* `with s3fence.guard\(...\) as owner:`"):

        @block
        def job() -> None:
            pytest.fail("its writes would not be guarded")


def test_entered_twice() -> None:
    block = s3fence.guard(URL)
    with block as owner:
        with pytest.raises(RuntimeError, match="anew for each"), block:
            pytest.fail("the block has begun")
        owner.client().put_object(Bucket="bucket", Key="reports/k", Body=b"")
    with pytest.raises(RuntimeError, match="anew for each"), block:
        pytest.fail("the block has begun")


@pytest.mark.parametrize("scope", ["bucket/reports/", "/bucket/reports/", "s3:/bucket/reports/"])
def test_url_without_scheme(scope: str) -> None:
    with pytest.raises(s3fence.Error, match=f"for a prefix, pass '{URL}'"), s3fence.guard(scope):
        pytest.fail("the block has begun")


def test_take_over(any_site: Site) -> None:
    with pytest.raises(s3fence.Stale), any_site.guard() as old:
        with any_site.guard(take_over=True, wait=-1) as new:
            new.client().put_object(**any_site.at("k"), Body=b"newer")
        old.client().put_object(**any_site.at("k"), Body=b"late")
    assert any_site.read("k") == "newer"


def test_take_over_of_a_free_url() -> None:
    with s3fence.guard(URL, take_over=True) as owner:
        assert owner.number == "1"


@pytest.mark.parametrize("other", [{"number": 1}, {"token": "x1:"}, {"lease": False}])
def test_take_over_without_a_lease(other: dict[str, Any]) -> None:
    with pytest.raises(ValueError, match="take_over takes the lease"):
        s3fence.guard(URL, take_over=True, **other)


def test_hints_name_the_arguments_of_guard() -> None:
    with s3fence.guard(URL), pytest.raises(s3fence.LeaseHeld) as held, s3fence.guard(URL, wait=-1):
        pytest.fail("the block has begun")
    assert str(held.value).splitlines()[1] == "hint: to wait for the lease, call guard with: wait=3600"


def test_hints_do_not_depend_on_the_log(fake_serve: Any) -> None:  # noqa: ANN401
    fake_serve("""echo 's3fence: hint: logged' >&2; echo '{"reason": "failed", "error": "no", "hints": ["a", "b"]}'""")
    with pytest.raises(s3fence.Error) as refused, s3fence.guard(URL):
        pytest.fail("the block has begun")
    assert str(refused.value) == "no\nhint: a\nhint: b"


def test_the_callers_text_is_kept() -> None:
    text = "job --wait 5"
    url = f"s3://bucket/{text}/"
    with s3fence.guard(url), pytest.raises(s3fence.LeaseHeld) as held, s3fence.guard(url, wait=-1):
        pytest.fail("the block has begun")
    assert url in str(held.value).splitlines()[0]
    with pytest.raises(s3fence.Error, match=text), s3fence.guard("s", text):
        pytest.fail("the block has begun")
