"""Builds the command into the wheel.

It needs Go and the whole repository. GOOS and GOARCH select the platform. The package has the
command's version, unless S3FENCE_VERSION gives both another one, such as v1.2.3.
"""

import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

RELEASE = os.environ.get("S3FENCE_VERSION", "").removeprefix("v")
REPOSITORY = Path(__file__).resolve().parent.parent
NEEDS = "building s3fence needs Go and a clone of its repository; a release's wheel needs neither"

# The binary is static, so it runs with any C library. Go requires macOS 12.
PLATFORMS = {
    ("linux", "amd64"): "manylinux_2_17_x86_64.musllinux_1_1_x86_64",
    ("linux", "arm64"): "manylinux_2_17_aarch64.musllinux_1_1_aarch64",
    ("darwin", "amd64"): "macosx_12_0_x86_64",
    ("darwin", "arm64"): "macosx_12_0_arm64",
    ("windows", "amd64"): "win_amd64",
    ("windows", "arm64"): "win_arm64",
}


def source_version() -> str:
    source = REPOSITORY / "cmd/s3fence/version.go"
    if not source.exists():
        raise RuntimeError(NEEDS)
    found = re.search(r'^const sourceVersion = "(.+)"$', source.read_text(encoding="utf-8"), re.MULTILINE)
    if not found:
        raise RuntimeError(f"{source} does not declare sourceVersion")
    return found[1]


class BuildCommand(BuildHookInterface):  # type: ignore[type-arg]
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        if not shutil.which("go") or not (REPOSITORY / "go.mod").exists():
            raise RuntimeError(NEEDS)
        goos, goarch = subprocess.check_output(["go", "env", "GOOS", "GOARCH"], text=True).split()
        if (goos, goarch) not in PLATFORMS:
            raise RuntimeError(f"s3fence has no wheel for {goos}/{goarch}")

        self.folder = tempfile.TemporaryDirectory()
        binary = Path(self.folder.name, "s3fence.exe" if goos == "windows" else "s3fence")
        flags = ["-trimpath", f"-ldflags=-s -w -X main.release=v{RELEASE}"] if RELEASE else ["-ldflags=-s -w"]
        subprocess.check_call(
            ["go", "build", *flags, "-o", binary, "./cmd/s3fence"],
            cwd=REPOSITORY,
            env={**os.environ, "CGO_ENABLED": "0"},
        )
        version_file = Path(self.folder.name, "VERSION")
        version_file.write_text(f"v{RELEASE or source_version()}", encoding="utf-8")
        build_data["force_include"][str(version_file)] = "s3fence/VERSION"
        build_data["shared_scripts"][str(binary)] = binary.name
        build_data["extra_metadata"][str(REPOSITORY / "LICENSE")] = "LICENSE"
        build_data["tag"] = f"py3-none-{PLATFORMS[goos, goarch]}"
        build_data["pure_python"] = False

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self.folder.cleanup()
