"""Tries several routes to one host concurrently, each with a head start on the next (as RFC 8305 does for addresses)."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Generic, TypeVar

T = TypeVar("T")

_HEAD_STARTS = 4  # for a way on which the host answers: it is more likely that this process is busy than that the way stalls


class Beaten(Exception):
    """Another route has won the race, or nobody is waiting for this route any more."""


@dataclass(frozen=True)
class _Signals:
    over: threading.Event = field(default_factory=threading.Event)
    last_round: threading.Event = field(default_factory=threading.Event)
    changed: threading.Condition = field(default_factory=threading.Condition)


class Contender:
    """One route's handle on its race. Created without `signals`, it represents a route that has no competitor."""

    def __init__(self, signals: _Signals | None = None) -> None:
        self._signals = signals or _Signals()
        self.has_head_start = signals is not None
        self.is_answered: Callable[[], bool] = lambda: False  # while it is, the head start is renewed

    @property
    def may_retry(self) -> bool:
        return not self._signals.last_round.is_set()

    def end_retries(self) -> None:
        """Tell all routes that retrying cannot help. Each route still makes one attempt."""
        self._signals.last_round.set()

    def end_head_start(self) -> None:
        """Let the next route start now. This route continues too."""
        self.has_head_start = False
        with self._signals.changed:
            self._signals.changed.notify_all()

    def pause(self, seconds: float = 0.0) -> None:
        """Wait for `seconds`. Raises Beaten as soon as the race is over."""
        if self._signals.over.wait(seconds):
            raise Beaten


class Race(Generic[T]):
    """Runs several routes concurrently and keeps the first result. `discard` receives late results. Use an instance only once."""

    def __init__(self, discard: Callable[[T], None]) -> None:
        self.failures: dict[int, Exception] = {}  # by the index of the way
        self._discard = discard
        self._signals = _Signals()
        self._over = self._signals.over
        self._changed = self._signals.changed
        self._running = 0
        self._winner: T | None = None

    def run(self, ways: Iterable[tuple[Callable[[Contender], T], float]]) -> T | None:
        """Return the first result, or None if all routes fail. `ways` pairs each route with its head start in seconds."""
        try:
            for index, (way, head_start) in enumerate(ways):
                self._wait_for_head_start(self._start(index, way), head_start)
                if self._over.is_set():
                    break
            with self._changed:
                self._changed.wait_for(lambda: self._over.is_set() or not self._running)
            return self._winner
        finally:
            self._over.set()

    def _start(self, index: int, way: Callable[[Contender], T]) -> Contender:
        contender = Contender(self._signals)
        with self._changed:
            self._running += 1
        # A daemon: a loser may still wait for its TCP connection when the command ends.
        threading.Thread(target=self._run_route, args=(index, way, contender), name="ssh-way", daemon=True).start()
        return contender

    def _wait_for_head_start(self, contender: Contender, seconds: float) -> None:
        with self._changed:
            for _ in range(_HEAD_STARTS):
                has_ended = self._changed.wait_for(lambda: self._over.is_set() or not contender.has_head_start, seconds)
                if has_ended or not contender.is_answered():
                    return

    def _run_route(self, index: int, way: Callable[[Contender], T], contender: Contender) -> None:
        try:
            self._submit_result(way(contender))
        except Beaten:
            pass
        except Exception as error:
            self.failures[index] = error
        finally:
            with self._changed:
                self._running -= 1
            contender.end_head_start()

    def _submit_result(self, result: T) -> None:
        with self._changed:
            if not self._over.is_set():
                self._winner = result
                self._over.set()
                return
        self._discard(result)
