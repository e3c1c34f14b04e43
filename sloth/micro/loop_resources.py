"""Holds connections and background tasks that last as long as their event loop.

A client is created at import time and may be used by several loops in turn, so the client holds no resources itself.
`asyncio.run` and test runners cancel all tasks when a loop ends, and one of the cancelled tasks then closes all resources of the
loop.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine, Hashable
from contextlib import AsyncExitStack, asynccontextmanager
from contextvars import Context
from typing import Any, TypeVar

T = TypeVar("T")
_BY_LOOP: dict[asyncio.AbstractEventLoop, Resources] = {}


def spawn_detached_task(work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
    """Start a task that does not inherit the deadline and token of the request that happened to start it."""
    return asyncio.create_task(work, context=Context())


async def cancel(task: asyncio.Task[Any]) -> None:
    """Cancel a task and wait for its end."""
    while not task.done():
        task.cancel()
        await asyncio.wait([task], timeout=1)  # `wait_for` of Python 3.11, which libraries use, can lose a cancellation


@asynccontextmanager
async def run_in_background(work: Coroutine[Any, Any, T]) -> AsyncIterator[asyncio.Task[T]]:
    """Run a task until the block ends."""
    task = spawn_detached_task(work)
    try:
        yield task
    finally:
        await cancel(task)


class Resources:
    """The shared objects and tasks of one event loop. `stack` is closed when the loop ends."""

    def __init__(self) -> None:
        self.stack = AsyncExitStack()
        self._shared: dict[Hashable, Any] = {}
        self._task = spawn_detached_task(self._close_at_end())

    def share(self, key: Hashable, create: Callable[[], T]) -> T:
        """Return the shared object for `key`, calling `create` on first use."""
        if key not in self._shared:
            self._shared[key] = create()
        found: T = self._shared[key]
        return found

    def run(self, work: Coroutine[Any, Any, None]) -> None:
        """Run a task until the loop ends."""
        self.stack.push_async_callback(cancel, spawn_detached_task(work))

    async def _close_at_end(self) -> None:
        loop = asyncio.get_running_loop()
        try:
            async with self.stack:
                await loop.create_future()
        finally:
            del _BY_LOOP[loop]


def resources() -> Resources:
    """Return the resources of the running event loop."""
    loop = asyncio.get_running_loop()
    if loop not in _BY_LOOP:
        _BY_LOOP[loop] = Resources()
    return _BY_LOOP[loop]
