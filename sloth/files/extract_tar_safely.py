"""Extracts tar archives safely, without trusting their contents."""

from __future__ import annotations

import tarfile
from collections.abc import Iterable
from pathlib import Path


def extract(archive: tarfile.TarFile, target: Path, members: Iterable[tarfile.TarInfo] | None = None) -> None:
    """Unpack the members, by default all. Raises TarError for a device, or a path outside of `target`."""
    if hasattr(tarfile, "data_filter"):
        archive.extractall(target, members, filter="data")
        return
    # Debian 12 has Python 3.11.2, from before the filters.
    for member in archive if members is None else members:
        path = (target / member.name).resolve()
        if not path.is_relative_to(target.resolve()):
            raise tarfile.TarError(f"{member.name!r} is outside of the directory")
        if member.isdir():
            path.mkdir(parents=True, exist_ok=True)
        elif member.isfile():
            path.parent.mkdir(parents=True, exist_ok=True)
            archive.makefile(member, str(path))
            archive.utime(member, str(path))
            path.chmod(0o755 if member.mode & 0o100 else 0o644)
        else:
            raise tarfile.TarError(f"{member.name!r} is no file or directory; links need Python 3.11.4 or newer")
