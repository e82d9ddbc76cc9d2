import subprocess

import pytest
import s3fence

URL = "s3://test/out/"


def write_report(owner: s3fence.Owner, text: bytes) -> None:  # your code
    owner.client().put_object(Bucket="test", Key="out/report.txt", Body=text)


def test_paused_run_cannot_overwrite() -> None:
    with s3fence.guard(URL) as owner:
        write_report(owner, b"current")
    with pytest.raises(s3fence.Stale), s3fence.guard(URL) as owner:
        subprocess.run(["s3fence", "lease", "break", "--yes", URL], check=True)
        write_report(owner, b"stale")
    assert subprocess.check_output(["s3fence", "cat", URL + "report.txt"]) == b"current"
