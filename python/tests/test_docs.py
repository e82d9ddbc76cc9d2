"""Runs the Python code of the manual. S3FENCE_TEST_AIRFLOW is the interpreter of an Airflow."""

import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import command, until

from s3fence._serve import find_binary

DOCS = Path(__file__).parents[2] / "docs"
AIRFLOW = os.environ.get("S3FENCE_TEST_AIRFLOW")


def block(page: str, heading: str, language: str) -> str:
    section = ("\n" + (DOCS / page).read_text()).split(f"\n{heading}\n")[1]
    return re.findall(f"(?s)```{language}\n(.*?)```", section)[0]


def handlers_program(name: str) -> str:
    return (DOCS.parent / "dev/handlers/testdata" / name).read_text()


def test_guides_examples() -> None:
    for heading in ("## Guard a block", "## Use other libraries"):
        subprocess.check_call([sys.executable, "-c", block("python.md", heading, "python")])
    listing = command("ls", "s3://bucket/reports/")
    assert re.findall(r"today\.\w+", listing) == ["today.csv", "today.parquet"]


def test_workers_guides_local_trial(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "function.py").write_text(block("workers.md", "## Write the function", "python"))
    (tmp_path / "trial.py").write_text(block("workers.md", "## Try it locally", "python"))
    monkeypatch.setenv("PATH", str(Path(find_binary()).parent), prepend=os.pathsep)
    for _ in range(2):
        printed = subprocess.check_output([sys.executable, "trial.py"], cwd=tmp_path, text=True)
        assert printed == block("workers.md", "## Try it locally", "text")


# The user's own module. On Monday its machine freezes while it builds the report.
NIGHTLY = """
import os, pathlib, s3fence

day, folder = os.environ["DAY"], pathlib.Path(__file__).parent
if day == "monday":
    guard = s3fence.guard
    s3fence.guard = lambda *args, options=(), **more: guard(*args, options=[*options, "--ttl=20s"], **more)

def build_report():
    if day == "monday":
        (folder / "begun").write_text("")
        (folder / "pause").read_text()
    return day.encode()
"""


LAMBDA_JOB = """
from nightly import build_report

def rewrite(client, bucket, name):
    client.put_object(Bucket=bucket, Key=f"out/{name}", Body=build_report())
"""

INVOKE = """
import function, types

event = {"Records": [{"s3": {"bucket": {"name": "bucket"}, "object": {"key": "in/today/result"}}}]}
context = types.SimpleNamespace(aws_request_id="request-1", get_remaining_time_in_millis=lambda: 900_000)
function.handler(event, context)
"""


def prepare_lambda(folder: Path) -> tuple[list[str], dict[str, str]]:
    (folder / "function.py").write_text(handlers_program("owned/owner.py"))
    (folder / "job.py").write_text(LAMBDA_JOB)
    return [sys.executable, "-c", INVOKE], {"HOME": os.devnull, "TMPDIR": os.devnull}  # nothing can be written there


def prepare_airflow(folder: Path) -> tuple[list[str], dict[str, str]]:
    (folder / "dags").mkdir()
    (folder / "dags/report.py").write_text(block("recipes/README.md", "## Airflow", "python"))
    env = {"AIRFLOW_HOME": str(folder), "AIRFLOW__CORE__LOAD_EXAMPLES": "false", "SCARF_ANALYTICS": "false"}
    airflow = [str(AIRFLOW), "-m", "airflow"]
    subprocess.check_call([*airflow, "db", "migrate"], env=os.environ | env)
    return [*airflow, "dags", "test", "nightly_report"], env


@pytest.mark.parametrize("platform", ["lambda", *(["airflow"] if AIRFLOW else [])])
def test_recipe(platform: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "nightly.py").write_text(NIGHTLY)
    os.mkfifo(tmp_path / "pause")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path), prepend=os.pathsep)
    args, env = {"lambda": prepare_lambda, "airflow": prepare_airflow}[platform](tmp_path)
    url = {"lambda": "s3://bucket/out/today/", "airflow": "s3://bucket/reports/"}[platform]

    def start(day: str) -> subprocess.Popen[bytes]:
        with open(tmp_path / f"{day}.log", "w") as log:
            return subprocess.Popen(args, env=os.environ | env | {"DAY": day}, stdout=log, stderr=log)

    def ends(process: subprocess.Popen[bytes], day: str, code: int) -> str:
        process.wait()
        log = (tmp_path / f"{day}.log").read_text()
        assert process.returncode == code, log
        return log

    zombie = start("monday")
    try:
        until(lambda: (tmp_path / "begun").exists() or zombie.poll() is not None)
        assert zombie.poll() is None, ends(zombie, "monday", 1)
        lease = json.loads(command("lease", "show", "--json", url + "result" if platform == "lambda" else url))
        endpoint = int(re.findall(r":(\d+)", lease["owner"])[0])
        os.kill(endpoint, signal.SIGSTOP)
        try:
            ends(start("tuesday"), "tuesday", 0)
        finally:
            os.kill(endpoint, signal.SIGCONT)
        (tmp_path / "pause").write_text("")
        assert "Stale: " in ends(zombie, "monday", 1)
    finally:
        zombie.kill()
    assert command("cat", url + "result") == "tuesday"
    ends(start("wednesday"), "wednesday", 0)
    stat = command("stat", url + "result")
    assert {"lambda": "request-1", "airflow": "/dags/nightly_report/runs/"}[platform] in stat
    assert command("cat", url + "result") == "wednesday"
