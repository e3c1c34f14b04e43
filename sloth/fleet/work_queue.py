"""A queue of keys for controllers, with the same guarantees as client-go's util/workqueue."""

from __future__ import annotations

import asyncio
from collections import Counter


class WorkQueue:
    """A queue that holds a key once, however often it is added, and never gives a key to two workers at the same time.

    `retry` waits `first_delay` seconds, and twice as long after each further failure, up to `longest_delay`.
    """

    def __init__(self, first_delay: float = 0.005, longest_delay: float = 1000) -> None:
        self._first_delay, self._longest_delay = first_delay, longest_delay
        self._ready: asyncio.Queue[str] = asyncio.Queue()
        self._dirty: set[str] = set()
        self._taken: set[str] = set()
        self._failures: Counter[str] = Counter()
        self._timers: dict[str, asyncio.TimerHandle] = {}

    def add(self, key: str) -> None:
        """Queue a key. A key that a worker is processing is queued again after `done`."""
        if key not in self._dirty:
            self._dirty.add(key)
            if key not in self._taken:
                self._ready.put_nowait(key)

    def add_after(self, key: str, seconds: float) -> None:
        """Queue a key after `seconds`. If a key has several delays, the earliest applies."""
        loop, timer = asyncio.get_running_loop(), self._timers.get(key)
        if timer and timer.when() <= loop.time() + seconds:
            return
        if timer:
            timer.cancel()
        self._timers[key] = loop.call_later(seconds, self._add_delayed_key, key)

    def retry(self, key: str) -> float:
        """Count a failure, and queue the key again after a back-off delay. Return the delay in seconds."""
        seconds = min(self._first_delay * 2.0 ** min(self._failures[key], 60), self._longest_delay)
        self._failures[key] += 1
        self.add_after(key, seconds)
        return seconds

    def forget(self, key: str) -> None:
        """Reset the back-off of a key."""
        self._failures.pop(key, None)

    async def take(self) -> str:
        """Wait for the next key, and return it. The caller must call `done` after processing the key."""
        key = await self._ready.get()
        self._dirty.remove(key)
        self._taken.add(key)
        return key

    def done(self, key: str) -> None:
        """Mark a key as processed by its worker."""
        self._taken.discard(key)
        if key in self._dirty:
            self._ready.put_nowait(key)

    def close(self) -> None:
        """Drop the delayed keys."""
        while self._timers:
            self._timers.popitem()[1].cancel()

    def _add_delayed_key(self, key: str) -> None:
        del self._timers[key]
        self.add(key)
