"""Reads container logs for the async client, either one after the other or by following them concurrently."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from contextlib import aclosing
from typing import TYPE_CHECKING

from sloth.errors import SlothError
from sloth.kube.logs_sync import QUIET, ROOM
from sloth.kube.wire import SILENCE
from sloth.kube.workloads.log_lines import LineSplitter, LogLine, Source

if TYPE_CHECKING:
    from sloth.kube._async.transport import AsyncTransport


async def found(
    transport: AsyncTransport, find: Callable[[], Awaitable[list[Source]]], *, follow: bool
) -> AsyncGenerator[LogLine, None]:
    """Find the logs with `find`, and yield their lines. Raises the errors of finding and of reading."""
    async with aclosing(read(transport, await find(), follow=follow)) as lines:
        async for line in lines:
            yield line


async def read(transport: AsyncTransport, sources: Sequence[Source], *, follow: bool) -> AsyncGenerator[LogLine, None]:
    """Yield log lines until all logs end or the caller stops iterating. Raises ApiError, ConnectError."""
    if not follow or len(sources) < 2:
        for source in sources:
            async with aclosing(_read_single_log(transport, source, QUIET if follow else SILENCE)) as lines:
                async for line in lines:
                    yield line
        return
    queue: asyncio.Queue[LogLine | SlothError | None] = asyncio.Queue(ROOM)
    tasks = [asyncio.create_task(_copy_log_to_queue(transport, source, queue)) for source in sources]
    try:
        left = len(tasks)
        while left:
            found = await queue.get()
            if isinstance(found, SlothError):
                raise found
            if found is None:
                left -= 1
            else:
                yield found
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


async def _copy_log_to_queue(
    transport: AsyncTransport, source: Source, queue: asyncio.Queue[LogLine | SlothError | None]
) -> None:
    try:
        async with aclosing(_read_single_log(transport, source, QUIET)) as lines:
            async for line in lines:
                await queue.put(line)
    except SlothError as error:
        await queue.put(error)
    else:
        await queue.put(None)


async def _read_single_log(transport: AsyncTransport, source: Source, silence: float) -> AsyncGenerator[LogLine, None]:
    async with transport.stream(source.request, silence) as chunks:
        lines = LineSplitter(source)
        async for chunk in chunks:
            for line in lines.take(chunk):
                yield line
        for line in lines.end():
            yield line
