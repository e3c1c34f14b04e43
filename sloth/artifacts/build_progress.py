"""One progress bar for all builds of a run, with an estimate of the remaining time."""

from __future__ import annotations

import os
import time
from collections.abc import Callable

from sloth.contracts.provider import Emit
from sloth.model.progress_event_types import Event
from sloth.model.text_formatting import format_estimate

TITLE = "build from source"
_REPORT_INTERVAL = 0.5  # seconds between two progress events
_TRUSTED_SHARE = 0.2  # share of the work after which the pace so far says more than an estimate
# Downloads, links and chains of imports leave processors idle: two cores did 1.6 CPU seconds a second (docs/benchmarks.md).
_SERIAL_SHARE = 0.25


def count_cpu_cores() -> int:
    """Number of processors that this process may use."""
    return len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1  # not on macOS


def _estimate_busy_cores() -> float:
    """Estimate how many processors a build keeps busy, by Amdahl's law."""
    return 1 / (_SERIAL_SHARE + (1 - _SERIAL_SHARE) / count_cpu_cores())


class BuildProgress:
    """Tracks build progress in CPU seconds of the reference machine. `pace` converts those to CPU seconds of this machine."""

    def __init__(self, emit: Emit, total: float, pace: float, check: Callable[[], None] = lambda: None) -> None:
        self._emit = emit
        self._total = total
        self._known = pace
        self._check = check  # raises what went wrong beside the build
        self._began = time.monotonic()
        self._reported_at = 0.0
        self.done = 0.0

    def add(self, work: float, what: str) -> None:
        """Record finished work and the current item. Reports at most twice a second."""
        self.done = min(self.done + work, self._total)
        now = time.monotonic()
        if now - self._reported_at >= _REPORT_INTERVAL:
            self._reported_at = now
            self.report(what)

    def correct(self, more: float) -> None:
        """Correct the expected total."""
        self._total += more

    def report(self, what: str) -> None:
        """Report the current item. Raises the failure of a background job."""
        self._check()
        left = format_estimate(self.left())
        self._emit(Event(kind="progress", title=TITLE, detail=f"{what}, {left} left", done=self.done, total=self._total))

    def left(self) -> float:
        """Return the remaining seconds. The estimate relies more on the measured speed as the build proceeds."""
        return (self._total - self.done) * self.pace() / _estimate_busy_cores()

    def pace(self) -> float:
        """CPU seconds on this machine per unit of work."""
        weight = min(1.0, self.done / (_TRUSTED_SHARE * self._total)) if self._total else 0.0
        seen = (time.monotonic() - self._began) * _estimate_busy_cores() / self.done if self.done else 0.0
        return (1 - weight) * self._known + weight * seen

    def finish(self) -> None:
        self._emit(Event(kind="progress", title=TITLE, detail="done", done=self._total or 1, total=self._total or 1))
