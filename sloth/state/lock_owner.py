"""The owner of a lock, and whether its process is alive."""

from __future__ import annotations

import json
import os
import socket
import time
from dataclasses import asdict, dataclass, fields, replace
from functools import cache
from pathlib import Path
from typing import Literal

from sloth.model.cli_command_catalogue import get_command_for_verb
from sloth.model.identify_change_author import MAINTENANCE, NODE_VARIABLE, find_user, person

EXPIRY = 60.0  # seconds without a heartbeat by the clock of the place, after which an owner elsewhere may be dead
WAIT_HINT = "wait for that run, then run the same command again"


@dataclass(frozen=True, kw_only=True)
class Owner:
    """Content of a lock file. Times are Unix seconds of the owner's clock: never compare them with another clock."""

    user: str
    host: str
    pid: int
    started: str  # of the process; tells a reused pid apart
    verb: str
    since: float
    heartbeat: float
    place: str = ""  # boot and pid namespace: within one place, a pid means the same process

    def as_json(self) -> bytes:
        return json.dumps(asdict(self)).encode()

    def is_same_run(self, other: Owner | None) -> bool:
        """Whether both are the same run of the same process."""
        keys = ("host", "place", "pid", "started", "since")
        return other is not None and all(getattr(self, key) == getattr(other, key) for key in keys)

    def seen(self) -> Literal["", "alive", "dead"]:
        """Return "alive" or "dead" if the owner's process runs on this machine, or "" if it runs elsewhere."""
        if self.place != get_pid_namespace_id() or self.host != socket.gethostname():
            return ""
        started = read_process_start_time(self.pid)
        return "alive" if started and started == self.started else "dead"

    @property
    def age(self) -> float:
        """Seconds since the owner took the lock, by the owner's clock."""
        return max(0.0, (time.time() if self.seen() == "alive" else self.heartbeat) - self.since)

    def seems_alive(self) -> bool:
        """Guess without waiting whether the owner is alive. The guess is too weak a reason to take over the lock."""
        seen = self.seen()
        return seen == "alive" if seen else abs(time.time() - self.heartbeat) <= EXPIRY

    def in_words(self) -> str:
        """Description for messages."""
        return f"{self.user} on {self.host} (pid {self.pid}, `{get_command_for_verb(self.verb)}`)"


_UNKNOWN = Owner(user="somebody", host="another machine", pid=0, started="", verb="", since=0.0, heartbeat=0.0, place="unknown")


def make_current_owner(verb: str) -> Owner:
    """Owner data of this process."""
    now, pid = time.time(), os.getpid()
    return Owner(
        user=MAINTENANCE if os.environ.get(NODE_VARIABLE) else find_user(),
        host=socket.gethostname(),
        pid=pid,
        started=read_process_start_time(pid),
        verb=verb,
        since=now,
        heartbeat=now,
        place=get_pid_namespace_id(),
    )


def whoami() -> str:
    """Return user@host. Unlike the author of a change, the value stays the same for all runs of a pipeline on one computer."""
    return person()


def parse_owner(text: bytes) -> Owner | None:
    """Parse the owner; None for a lock that a dead process left incomplete.

    A newer sloth may write other fields. The place is then unknown, and only the heartbeat shows whether the owner is alive.
    """
    try:
        found = json.loads(text)
    except (ValueError, RecursionError):
        return None
    if not found or not isinstance(found, dict):
        return None
    kinds: dict[str, type | tuple[type, ...]] = {"str": str, "int": int, "float": (int, float)}
    known = {f.name: found[f.name] for f in fields(Owner) if isinstance(found.get(f.name), kinds[str(f.type)])}
    if known.keys() >= {f.name for f in fields(Owner) if f.name != "place"}:
        return Owner(**known)
    return replace(_UNKNOWN, **{"since": known.get("heartbeat", 0.0), **known, "place": _UNKNOWN.place})


@cache
def get_pid_namespace_id() -> str:
    """Identifies the boot and the pid namespace in which pids are valid. Empty without /proc."""
    try:
        boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
        return f"{boot} {os.readlink('/proc/self/ns/pid')}"
    except OSError:
        return ""


def read_process_start_time(pid: int) -> str:
    """Start time of a process in clock ticks since boot (proc(5), stat: fields 3 and 22); empty if it ended or is a zombie."""
    try:
        words = Path(f"/proc/{pid}/stat").read_text(errors="replace").rpartition(")")[2].split()
        return "" if words[0] in "ZX" else words[19]
    except (OSError, IndexError):
        return _probe_pid_with_signal(pid)


def _probe_pid_with_signal(pid: int) -> str:
    """Fallback without /proc (macOS): only whether the process is alive."""
    if Path("/proc/self").exists():
        return ""
    try:
        os.kill(pid, 0)
    except PermissionError:
        return "alive"
    except (OSError, OverflowError):
        return ""
    return "alive"
