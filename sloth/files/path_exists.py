"""Checks whether a path exists, for callers that must not mistake an inaccessible path for a missing path.

From Python 3.14 on, `Path.exists`, `is_file` and `is_dir` return False for every error, including a denied permission.
"""

from __future__ import annotations

import errno
import stat
from pathlib import Path

_ABSENT = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP)


def exists(path: Path) -> bool:
    """Whether the path leads to anything. Raises OSError if that cannot be determined."""
    return _read_mode(path) is not None


def is_file(path: Path) -> bool:
    """Whether the path leads to a regular file. Raises OSError if that cannot be determined."""
    return stat.S_ISREG(_read_mode(path) or 0)


def is_dir(path: Path) -> bool:
    """Whether the path leads to a folder. Raises OSError if that cannot be determined."""
    return stat.S_ISDIR(_read_mode(path) or 0)


def _read_mode(path: Path) -> int | None:
    try:
        return path.stat().st_mode
    except ValueError:  # a name that no file can have
        return None
    except OSError as error:
        if error.errno in _ABSENT:
            return None
        raise
