"""Reads the entries of the audit log, and verifies that no line was altered."""

from __future__ import annotations

import sys
from collections import OrderedDict
from collections.abc import Iterable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path
from typing import Any, BinaryIO, NamedTuple

import msgspec

from sloth.errors import StateError
from sloth.files.directory_helpers import folder_exists
from sloth.files.path_exists import is_file
from sloth.kube.audit import files
from sloth.kube.audit.hash_chain import ChainPosition, Finding, Verifier, verify_line_hash
from sloth.kube.connection import Connection

_BLOCK_BYTES = 1 << 16
# Calls that wait for the beginning of a longer call. A result whose beginning was never written must not cause a full read.
_MAX_PENDING_CALLS = 2000
_PLAN_ORIGINS = ("assistant", "analytics", "page", "reconcile", "ui")


class Call(NamedTuple):
    """An entry, whose `result` is None if no result was written.

    `line` is the number of its last line, or of its first line if more than `_MAX_PENDING_CALLS` calls lie between the two.
    """

    line: int
    entry: dict[str, Any]


class _LogFile(NamedTuple):
    """A file of the log, with the size that it had when the reading began."""

    path: Path
    size: int
    handle: BinaryIO | None = None

    def open(self) -> AbstractContextManager[BinaryIO]:
        return nullcontext(self.handle) if self.handle else self.path.open("rb")


@dataclass(frozen=True, slots=True)
class Verdict:
    """The result of a verification: the number of lines read, the last valid position, and the first altered line."""

    lines: int
    last: ChainPosition
    finding: Finding | None = None


def verify(folder: Path, anchor: str = "") -> Verdict:
    """Verify every line and the head. `anchor` is the hash of a line that was recorded elsewhere and must be in the log.

    Only the lines that existed at the start are read, so that other processes may write meanwhile. Raises StateError.
    """
    with _open_log_snapshot(folder) as (logs, head):
        if head is None:
            return Verdict(0, ChainPosition(), Finding("head", 1, "the file that tells how long the log is cannot be read"))
        verifier = Verifier(head.before, head.last)
        anchored = not anchor or anchor == head.before.hash
        for each in logs:
            anchored = anchored or any(mark and mark.hash == anchor for mark in map(verify_line_hash, _read_lines(each)))
            verifier.take(each.path.name, _read_lines(each))
    finding = verifier.end(logs[-1].path.name if logs else files.CURRENT)
    if finding is None and not anchored:
        finding = Finding(files.CURRENT, 1, "no line has the recorded hash: the log was replaced")
    return Verdict(verifier.lines, verifier.at, finding)


def entries(folder: Path, *, last_bytes: int = 0) -> Iterator[dict[str, Any]]:
    """Yield the calls of `read_newest`, oldest first. Raises StateError."""
    yield from reversed([call.entry for call in read_newest(folder, last_bytes=last_bytes)])


def read_newest(folder: Path, *, last_bytes: int = 0) -> Iterator[Call]:
    """Yield the calls in descending order of their lines. A request that was part of an approved plan gets the plan's title.

    The log is read only as far as the caller iterates, and at most `last_bytes` from its end. Nothing is verified, and lines
    that cannot be decoded are skipped. Raises StateError.
    """
    titles: dict[str, str] = {}
    for call in _join_results(_decode_newest(folder, last_bytes)):
        if plan := str(call.entry.get("plan") or ""):
            if call.entry.get("title"):
                titles[plan] = call.entry["title"]  # an approval ends after its requests, so it is read first
            elif plan in titles:
                call.entry["title"] = titles[plan]
        yield call


def _join_results(lines: Iterable[dict[str, Any]]) -> Iterator[Call]:
    """Join the `end` and the `begin` of each call. The lines come newest first."""
    queue: OrderedDict[int, Call | None] = OrderedDict()  # None keeps the place of a call whose beginning is still unread
    ends: dict[str, tuple[int, dict[str, Any]]] = {}
    begun: set[str] = set()
    for position, line in enumerate(lines):
        event, name = line.get("event"), str(line.get("id"))
        if event == "call":
            queue[position] = Call(_get_line_number(line), line)
        elif event == "end":
            queue[position], ends[name] = None, (position, line)
        elif event == "begin" and name in ends:
            kept, end = ends.pop(name)
            entry = {**line, "result": end.get("result"), "ms": end.get("ms"), "attempts": end.get("attempts")}
            at, last = (kept, end) if kept in queue else (position, line)
            queue[at] = Call(_get_line_number(last), entry)
        elif event == "begin" and name not in begun:  # a command begins a second time when it learns its cluster
            queue[position] = Call(_get_line_number(line), {**line, "result": None})
        if event == "begin":
            begun.add(name)
        while queue and (queue[next(iter(queue))] or len(queue) > _MAX_PENDING_CALLS):
            if call := queue.popitem(last=False)[1]:
                yield call
    yield from filter(None, queue.values())


def _get_line_number(line: dict[str, Any]) -> int:
    number = line.get("seq")
    return number if isinstance(number, int) else 0


def _decode_newest(folder: Path, last_bytes: int) -> Iterator[dict[str, Any]]:
    left = last_bytes or sys.maxsize
    with _open_log_snapshot(folder) as (logs, _):
        for each in reversed(logs):
            for line in _read_backwards(each, left):
                try:
                    yield msgspec.json.decode(line, type=dict[str, Any])
                except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
                    continue
            if (left := left - each.size) <= 0:
                return


def is_about(entry: dict[str, Any], name: str, connection: Connection) -> bool:
    """Return whether an entry concerns the cluster listed as `name`. Several clusters may share a connection name."""
    return entry.get("cluster") == name or (entry.get("cluster"), entry.get("server")) == (connection.name, connection.server)


def is_by(entry: dict[str, Any], user: str) -> bool:
    """Return whether the user made or approved the entry's change."""
    return entry.get("by") in (user, *(f"{user} via {origin}" for origin in _PLAN_ORIGINS))


def name_action(entry: dict[str, Any]) -> str:
    """Return the verb that people see. sloth's own checks connect to pods too, but must not look like somebody's shell."""
    return "check by sloth" if entry.get("probe") else str(entry.get("verb", ""))


@contextmanager
def _open_log_snapshot(folder: Path) -> Iterator[tuple[list[_LogFile], files.Head | None]]:
    """Yield the files in order, and the head. The current file is opened under the lock, because a rotation renames it."""
    with ExitStack() as stack:
        listed: list[_LogFile] = []
        head: files.Head | None = files.Head()
        try:
            if folder_exists(folder):
                with files.lock_log(folder, shared=True):
                    listed = [_LogFile(path, path.stat().st_size) for path in files.list_rotated_files(folder)]
                    if is_file(current := folder / files.CURRENT):
                        listed.append(_LogFile(current, current.stat().st_size, stack.enter_context(current.open("rb"))))
                    head = files.read_head(folder)
        except OSError as error:
            raise StateError(
                "kube/audit-not-read",
                "cannot read the audit log",
                detail=str(error),
                where=str(folder),
                hint=f"ls -ld {error.filename or folder}",
            ) from error
        yield listed, head


def _read_lines(log: _LogFile) -> Iterator[bytes]:
    with log.open() as file:
        left = log.size - file.seek(0)
        while line := file.readline(left):
            left -= len(line)
            yield line[:-1] if line.endswith(b"\n") else line + b"\n(cut short)"  # never whole, whatever stands in it


def _read_backwards(log: _LogFile, last_bytes: int) -> Iterator[bytes]:
    """Yield the lines of a file, last first. Text after the last newline is an incomplete line, and is marked as cut short."""
    with log.open() as file:
        end = log.size
        first, rest = max(0, end - last_bytes), b"(cut short)"
        while end > first:
            start = file.seek(max(first, end - max(_BLOCK_BYTES, len(rest))))
            rest, *lines = (file.read(end - start) + rest).split(b"\n")
            yield from reversed(lines)
            end = start
        yield rest
