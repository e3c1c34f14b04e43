"""Provides helpers to wait and to run work concurrently with asyncio. `threads` has the same functions for the sync client."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from typing import ParamSpec, TypeVar

T = TypeVar("T")
E = TypeVar("E", bound=Exception)
P = ParamSpec("P")
WIDE = 16  # at once


async def sleep(seconds: float, stop: asyncio.Event | None = None) -> None:
    """Wait for `seconds`, or until `stop` is set."""
    if stop is None:
        await asyncio.sleep(seconds)
        return
    with suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            await stop.wait()


@asynccontextmanager
async def alarm(ring: Callable[[], None], stop: asyncio.Event | None, seconds: float | None) -> AsyncIterator[None]:
    """Call `ring` when `stop` is set or the seconds have passed, unless the block has ended."""

    async def wait() -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await (stop or asyncio.Event()).wait()
        ring()

    task = asyncio.create_task(wait()) if stop or seconds is not None else None
    try:
        yield
    finally:
        if task:
            task.cancel()


async def aside(work: Callable[P, T], *words: P.args, **settings: P.kwargs) -> T:
    """Run `work` in a thread, because it may block on a disk or a subprocess."""
    return await asyncio.to_thread(work, *words, **settings)


async def together(works: Sequence[Callable[[], Awaitable[T]]]) -> list[T]:
    """Run the functions concurrently, and return their results in order. Raises the first error."""
    semaphore = asyncio.Semaphore(WIDE)

    async def one(work: Callable[[], Awaitable[T]]) -> T:
        async with semaphore:
            return await work()

    return await asyncio.gather(*map(one, works))


async def outcomes(works: Sequence[Callable[[], Awaitable[T]]], kind: type[E]) -> list[T | E]:
    """Run the functions concurrently, and return their results in order. An error of type `kind` is returned as a result."""

    async def one(work: Callable[[], Awaitable[T]]) -> T | E:
        try:
            return await work()
        except kind as error:
            return error

    return await together([lambda work=work: one(work) for work in works])  # type: ignore[misc]
