"""Every pin has a wheel for every supported Python and platform, as uv resolves them. Nothing is installed."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.pythons import SUPPORTED
from tests.runner.suites import ROOT

PLATFORMS = ("x86_64-manylinux_2_28", "aarch64-manylinux_2_28", "aarch64-apple-darwin")
# The other files pin parts of dev.txt, as tests/packaging/test_lock.py checks.
CASES = [("dev.txt", platform) for platform in PLATFORMS] + [("runtime.txt", "x86_64-apple-darwin")]


@pytest.mark.parametrize("python", SUPPORTED)
@pytest.mark.parametrize(("file", "platform"), CASES)
def test_pins_resolve_with_wheels(file, platform, python, tmp_path):
    command = [Path(sys.executable).with_name("uv"), "pip", "install", "--dry-run", "--system-certs", "--quiet"]
    command += ["--python", sys.executable, "--target", tmp_path, "--python-version", python, "--python-platform", platform]
    command += ["--only-binary=:all:", "--require-hashes", "--requirement", ROOT / "requirements" / file]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
