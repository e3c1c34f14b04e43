"""The circuit breaker: calls fail at once while a method keeps failing."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass


@dataclass(frozen=True)
class Breaker:
    """The settings of a circuit breaker. The circuit opens after `failures` consecutive failed calls.

    Every `seconds`, the circuit is half-open and allows one trial call. A timeout does not count as a failure if the caller gave
    the call less than `patience` seconds.
    """

    failures: int = 5
    seconds: float = 5.0
    patience: float = 1.0

    def __post_init__(self) -> None:
        if not (self.failures >= 1 and self.seconds >= 0 and self.patience >= 0):
            raise ValueError("a breaker needs failures >= 1, seconds >= 0 and patience >= 0")


class Circuit:
    """The circuit state of one method. A cancelled or hanging trial call needs no cleanup, as the next trial is due by time."""

    def __init__(self, breaker: Breaker, clock: Callable[[], float] = time.monotonic) -> None:
        self._breaker, self._clock = breaker, clock
        self._failures, self._next_trial = 0, 0.0

    @property
    def has_failures(self) -> bool:
        return self._failures > 0

    @property
    def is_open(self) -> bool:
        return self._failures >= self._breaker.failures

    def admit(self) -> bool:
        """Whether a call may start now."""
        if self.is_open:
            if self._clock() < self._next_trial:
                return False
            self._next_trial = self._clock() + self._breaker.seconds
        return True

    def record(self, *, failed: bool) -> None:
        self._failures = self._failures + 1 if failed else 0
        if self.is_open:
            self._next_trial = self._clock() + self._breaker.seconds
