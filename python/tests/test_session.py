"""A thread's blocks share one boto3 session, and nothing else."""

import multiprocessing
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

import boto3
import pytest
from conftest import Site


def write(site: Site, text: str) -> None:
    with site.guard() as owner:
        owner.client().put_object(**site.at("k"), Body=text)
    assert site.read("k") == text


def test_one_session_for_each_thread(site: Site) -> None:
    with mock.patch("boto3.Session", wraps=boto3.Session) as made:
        for _ in range(2):
            with ThreadPoolExecutor(1) as thread:
                thread.submit(write, site, "first").result()
                thread.submit(write, site, "with other credentials").result()
    assert made.call_count == 2


def test_a_mock_lasts_as_long_as_its_patch(site: Site) -> None:
    write(site, "before")
    with mock.patch("boto3.Session") as made, site.guard() as owner:
        assert owner.client() is made.return_value.client.return_value
    write(site, "after")


def test_changed_settings(site: Site, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    with site.guard() as owner:
        for mode in ("adaptive", "standard"):
            (tmp_path / mode).write_text(f"[default]\nretry_mode = {mode}\n")
            monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / mode))
            assert vars(owner.client().meta.config)["retries"]["mode"] == mode


def test_block_in_a_forked_child(site: Site) -> None:
    write(site, "parent")
    child = multiprocessing.get_context("fork").Process(target=write, args=(site, "child"))
    child.start()
    child.join()
    assert child.exitcode == 0
    write(site, "parent again")
