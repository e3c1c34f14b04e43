"""The files of one run. The server writes `run.json`; the run's processes write the rest."""

from __future__ import annotations

import fcntl
import os
import signal
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import msgspec

from sloth.files.atomic_write import replace_file
from sloth.files.msgspec_thread_safety import prepare

CONFIRMATION_CODES = ("usage/no-terminal", "volumes/would-be-lost", "addons/data-loss")
_MOST_BYTES = 1 << 20  # of lines at a time


class Start(msgspec.Struct, frozen=True, kw_only=True):
    """Describes the start of a run: the command, the user who started it, and the plan and confirmations that it rests on."""

    cluster: str
    title: str
    by: str
    request: dict[str, Any]
    words: list[str]  # after `sloth`, without the options that select the cluster
    at: datetime
    preview: bool = False  # it changes nothing: a plan, or a command that stops at its question
    basis: str = ""  # digest of the spec and the record's revision
    plan: dict[str, Any] = {}  # what its command needs of the confirmed plan
    confirmed: list[str] = []  # digests of the questions that got a yes
    lose_volumes: bool = False
    shown_losses: list[str] | None = None  # digests; a confirmed run may cause no other loss
    notes: list[str] = []  # edits of the spec that go with it
    digest: str = ""  # of the waiting plan by which it can be confirmed
    new_spec: str = ""  # the file that a confirmation creates
    edited_spec: str = ""  # the file that a confirmation rewrites
    needs_pull_request: bool = False
    continues: str = ""  # the first run of the work that this run continues
    pool_size: int = 0  # the count that `nodes-add` gives its pool
    machines: dict[str, list[str]] = {}  # node -> the keys of the machine that `nodes-replace` deletes


class End(msgspec.Struct, frozen=True):
    """The exit code and the end time of a run. `exit` is negative if a signal ended the command."""

    exit: int
    at: datetime


@dataclass(frozen=True)
class RunFolder:
    """The directory of one run. The methods raise OSError, also if the run has been pruned in the meantime."""

    path: Path

    @property
    def id(self) -> str:
        return self.path.name

    @property
    def draft(self) -> Path:
        """The path of the edited spec files that the plan reads.

        The edited files contain the spec's secrets, and are deleted when the command ends.
        """
        return self.path / "draft.json"

    def read_start(self) -> Start:
        return msgspec.json.decode((self.path / "run.json").read_bytes(), type=prepare(Start))

    def write_start(self, start: Start) -> None:
        replace_file(self.path / "run.json", msgspec.json.encode(start))

    def read_end(self) -> End | None:
        try:
            return msgspec.json.decode((self.path / "end.json").read_bytes(), type=prepare(End))
        except FileNotFoundError:
            return None

    def write_end(self, code: int) -> None:
        replace_file(self.path / "end.json", msgspec.json.encode(End(code, datetime.now(UTC))))

    def read_result(self) -> dict[str, Any]:
        """Return the JSON envelope that the command printed, or an empty dict if the command printed none."""
        try:
            return msgspec.json.decode((self.path / "result.json").read_bytes(), type=dict[str, Any])
        except (msgspec.DecodeError, UnicodeDecodeError, FileNotFoundError):
            return {}

    def read_lines(self, offset: int, limit: int) -> tuple[list[bytes], int]:
        """Return complete lines from the byte `offset` on, and the offset after these lines."""
        lines: list[bytes] = []
        size = 0
        with (self.path / "lines.jsonl").open("rb") as stream:
            stream.seek(offset)
            while len(lines) < limit and size < _MOST_BYTES and (line := stream.readline()).endswith(b"\n"):
                lines.append(line)
                size += len(line)
        return lines, offset + size

    def read_last_write(self) -> datetime:
        return datetime.fromtimestamp((self.path / "lines.jsonl").stat().st_mtime, UTC)

    def create(self, name: str) -> int:
        """Open a new private file for writing. Raises FileExistsError."""
        return os.open(self.path / name, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)

    def is_running(self) -> bool:
        """Return whether a process of the run holds the lock.

        Unlike a PID, the lock never belongs to another program, even after a reboot.
        """
        with (self.path / "lock").open("rb") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                return True
        return False

    @property
    def was_stopped(self) -> bool:
        return (self.path / "stop").exists()

    def interrupt(self) -> None:
        """Send Ctrl-C to the run's process group, as a terminal does. A group's ID is not reused while the group has a member."""
        (self.path / "stop").touch(0o600)
        group = (self.path / "lock").read_text()
        if group and self.is_running():
            with suppress(ProcessLookupError):
                os.killpg(int(group), signal.SIGINT)

    def read_next_run_id(self) -> str:
        """Return the ID of the run that this run's confirmation started, or "" if there is none."""
        try:
            return (self.path / "next").read_text()
        except FileNotFoundError:
            return ""
