"""Writes the operation log, which records started and finished steps as JSON lines so that interrupted runs can be reported.

Each entry reaches the disk before its step runs. Later runs rely on the actual state of the nodes, not on this log. The log grows
linearly with the number of steps, and threads that write at the same time share one fsync.
"""

from __future__ import annotations

import json
import os
import secrets
import threading
import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

from sloth.errors import StateError
from sloth.files.directory_helpers import private
from sloth.model.cli_command_catalogue import get_command_for_verb
from sloth.model.redaction import redact

_ROTATION_BYTES = 4 << 20  # the size in bytes at which the log is rotated; one old file is kept


class Recorder(Protocol):
    """The interface for recording a run in the operation log."""

    def begin(self, verb: str) -> None:
        """Record the start of a run."""

    def before(self, phase: str, node: str, titles: Iterable[str]) -> None:
        """Record the steps that are about to change a node, and return once the entries are on disk."""

    def after(self, phase: str, node: str, outcomes: Iterable[tuple[str, bool, bool]]) -> None:
        """Record finished steps. Each outcome contains the title, whether the step succeeded, and whether it made a change."""

    def finish(self, outcome: str) -> None:
        """Record the end of the run. `outcome` is `ok` or an error code."""


class NullOperationLog:
    """A recorder that discards everything. It is used for runs that change nothing, such as dry runs."""

    def begin(self, verb: str) -> None:
        """Do nothing."""

    def before(self, phase: str, node: str, titles: Iterable[str]) -> None:
        """Do nothing."""

    def after(self, phase: str, node: str, outcomes: Iterable[tuple[str, bool, bool]]) -> None:
        """Do nothing."""

    def finish(self, outcome: str) -> None:
        """Do nothing."""


class Journal:
    """Writes the operation log to an append-only file with mode 0600. Raises StateError if the file cannot be written."""

    def __init__(self, path: Path, run: str = "") -> None:
        """Open the log. `run` is the ID that is written in every line, and defaults to a random ID."""
        self.path = path
        self.run = run or secrets.token_hex(4)
        self._changed = threading.Condition()
        self._lines: list[bytes] = []
        self._queued = 0
        self._durable = 0
        self._busy = False
        self._error: OSError | None = None
        self._file = self._open()

    def begin(self, verb: str) -> None:
        """Record the start of a run."""
        self._append([{"kind": "run", "verb": verb, "pid": os.getpid()}])

    def before(self, phase: str, node: str, titles: Iterable[str]) -> None:
        """Record the steps that are about to change a node, and return once the entries are on disk."""
        self._append({"kind": "before", "phase": phase, "node": node, "step": title} for title in titles)

    def after(self, phase: str, node: str, outcomes: Iterable[tuple[str, bool, bool]]) -> None:
        """Record finished steps. Each outcome contains the title, whether the step succeeded, and whether it made a change."""
        self._append(
            {"kind": "after", "phase": phase, "node": node, "step": title, "ok": ok, "changed": changed}
            for title, ok, changed in outcomes
        )

    def finish(self, outcome: str) -> None:
        """Record the end of the run. `outcome` is `ok` or an error code."""
        self._append([{"kind": "end", "outcome": outcome}])

    def close(self) -> None:
        os.close(self._file)

    def _open(self) -> int:
        try:
            private(self.path.parent)
            if self.path.exists() and self.path.stat().st_size > _ROTATION_BYTES:
                self.path.replace(self.path.with_suffix(".old" + self.path.suffix))
            file = os.open(self.path, os.O_RDWR | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC, 0o600)
            os.fchmod(file, 0o600)
            size = os.fstat(file).st_size
            if size and os.pread(file, 1, size - 1) != b"\n":
                os.write(file, b"\n")  # terminate the partial line of a run that was killed while writing
        except OSError as error:
            raise self._build_write_error(error) from error
        return file

    def _append(self, entries: Iterable[Mapping[str, Any]]) -> None:
        stamp = {"at": round(time.time(), 3), "run": self.run}
        lines = [_encode_entry({**stamp, **entry}) for entry in entries]
        if not lines:
            return
        with self._changed:
            self._lines += lines
            self._queued += len(lines)
            mine = self._queued
            while self._durable < mine and self._error is None:
                if self._busy:
                    self._changed.wait()
                else:
                    self._flush()
            if self._error is not None:
                raise self._build_write_error(self._error)

    def _flush(self) -> None:
        """Write the queued lines to disk. The caller must hold the lock.

        The lock is released during the write, so that other threads can queue lines for the next flush.
        """
        lines, upto = self._lines, self._queued
        self._lines, self._busy = [], True
        self._changed.release()
        error = None
        try:
            _write_and_sync(self._file, b"".join(lines))
        except OSError as raised:
            error = raised
        self._changed.acquire()
        self._busy = False
        self._error = error
        if error is None:
            self._durable = upto
        self._changed.notify_all()

    def _build_write_error(self, error: OSError) -> StateError:
        return StateError(
            "state/journal-write",
            f"cannot write the operation log {self.path}",
            detail=str(error),
            where=str(self.path),
            hint=f"df -h {self.path.parent}",
        )


def _encode_entry(entry: Mapping[str, Any]) -> bytes:
    masked = {key: redact(value) if isinstance(value, str) else value for key, value in entry.items()}
    return json.dumps(masked, ensure_ascii=False, separators=(",", ":")).encode("utf-8", "replace") + b"\n"


def _write_and_sync(file: int, data: bytes) -> None:
    while data:
        data = data[os.write(file, data) :]
    getattr(os, "fdatasync", os.fsync)(file)  # macOS has only fsync


def read_operation_log(path: Path) -> list[dict[str, Any]]:
    """Read all entries of an operation log, skipping incomplete lines from killed runs. A missing file has no entries."""
    try:
        lines = path.read_bytes().splitlines()
    except FileNotFoundError:
        return []
    entries = []
    for line in lines:
        try:
            entry = json.loads(line)
        except ValueError:
            continue
        if isinstance(entry, dict):
            entries.append(entry)
    return entries


@dataclass(frozen=True)
class InterruptedRun:
    """A run that has no end entry in the operation log."""

    run: str
    verb: str
    at: float  # the start time as a Unix timestamp
    finished: int  # the number of finished steps
    phase: str  # the phase of the last step that started, or "" if no step started
    open: tuple[tuple[str, str], ...]  # the node and title of each step that started but did not finish

    def text(self) -> str:
        """Describe the interrupted run for the user."""
        when = time.strftime("%Y-%m-%d %H:%M", time.localtime(self.at))
        held = ", ".join(f"{node}: {title}" for node, title in self.open[:3])
        more = f" and {len(self.open) - 3} more" if len(self.open) > 3 else ""
        where = f" in “{self.phase}”" if self.phase else ""
        tail = f"; in progress: {held}{more}" if held else ""
        return f"`{get_command_for_verb(self.verb)}` from {when} was interrupted{where} after {self.finished} steps{tail}"


def find_interrupted_run(path: Path) -> InterruptedRun | None:
    """Return the most recent run if it was interrupted, or None otherwise."""
    entries = read_operation_log(path)
    starts = [entry for entry in entries if entry.get("kind") == "run"]
    if not starts:
        return None
    start = starts[-1]
    mine = [entry for entry in entries if entry.get("run") == start.get("run")]
    if any(entry.get("kind") == "end" for entry in mine):
        return None
    begun = {(e.get("node", ""), e.get("step", "")): e for e in mine if e.get("kind") == "before"}
    over = [(e.get("node", ""), e.get("step", "")) for e in mine if e.get("kind") == "after"]
    last = next((str(e.get("phase", "")) for e in reversed(mine) if e.get("kind") == "before"), "")
    still = tuple(key for key in begun if key not in set(over))
    return InterruptedRun(str(start.get("run")), str(start.get("verb")), float(start.get("at", 0)), len(over), last, still)
