"""Checks of the machine: Python, directories, disk, memory, clock."""

from __future__ import annotations

import shutil
import stat
import sys
from pathlib import Path

from sloth.files.directory_helpers import folder_exists
from sloth.operations.doctor.finding_and_context_types import Context, Finding

_MIN_DISK_GIB = 12  # GiB: packages and node image 2, artifacts and their build 6, nodes and room to breathe
_MIN_MEMORY_GIB = 2  # GiB: three idle nodes with Kubernetes take 1.5
_GIB = 1 << 30


def check_python(context: Context) -> Finding:
    """Check that Python is new enough."""
    version = ".".join(map(str, sys.version_info[:3]))
    return Finding(
        id="python",
        title="Python 3.11 or newer",
        ok=sys.version_info >= (3, 11),
        detail=version,
        hint="install Python 3.11 or newer, and install sloth again with it",
    )


def data_dir(context: Context) -> Finding:
    """Check that the data directory is private and writable."""
    path, title = context.data_dir, "data directory is private"
    try:
        if not folder_exists(path):
            return Finding(id="data-dir", title=title, ok=True, checked=False, detail=f"{path} will be created when needed")
    except OSError as error:
        return Finding(id="data-dir", title=title, ok=False, detail=str(error), hint=f"ls -ld {error.filename or path}")
    info = path.stat()
    mode = stat.S_IMODE(info.st_mode)
    if info.st_uid != context.uid:
        return Finding(
            id="data-dir",
            title=title,
            ok=False,
            detail=f"{path} belongs to user {info.st_uid}; you are {context.uid}",
            hint="fill in `export SLOTH_DATA_DIR=DIRECTORY`",
        )
    private = mode & 0o077 == 0 and mode & 0o700 == 0o700
    return Finding(
        id="data-dir",
        title=title,
        ok=private,
        detail=f"{path} has mode {mode:04o}",
        fix=f"change the mode of {path} to 0700",
        hint=f"chmod 0700 {path}",
        commands=(("chmod", "0700", str(path)),),
    )


def check_disk(context: Context) -> Finding:
    """Check the free disk space for images and the state."""
    paths = [_find_existing_ancestor(context.data_dir)]
    docker = context.path("var/lib/docker")
    if context.local and context.linux:
        paths.append(_find_existing_ancestor(docker))
    free, where = min((shutil.disk_usage(path).free / _GIB, path) for path in paths)
    need = _MIN_DISK_GIB if context.local else 1
    return Finding(
        id="disk",
        title=f"{need} GiB of free disk space",
        ok=free >= need,
        detail=f"{free:.1f} GiB on {where}",
        hint="docker system df" if context.local else f"free some space on {where}",
    )


def check_memory(context: Context) -> Finding:
    """Check the free memory for three nodes."""
    lines = (line.split() for line in context.read("proc/meminfo").splitlines())
    available = next((int(words[1]) / (1 << 20) for words in lines if words[:1] == ["MemAvailable:"]), None)
    known = available is not None
    return Finding(
        id="memory",
        title=f"{_MIN_MEMORY_GIB} GiB of free memory",
        ok=not known or available >= _MIN_MEMORY_GIB,  # type: ignore[operator]
        checked=known,
        detail=f"{available:.1f} GiB" if known else "cannot be determined here",
        hint="stop other programs, or use fewer nodes",
        required=False,
    )


def check_clock(context: Context) -> Finding:
    """Check time synchronization, which certificates and etcd need."""
    status, text = context.ask("timedatectl", "show", "--property=NTPSynchronized", "--value")
    known = status == 0 and text in ("yes", "no")
    return Finding(
        id="clock",
        title="clock is synchronized",
        ok=not known or text == "yes",
        checked=known,
        detail=f"NTPSynchronized={text}" if known else "cannot be determined here",
        fix="turn on time synchronization",
        hint="timedatectl set-ntp true",
        commands=(("timedatectl", "set-ntp", "true"),),
        required=False,
    )


def _find_existing_ancestor(path: Path) -> Path:
    return next(ancestor for ancestor in (path, *path.parents) if ancestor.exists())
