"""Handles Pulumi's lock on a stack: waits for a live run, removes the lock of a dead run, and reports any other lock.

The engine's locks on plain storage never expire and name their creator (pulumi/pulumi, pkg/backend/diy/lock.go). A killed run of
sloth leaves its engine to finish, so the lock often disappears within seconds.
"""

from __future__ import annotations

import re
import socket
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from urllib.parse import unquote, urlsplit

from sloth.errors import StateError
from sloth.model.progress_event_types import Activity, Event
from sloth.pulumi.translate_progress_events import Emit
from sloth.state.lock_owner import read_process_start_time

LOCK_WAIT_SECONDS = 120.0  # seconds for a living holder to finish
# Seconds after which a lock of another host is a dead run's. Whoever changes something has the cluster's own lock, which a living
# run would hold; and a killed run's engine begins nothing new: at most it waits for the cloud, which then refuses others as busy.
ABANDONED_LOCK_SECONDS = 2700.0
_URL = re.compile(r"^\s*(\S+/locks/\S+\.json(?:\?\S*)?): created by", re.MULTILINE)
_LINE = re.compile(r"created by (?P<user>\S+?)@(?P<host>\S+) \(pid (?P<pid>\d+)\) at (?P<at>\S+)")


class LockHolders:
    """Handles the stack locks that one Pulumi operation runs into."""

    def __init__(
        self, cloud: str, emit: Emit, patience: float = LOCK_WAIT_SECONDS, sweep: Callable[[], Sequence[str]] = tuple
    ) -> None:
        """Set up the lock handling. `sweep` removes the locks of dead Pulumi processes and returns their owners."""
        self._cloud, self._emit, self._sweep = cloud, emit, sweep
        self._deadline = time.monotonic() + patience
        self._reported = False

    def gone(self, text: str) -> bool:
        """Return whether all lock holders in Pulumi's message `text` are dead, so that their locks can be removed.

        If a holder is still running on this machine, wait briefly and return False, so that the caller retries. Raises StateError
        if the holder runs for too long or runs on another machine.
        """
        found = [match.groupdict() for match in _LINE.finditer(text)]
        here = [holder for holder in found if holder["host"] == socket.gethostname()]
        away = len(found) > len(here)
        if away and (gone := self._sweep()):
            self._report_takeover(gone[0])
            return False
        if found and not away and not any(is_pulumi_running(int(holder["pid"])) for holder in here):
            self._report_takeover(_describe_holder(found[0]))
            return True
        if away or not found or time.monotonic() > self._deadline:
            raise self._build_locked_error(found, text)
        if not self._reported:
            self._reported = True
            self._emit(
                Event(
                    kind="note", title=Activity(f"{self._cloud}: waiting for another run to finish ({_describe_holder(here[0])})")
                )
            )
        time.sleep(0.5)
        return False

    def _report_takeover(self, who: str) -> None:
        self._emit(Event(kind="note", title=f"{self._cloud}: took over the lock of a dead run ({who})"))

    def forget(self, text: str) -> None:
        """Delete the lock files named in Pulumi's message `text`. Raises StateError if they are not local files."""
        urls = _URL.findall(text)
        files = [Path(unquote(urlsplit(url).path)) for url in urls if url.startswith("file://")]
        if not files or len(files) < len(urls):
            raise self._build_locked_error([], "\n".join(urls) or text)
        for file in files:
            file.unlink(missing_ok=True)

    def _build_locked_error(self, found: list[dict[str, str]], text: str) -> StateError:
        who = ", ".join(map(_describe_holder, found)) or "another run"
        return StateError(
            "engine/locked",
            f"{self._cloud}: {who} is changing this cluster's machines",
            detail=text.strip().splitlines()[-1] if not found else "",
            hint="sloth unlock",
        )


def is_pulumi_running(pid: int) -> bool:
    """Return whether a Pulumi process has this PID. After a reboot, the PID often belongs to another program."""
    if not read_process_start_time(pid):
        return False
    try:
        return Path(f"/proc/{pid}/comm").read_text(encoding="utf-8", errors="replace").startswith("pulumi")
    except FileNotFoundError:
        return not Path("/proc/self").exists()


def _describe_holder(holder: dict[str, str]) -> str:
    return f"{holder['user']}@{holder['host']}, process {holder['pid']}, since {holder['at']}"
