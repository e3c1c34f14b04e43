"""Creates private directories, checks whether a directory exists, and reads the age of a file."""

from __future__ import annotations

import errno
import os
import stat
from pathlib import Path


def private(path: Path) -> Path:
    """Create the folder and missing parents with mode 0700. Raises OSError."""
    if not path.is_dir():
        private(path.parent)
        try:
            path.mkdir(mode=0o700)
        except FileExistsError:
            if not path.is_dir():  # else another process was quicker
                raise
        else:
            path.chmod(0o700)  # whatever the umask took away
    return path


def get_file_age(path: Path) -> float:
    """Return the seconds since a file was written, by the file system's clock, which for a network disk is the server's clock.

    Raises OSError.
    """
    os.utime(path.parent)
    return path.parent.stat().st_mtime - path.stat().st_mtime


def folder_exists(path: Path) -> bool:
    """Return whether the directory exists.

    Raises OSError if the answer cannot be determined, or if the path has a broken symlink, which may indicate a missing disk.
    """
    try:
        if stat.S_ISDIR(path.stat().st_mode):
            return True
        raise NotADirectoryError(errno.ENOTDIR, "not a directory", str(path))
    except FileNotFoundError:
        nearest_existing = next(each for each in (path, *path.parents) if each.is_symlink() or each.exists())
        if not nearest_existing.exists():
            raise FileNotFoundError(errno.ENOENT, "the link's target does not exist", str(nearest_existing)) from None
        return False
