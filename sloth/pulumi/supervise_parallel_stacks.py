"""Runs work on several stacks in parallel, and handles Ctrl-C and Pulumi processes that hang."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Mapping
from typing import Protocol, TypeVar

from sloth.engine.fan_out import fan_out
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.errors import MachinesError
from sloth.model.cloud_plugin_types import LONGEST_WAIT
from sloth.model.timeout_factor import stretched

T = TypeVar("T")
STALL_GRACE_SECONDS = 600.0  # seconds of silence beyond a plugin's own limit, so that the plugin reports what it waited for
STOP_TIMEOUT = 20.0  # seconds that the engine gets to stop after the second interrupt


class Interruptible(Protocol):
    """The operations on the Pulumi command runner that this module needs."""

    def interrupt(self) -> None:
        """Ask every running CLI to stop."""

    def end(self, patience: float) -> None:
        """Stop every running CLI within the given seconds, then kill it."""


class ActivityTimer:
    """Tracks the time of Pulumi's last output. Pulumi prints nothing while a plugin waits, for up to `longest_wait` seconds."""

    def __init__(self, longest_wait: float = LONGEST_WAIT) -> None:
        self.longest_wait = longest_wait
        self._at = time.monotonic()

    def record_output(self) -> None:
        """Record that Pulumi has just printed output."""
        self._at = time.monotonic()

    @property
    def silence(self) -> float:
        """Seconds since the last output."""
        return time.monotonic() - self._at


def run_supervised(
    jobs: Mapping[str, Callable[[], T]],
    command: Interruptible,
    stop: Stop,
    *,
    title: str,
    pulse: ActivityTimer,
    stall: float | None = None,
    width: int = 8,
) -> dict[str, T]:
    """Run all jobs in parallel and return their results in order.

    The first Ctrl-C lets the jobs end cleanly; the second stops the jobs at once. A Pulumi process without output for `stall`
    seconds (by default a little longer than its plugin waits) is stopped, then killed. Raises the jobs' errors, Interrupted, or
    MachinesError for a stopped Pulumi process.
    """
    pulse.record_output()  # an engine that had nothing to do until now was not silent
    stall = stretched(stall or pulse.longest_wait + STALL_GRACE_SECONDS)
    guard = _Watchdog(command, stop, pulse, stall)
    guard.start()
    try:
        return fan_out(jobs, title=title, stop=stop, width=width)  # type: ignore[return-value]  # failures were raised
    except KeyboardInterrupt:
        command.end(STOP_TIMEOUT)
        raise
    except Exception as error:
        if guard.stalled and not stop.requested:
            raise _build_stalled_error(title, stall, error) from error
        raise
    finally:
        guard.over.set()
        guard.join()


class _Watchdog(threading.Thread):
    def __init__(self, command: Interruptible, stop: Stop, pulse: ActivityTimer, stall: float) -> None:
        super().__init__(name="engine-guard", daemon=True)
        self._command, self._stop_token, self._pulse, self._stall = command, stop, pulse, stall
        self.over = threading.Event()
        self.stalled = False

    def run(self) -> None:
        announced = False
        while not self.over.wait(0.1):
            if self._stop_token.requested and not announced:
                announced = True
                self._command.interrupt()
            self.stalled = self._pulse.silence > self._stall
            if self._stop_token.insisted or self.stalled:
                self._command.end(STOP_TIMEOUT)
                return


def _build_stalled_error(title: str, stall: float, error: Exception) -> MachinesError:
    return MachinesError(
        "engine/stalled",
        f"{title}: Pulumi printed nothing for {stall / 60:.0f} minutes and was stopped",
        detail=str(error),
        hint="sloth up",
    )
