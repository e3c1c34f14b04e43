"""Manages the files of an audit log: the current `audit.jsonl`, rotated files named after their lines, and the head file.

The head file records where the log begins and its minimum length, so that lines removed from either end are detected. The head
file is written only after the lines that it covers have reached the disk.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import msgspec

from sloth.files.msgspec_thread_safety import prepare
from sloth.files.path_exists import is_dir
from sloth.kube.audit.hash_chain import START, ZERO_HASH, ChainPosition

CURRENT = "audit.jsonl"
_OLD = re.compile(r"audit\.(\d{12})-(\d{12})\.jsonl")


@dataclass(frozen=True, slots=True)
class Head:
    """The extent of the log: `before` is the position before the first kept line, `last` the newest line known to be on disk."""

    before: ChainPosition = START
    last: ChainPosition = START


class _Text(msgspec.Struct):
    before: int
    before_hash: str
    last: int
    last_hash: str


def list_rotated_files(folder: Path) -> list[Path]:
    """Return the rotated files, oldest first."""
    return sorted(path for path in folder.iterdir() if _OLD.fullmatch(path.name)) if is_dir(folder) else []


def format_rotated_name(first: int, last: int) -> str:
    """Return the name of the rotated file that holds the lines `first` to `last`."""
    return f"audit.{first:012}-{last:012}.jsonl"


def parse_last_line_number(path: Path) -> int:
    """Return the number of the last line of a rotated file, read from the file's name."""
    found = _OLD.fullmatch(path.name)
    return int(found[2]) if found else 0


def read_head(folder: Path) -> Head | None:
    """Read the head file. Return None if the file is missing or cannot be decoded. Raises OSError."""
    try:
        text = msgspec.json.decode((folder / "head").read_bytes(), type=prepare(_Text))
    except (FileNotFoundError, msgspec.DecodeError, UnicodeDecodeError):
        return None
    return Head(ChainPosition(text.before, text.before_hash or ZERO_HASH), ChainPosition(text.last, text.last_hash or ZERO_HASH))


def write_head(folder: Path, head: Head) -> None:
    """Overwrite the head file. It has a fixed length within one sector, so a crash leaves the old or new head. Raises OSError."""
    text = msgspec.json.encode(_Text(head.before.seq, head.before.hash, head.last.seq, head.last.hash)).ljust(255) + b"\n"
    handle = os.open(folder / "head", os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC | os.O_NOFOLLOW, 0o600)
    try:
        os.pwrite(handle, text, 0)
    finally:
        os.close(handle)


@contextlib.contextmanager
def lock_log(folder: Path, *, shared: bool = False) -> Iterator[None]:
    """Hold flock(2) on the log's lock file: one writer at a time, of any process and thread. Raises OSError."""
    handle = os.open(folder / "lock", os.O_RDWR | os.O_CREAT | os.O_CLOEXEC | os.O_NOFOLLOW, 0o600)
    try:
        fcntl.flock(handle, fcntl.LOCK_SH if shared else fcntl.LOCK_EX)
        yield
    finally:
        os.close(handle)


def sync_directory(folder: Path) -> None:
    """Sync the directory, so that new and renamed files survive a power cut. Raises OSError."""
    handle = os.open(folder, os.O_RDONLY | os.O_CLOEXEC)
    try:
        os.fsync(handle)
    finally:
        os.close(handle)


def open_current(folder: Path) -> int:
    """Open the current log file for appending, and restrict its mode to 0600. Raises OSError."""
    flags = os.O_RDWR | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC | os.O_NOFOLLOW
    handle = os.open(folder / CURRENT, flags, 0o600)
    if os.fstat(handle).st_mode & 0o077:
        os.fchmod(handle, 0o600)
    return handle


def read_last_line(handle: int, size: int) -> tuple[bytes, bytes]:
    """Return the last complete line and the bytes after it, which exist only if a crash cut a line short."""
    block = 8192
    while True:
        at = max(0, size - block)
        data = os.pread(handle, size - at, at)
        whole, newline, fragment = data.rpartition(b"\n")
        line = whole.rpartition(b"\n")
        if at == 0 or (newline and line[1]):
            return (line[2] if newline else b""), fragment
        block *= 4
