"""Programs of other projects that tests use. They are installed once, in sloth's cache, which all test homes share."""

from __future__ import annotations

import fcntl
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from sloth.files.paths import cache_dir

_ROOT = cache_dir().resolve() / "test-tools"  # read now: tests change the environment


def cache(name: str, install: Callable[[Path], object]) -> Path:
    """The folder that `install` has created, now or in an earlier run. `name` includes the version."""
    folder, done = _ROOT / name, _ROOT / f"{name}.done"
    _ROOT.mkdir(parents=True, exist_ok=True)
    with (_ROOT / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not done.exists():
            shutil.rmtree(folder, ignore_errors=True)
            install(folder)
            done.touch()
    return folder


def conda(package: str, version: str) -> Path:
    """The folder with the programs of a conda-forge package. Skips the test on a machine without micromamba."""

    def install(folder: Path) -> None:
        mamba = shutil.which("micromamba") or pytest.skip(f"micromamba is needed to install {package}")
        command = [mamba, "create", "-y", "-q", "-r", _ROOT / "mamba", "-p", folder, "-c", "conda-forge", f"{package}={version}"]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr

    return cache(f"{package}-{version}", install) / "bin"
