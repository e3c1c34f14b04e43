"""Programs of other projects that tests use. They are installed once, in sloth's cache, which all test homes share."""

from __future__ import annotations

import fcntl
import os
import shutil
import subprocess
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import NoReturn

import pytest

from sloth.artifacts.build_from_source.debian_layer import write_layer
from sloth.files.data_and_cache_directories import cache_dir
from tests.debian_sources import KEYRING, debian_sources, read_host_release

_ROOT = cache_dir().resolve() / "test-tools"  # read now: tests change the environment


def missing(reason: str) -> NoReturn:
    """Skip the test for want of a tool. CI has them all, so there a skip would hide a broken setup."""
    if os.environ.get("CI"):
        pytest.fail(reason, pytrace=False)
    pytest.skip(reason)


def require(program: str) -> str:
    """The path of a program that the machine must bring."""
    return shutil.which(program) or missing(f"{program} is not installed")


def system(program: str, package: str) -> str:
    """The path of a program that only works where Debian puts it. Installs its package on this machine if need be."""
    if not shutil.which(program):
        if os.geteuid():
            missing(f"only root can install {package}")
        apt = [require("apt-get"), "-q", "-o", "DPkg::Lock::Timeout=120"]
        run = partial(subprocess.run, env={**os.environ, "DEBIAN_FRONTEND": "noninteractive"}, capture_output=True, text=True)
        run([*apt, "update"])
        done = run([*apt, "install", "--yes", "--no-install-recommends", package])
        if done.returncode:
            missing(f"{package} cannot be installed: {done.stderr.strip()[-300:]}")
    return require(program)


def chromium() -> str:
    """Return the path of Chromium or Chrome. Ubuntu's own Chromium is a snap, which cannot read the tests' files in /tmp."""
    if read_host_release()[0] != "ubuntu":
        return system("chromium", "chromium")
    found = filter(None, map(shutil.which, ("chromium", "google-chrome")))
    usable = next((path for path in found if not path.startswith("/snap/")), None)
    return usable or missing("Ubuntu has Chromium only as a snap: install Google Chrome, as GitHub's runners do")


@contextmanager
def debian_apt() -> Iterator[None]:
    """Make apt download Debian 12's packages within the block, or skip the test if this machine cannot verify them."""
    require("apt-get")
    if not KEYRING.exists():
        missing("Debian's keys are not installed: sudo apt-get install debian-archive-keyring")
    with debian_sources():
        yield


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
    """The folder with the programs of a conda-forge package."""

    def install(folder: Path) -> None:
        mamba = require("micromamba")
        command = [mamba, "create", "-y", "-q", "-r", _ROOT / "mamba", "-p", folder, "-c", "conda-forge", f"{package}={version}"]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr

    return cache(f"{package}-{version}", install) / "bin"


def debian(package: str) -> Path:
    """The root folder with the files of a Debian package. None of its scripts runs, and nothing is registered."""

    def install(folder: Path) -> None:
        _download(folder / "debs", [package])
        subprocess.run(["dpkg-deb", "--extract", next(folder.glob("debs/*.deb")), folder], check=True)
        shutil.rmtree(folder / "debs")

    return cache(f"debian-{package}", install)


def debian_archives(*packages: str) -> Path:
    """A folder with the .deb files."""
    return cache(f"debs-{'-'.join(packages)}", lambda folder: _download(folder, packages))


def debian_layer(*packages: str) -> Path:
    """An image layer with these packages and their dependencies."""

    def install(folder: Path) -> None:
        folder.mkdir()
        with debian_apt():
            write_layer(folder / "layer.tar", packages)

    return cache(f"layer-{'-'.join(packages)}", install) / "layer.tar"


def debian_root(*packages: str) -> Path:
    """Return a root folder with these packages and their dependencies."""

    def install(folder: Path) -> None:
        folder.mkdir()
        subprocess.run(["tar", "-xf", debian_layer(*packages), "-C", folder], check=True)

    return cache(f"root-{'-'.join(packages)}", install)


def debian_command(root: Path, program: str) -> list[str | Path]:
    """Return the command that runs a program of `debian_root` with the libraries there."""
    loader = next(root.glob("usr/lib/*-linux-gnu/ld-linux*"))
    return [loader, "--library-path", loader.parent, root / program]


@debian_apt()
def _download(folder: Path, packages: Sequence[str]) -> None:
    (folder / "lists/partial").mkdir(parents=True)
    apt = ["apt-get", "-qq", "-o", f"Dir::State::lists={folder / 'lists'}", "-o", f"Dir::Cache={folder / 'lists'}"]
    if subprocess.run([*apt, "update"], check=False).returncode:
        missing("apt-get cannot read its package lists")
    subprocess.run([*apt, "download", *packages], cwd=folder, check=True)
    shutil.rmtree(folder / "lists")
