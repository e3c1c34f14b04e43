"""Tell a slow suite or test from one that hangs."""

from __future__ import annotations

import os
import signal
import subprocess
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from types import FrameType

VARIABLE = "SLOTH_TEST_PROGRESS"  # names the file that grows with each finished test


def stretch_limit(seconds: float) -> float:
    """Return a time limit, multiplied by the number of processes that compete for each processor."""
    return seconds * max(1, max(os.getloadavg()) / (os.cpu_count() or 1))


def stretch_alarm(seconds: float) -> None:
    """Put off the alarm that was just set to these seconds, as far as the machine's load explains the delay."""
    started = time.monotonic()
    ring = signal.getsignal(signal.SIGALRM)

    def ring_or_wait(number: int, frame: FrameType | None) -> None:
        left = started + stretch_limit(seconds) - time.monotonic()
        if left > 0:
            signal.setitimer(signal.ITIMER_REAL, left)
        elif callable(ring):
            ring(number, frame)

    signal.signal(signal.SIGALRM, ring_or_wait)


def count_cpu_ticks(session: int) -> int:
    """Return the processor time of a session's processes and their finished children; 0 without /proc."""
    ticks = 0
    for pid in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):  # it has just ended
            fields = (pid / "stat").read_bytes().rpartition(b")")[2].split()
            if int(fields[3]) == session:
                ticks += sum(map(int, fields[11:15]))
    return ticks


def wait_while_progressing(process: subprocess.Popen[bytes], measure: Callable[[], int], limit: float) -> int:
    """Return the exit code. Raises TimeoutExpired if `measure` stays the same for `limit` seconds."""
    before, since = measure(), time.monotonic()
    while True:
        try:
            return process.wait(limit / 20)
        except subprocess.TimeoutExpired:
            now = measure()
            if now != before:
                before, since = now, time.monotonic()
            elif time.monotonic() - since > stretch_limit(limit):
                raise
