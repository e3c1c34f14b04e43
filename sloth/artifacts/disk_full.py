"""Detects a full disk in errors of this process, Go and apt."""

from __future__ import annotations

import errno
import shlex
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from sloth.errors import MachinesError
from sloth.files.data_and_cache_directories import cache_dir

_WORDS = ("no space left on device", "enough free space", "disk quota exceeded")
_ERRORS = (errno.ENOSPC, errno.EDQUOT)


def reports_full_disk(text: str) -> bool:
    """Whether a program's output reports a full disk."""
    return any(words in text.lower() for words in _WORDS)


def build_disk_full_error(detail: str) -> MachinesError:
    """Build the error for a full disk. Go compiles in the temporary directory, and keeps its modules in the home directory."""
    places = dict.fromkeys(str(path) for path in (cache_dir(), tempfile.gettempdir(), Path.home()))
    return MachinesError(
        "artifacts/disk-full",
        "the disk is full: no space for the nodes' artifacts",
        detail=detail,
        hint=f"df -h {shlex.join(places)}",
    )


@contextmanager
def explain_full_disk() -> Iterator[None]:
    """Convert errors about a full disk to MachinesError."""
    try:
        yield
    except OSError as error:
        if error.errno in _ERRORS:
            raise build_disk_full_error(str(error)) from None
        raise
