"""Runs checks in the background, so that a browser's six connections are not spent waiting for unreachable clusters."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Hashable
from typing import Generic, TypeVar

T = TypeVar("T")
_KEPT_SECONDS = 30  # for a result that nobody has fetched


class PendingChecks(Generic[T]):
    """Runs one check at a time for each key. A result is returned once, and the next request starts a new check."""

    def __init__(self) -> None:
        self._tasks: dict[Hashable, tuple[float, asyncio.Future[T]]] = {}

    async def collect(self, key: Hashable, check: Callable[[], Awaitable[T]], seconds: float) -> T | None:
        """Start or join the check for `key`. Return its result, or None after `seconds`. Raises what `check` raises."""
        now = time.monotonic()
        for old in [each for each, (began, _) in self._tasks.items() if now - began > _KEPT_SECONDS]:
            self._tasks.pop(old)[1].cancel()
        if key not in self._tasks:
            self._tasks[key] = now, asyncio.ensure_future(check())
        entry = self._tasks[key]
        await asyncio.wait([entry[1]], timeout=seconds)
        if not entry[1].done() or entry[1].cancelled():
            return None
        if self._tasks.get(key) is entry:
            del self._tasks[key]
        return entry[1].result()

    async def close(self) -> None:
        """Cancel the running checks."""
        tasks = [task for _, task in self._tasks.values()]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
