"""Programs of Debian packages, unpacked into the cache: no script of theirs runs, and nothing is registered."""

import shutil
import subprocess
from pathlib import Path

import pytest

from tests.tools import cache


def packages(*names: str) -> Path:
    """A folder with the .deb files."""
    return cache(f"debs-{'-'.join(names)}", lambda folder: _download(folder, names))


def unpacked(package: str) -> Path:
    """The root folder with the package's files."""

    def install(folder: Path) -> None:
        _download(folder / "debs", [package])
        subprocess.run(["dpkg-deb", "--extract", next(folder.glob("debs/*.deb")), folder], check=True)
        shutil.rmtree(folder / "debs")

    return cache(f"debian-{package}", install)


def _download(folder: Path, names) -> None:
    if not shutil.which("apt-get"):
        pytest.skip(f"apt-get is needed to download {', '.join(names)}")
    (folder / "lists/partial").mkdir(parents=True)
    apt = ["apt-get", "-qq", "-o", f"Dir::State::lists={folder / 'lists'}", "-o", f"Dir::Cache={folder / 'lists'}"]
    subprocess.run([*apt, "update"], check=True)
    subprocess.run([*apt, "download", *names], cwd=folder, check=True)
    shutil.rmtree(folder / "lists")
