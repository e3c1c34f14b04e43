"""Provides helpers to wait and to run work concurrently in threads. `tasks` has the same functions for asyncio."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar, copy_context
from typing import ParamSpec, TypeVar

T = TypeVar("T")
E = TypeVar("E", bound=Exception)
P = ParamSpec("P")
WIDE = 16  # at once
WIDTH: ContextVar[int] = ContextVar("width")  # in place of WIDE, for work in the background
_POLL = 0.1  # seconds: a thread cannot wait for two events
STOP: ContextVar[threading.Event] = ContextVar("stop")  # set by a thread that must not outlast this event in a pause


class Stopped(BaseException):
    """Raised when the `STOP` event interrupts a sleep. It corresponds to the cancellation of an asyncio task."""


def sleep(seconds: float, stop: threading.Event | None = None) -> None:
    """Wait for `seconds`, or until `stop` is set."""
    if stop is not None:
        stop.wait(seconds)
    elif (own := STOP.get(None)) is None:
        time.sleep(seconds)
    elif own.wait(seconds):
        raise Stopped


@contextmanager
def alarm(ring: Callable[[], None], stop: threading.Event | None, seconds: float | None) -> Iterator[None]:
    """Call `ring` when `stop` is set or the seconds have passed, unless the block has ended."""
    left, begin = threading.Event(), time.monotonic()

    def wait() -> None:
        while not left.wait(_POLL if stop else seconds):
            if not stop or stop.is_set() or (seconds is not None and time.monotonic() - begin >= seconds):
                ring()
                return

    if stop or seconds is not None:
        threading.Thread(target=wait, name="alarm", daemon=True).start()
    try:
        yield
    finally:
        left.set()


def aside(work: Callable[P, T], *words: P.args, **settings: P.kwargs) -> T:
    """Run `work`, which may block on a disk or a subprocess, directly in the current thread."""
    return work(*words, **settings)


def together(works: Sequence[Callable[[], T]]) -> list[T]:
    """Run the functions in threads that inherit the context, and return their results in order. Raises the first error."""
    if len(works) < 2:
        return [work() for work in works]
    from concurrent.futures import ThreadPoolExecutor

    with ThreadPoolExecutor(min(WIDTH.get(WIDE), len(works)), "kube") as pool:
        return list(pool.map(lambda context, work: context.run(work), [copy_context() for _ in works], works))


def outcomes(works: Sequence[Callable[[], T]], kind: type[E]) -> list[T | E]:
    """Run the functions concurrently, and return their results in order. An error of type `kind` is returned as a result."""

    def one(work: Callable[[], T]) -> T | E:
        try:
            return work()
        except kind as error:
            return error

    return together([lambda work=work: one(work) for work in works])  # type: ignore[misc]
