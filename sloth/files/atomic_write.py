"""Writes files crash-safely (temporary file, sync, rename), and locks files with flock(2) while they are read and changed."""

from __future__ import annotations

import errno
import fcntl
import os
import re
import secrets
import shlex
import stat
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from sloth.errors import StateError
from sloth.files.data_and_cache_directories import find_existing_ancestor
from sloth.files.directory_helpers import private

_FULL = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)
_MOUNTED = (errno.EBUSY, errno.EXDEV)  # a file that is a mount point, as in containers, can be written but not replaced


@contextmanager
def write_temp_file(path: Path, data: bytes) -> Iterator[Path]:
    """Yield a temporary file next to `path`, with mode 0600 and `data` synced to disk. Raises OSError.

    The file is locked while in use, and is deleted afterwards unless it was renamed. Unlocked temporary files are leftovers of
    killed processes, and are deleted first.
    """
    with _open_temp_file(path, data) as (aside, _):
        yield aside


@contextmanager
def _open_temp_file(path: Path, data: bytes) -> Iterator[tuple[Path, int]]:
    _delete_stale_temp_files(path)
    aside, handle = _create_locked_temp_file(path)
    try:
        with os.fdopen(handle, "wb") as stream:
            stream.write(data)
            stream.flush()
            os.fsync(stream.fileno())
            yield aside, handle
    finally:
        aside.unlink(missing_ok=True)


def _create_locked_temp_file(path: Path) -> tuple[Path, int]:
    while True:
        aside = path.with_name(f".{path.name}.{secrets.token_hex(4)}.new")
        handle = os.open(aside, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        with suppress(OSError):  # a file system without locks: nobody can sweep there, either
            fcntl.flock(handle, fcntl.LOCK_EX)
        if _is_same_file(aside, handle):
            return aside, handle
        os.close(handle)  # it was swept before it was locked


def _delete_stale_temp_files(path: Path) -> None:
    left = re.compile(rf"\.{re.escape(path.name)}\.[0-9a-f]{{8}}\.new")
    with suppress(OSError):
        for name in filter(left.fullmatch, os.listdir(path.parent)):
            with suppress(OSError), (path.parent / name).open("rb") as stream:
                fcntl.flock(stream, fcntl.LOCK_EX | fcntl.LOCK_NB)
                (path.parent / name).unlink()


def replace_file(path: Path, data: bytes) -> None:
    """Replace the content of `path` atomically; a link stays a link. Raises OSError."""
    real = path.resolve()
    with write_temp_file(real, data) as aside:
        os.replace(aside, real)
    sync_folder(real.parent)


def rewrite_file(path: Path, data: bytes) -> None:
    """Replace the content of a user's file, and keep its mode, owner and links. A new file gets mode 0600.

    The change is atomic, unless the file is a mount point or the replacement cannot be given the same owner. In those cases, the
    file is overwritten in place. Raises OSError.
    """
    real = path.resolve()
    with _open_temp_file(real, data) as (aside, handle):  # also shows that there is room for the content
        keeps_owner = _copy_permissions(real, handle)
        if not keeps_owner and os.access(real, os.W_OK):
            real.write_bytes(data)
            return
        try:
            os.replace(aside, real)
        except OSError as error:
            if error.errno not in _MOUNTED:
                raise
            real.write_bytes(data)
            return
    sync_folder(real.parent)


def _copy_permissions(path: Path, handle: int) -> bool:
    """Give an open file the mode, group and owner of `path`. Return False if the group or the owner still differs."""
    try:
        old = path.stat()
    except FileNotFoundError:
        return True
    with suppress(OSError):  # only root can change a file's owner
        os.fchown(handle, -1, old.st_gid)
        os.fchown(handle, old.st_uid, -1)
    os.fchmod(handle, stat.S_IMODE(old.st_mode))
    new = os.fstat(handle)
    return (new.st_uid, new.st_gid) == (old.st_uid, old.st_gid)


def create_file(path: Path, data: bytes) -> None:
    """Create `path` atomically with this content. Raises FileExistsError, OSError."""
    with write_temp_file(path, data) as aside:
        try:
            os.link(aside, path)  # unlike a rename, this fails if the name is taken
        except FileExistsError:
            raise
        except OSError:  # no hard links here
            with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as stream:
                stream.write(data)
    sync_folder(path.parent)


def link_or_copy(path: Path, copy: Path) -> None:
    """Copy `path` to `copy`, as a hard link if possible. Raises OSError."""
    copy.unlink(missing_ok=True)
    try:
        os.link(path, copy)
    except OSError:
        replace_file(copy, path.read_bytes())


def sync_folder(folder: Path) -> None:
    """Sync the folder, so that renames survive a power failure."""
    handle = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(handle)
    finally:
        os.close(handle)


@contextmanager
def hold_flock(path: Path, waiting: Callable[[], None] = lambda: None) -> Iterator[None]:
    """Hold flock(2) on `path`, which is created if missing. Calls `waiting` before waiting for another holder.

    If the file was deleted during the wait, a new file is created and locked.
    """
    while True:
        private(path.parent)
        try:
            handle = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        except FileNotFoundError:  # the folder was deleted in between
            continue
        try:
            try:
                fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                waiting()
                fcntl.flock(handle, fcntl.LOCK_EX)
            if _is_same_file(path, handle):
                yield
                return
        finally:
            os.close(handle)


def _is_same_file(path: Path, handle: int) -> bool:
    with suppress(FileNotFoundError):
        return os.path.samestat(os.fstat(handle), path.stat())
    return False


@contextmanager
def explain_read_errors(folder: Path) -> Iterator[None]:
    """Convert errors on reading to StateError: `state/unreadable`."""
    try:
        yield
    except OSError as error:
        raise StateError(
            "state/unreadable",
            f"cannot read {folder}: {error.strerror or error}",
            detail=str(error),
            where=str(folder),
            hint=f"ls -ld {shlex.quote(str(error.filename or find_existing_ancestor(folder)))}",
        ) from error


@contextmanager
def explain_write_errors(folder: Path) -> Iterator[None]:
    """Convert errors on writing to StateErrors: `state/disk-full`, `state/not-writable`."""
    try:
        yield
    except OSError as error:
        about = f"{error.strerror or error}: {error.filename or folder}"
        there = shlex.quote(str(find_existing_ancestor(folder)))
        if error.errno in _FULL:
            raise StateError(
                "state/disk-full",
                f"cannot save in {folder}: no space left; earlier data is intact",
                detail=about,
                where=str(folder),
                hint=f"df -h {there}",
            ) from error
        raise StateError(
            "state/not-writable", f"cannot write to {folder}", detail=about, where=str(folder), hint=f"ls -ld {there}"
        ) from error
