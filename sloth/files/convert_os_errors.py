"""Converts operating system errors to SlothErrors: full and read-only disks, missing permissions, deleted folders."""

from __future__ import annotations

import errno
import os
import shlex
import shutil
import tempfile
from collections.abc import Iterable
from pathlib import Path

from sloth.errors import MachinesError
from sloth.files.data_and_cache_directories import find_existing_ancestor

_FULL = frozenset({errno.ENOSPC, errno.EDQUOT})
_MIN_FREE_BYTES = 1 << 20  # bytes: a disk with less than this is taken for the full one
_NO_PERMISSION = ("host/no-permission", "permission denied", "ls -ld {there}")
_OPEN = ("host/open-files", "too many open files", "ulimit -n 4096")
_EXPLANATIONS = {
    **dict.fromkeys(_FULL, ("host/disk-full", "the disk is full", "df -h {there}")),
    errno.EROFS: ("host/read-only", "the file system is read-only", "df -h {there}"),
    errno.EACCES: _NO_PERMISSION,
    errno.EPERM: _NO_PERMISSION,
    errno.EMFILE: _OPEN,
    errno.ENFILE: _OPEN,
    errno.EIO: ("host/disk-error", "the disk reports an input/output error", "dmesg | tail"),
}


def convert_os_error(error: OSError, places: Iterable[Path] = ()) -> MachinesError | None:
    """Convert an OSError to a MachinesError, or return None if it is not a known operating system error.

    `places` lists the directories that sloth writes to.
    """
    if error.errno is None or error.strerror != os.strerror(error.errno):  # TLS and name resolution have numbers of their own
        return None
    if error.errno == errno.ENOENT and not error.filename and _is_cwd_deleted():
        return MachinesError("host/folder-gone", "the current directory was deleted", hint="cd")
    if error.errno not in _EXPLANATIONS:
        return None
    code, summary, hint = _EXPLANATIONS[error.errno]
    where = str(error.filename or "") or (_find_folder_on_full_disk(places) if error.errno in _FULL else "")
    there = shlex.quote(str(find_existing_ancestor(Path(where))))
    return MachinesError(code, f"{summary}: {where}" if where else summary, hint=hint.replace("{there}", there), where=where)


def _find_folder_on_full_disk(folders: Iterable[Path]) -> str:
    """Return the first directory whose disk is almost full, or "". A failed write does not report where it failed."""
    for folder in (*folders, Path(tempfile.gettempdir()), Path()):
        if shutil.disk_usage(find_existing_ancestor(folder)).free < _MIN_FREE_BYTES:
            return str(folder)
    return ""


def _is_cwd_deleted() -> bool:
    try:
        os.getcwd()
    except FileNotFoundError:
        return True
    return False
