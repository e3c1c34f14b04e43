"""Programs of Debian packages, unpacked into the cache: no script of theirs runs, and nothing is registered."""

import shutil
import subprocess
from pathlib import Path

import pytest

from tests.tools import cache


def unpacked(package: str) -> Path:
    """The root folder with the package's files."""

    def install(folder: Path) -> None:
        if not shutil.which("apt-get"):
            pytest.skip(f"apt-get is needed to download {package}")
        (folder / "lists/partial").mkdir(parents=True)
        apt = ["apt-get", "-qq", "-o", f"Dir::State::lists={folder / 'lists'}", "-o", f"Dir::Cache={folder / 'lists'}"]
        subprocess.run([*apt, "update"], check=True)
        subprocess.run([*apt, "download", package], cwd=folder / "lists", check=True)
        subprocess.run(["dpkg-deb", "--extract", next(folder.glob("lists/*.deb")), folder], check=True)
        shutil.rmtree(folder / "lists")

    return cache(f"debian-{package}", install)
