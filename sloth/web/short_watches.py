"""Watches objects with a series of short requests.

Each request is short because the API server checks permissions only when a watch opens, and a broken network gives no signal.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager

import msgspec

from sloth.errors import ConnectError, SlothError
from sloth.kube import ApiError, AsyncClient, Event
from sloth.kube.watch import Follow, Watch
from sloth.kube.wire import JSON

WATCH_SECONDS = 20.0  # seconds after which rights that were taken away take effect
OPEN_TIMEOUT = 10.0  # seconds for a watch to open
LIST_TIMEOUT = 30.0  # seconds for a page of a list
RETRY_SECONDS = 1.0  # seconds before the next try
NAMESPACE = r"^(\*|[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)$"
"""The pattern of a namespace's name, or `*` for all."""


@asynccontextmanager
async def limit_time(seconds: float) -> AsyncIterator[None]:
    """Limit the block to `seconds`. Raises ConnectError if the block takes longer."""
    try:
        async with asyncio.timeout(seconds):
            yield
    except TimeoutError:
        raise ConnectError(
            "kube/unreachable", "the cluster does not respond", detail=f"timed out after {seconds:g} s", hint="sloth status"
        ) from None


def is_temporary_error(error: SlothError) -> bool:
    """Whether the same request may work later."""
    return error.status >= 500 or error.status in (408, 429) if isinstance(error, ApiError) else isinstance(error, ConnectError)


async def run_short_watch(
    client: AsyncClient, watch: Watch, accept: str = JSON, query: tuple[tuple[str, str], ...] = (), end: float = math.inf
) -> AsyncGenerator[list[Event], None]:
    """Yield an empty batch when the watch is open, then the changes after `watch.version`, which advances.

    Pass a new `watch` for each request. The watch stores no objects, so the caller can store only the parts that it needs. `end`
    is the event loop's time at which to stop early. Raises SlothError.
    """
    wanted, clock = watch.plan(), asyncio.get_running_loop().time
    assert isinstance(wanted, Follow)  # noqa: S101  it has a version
    # The server ends it, after a bookmark; our own deadline is for a server that does not.
    words = dict(wanted.request.query) | dict(query) | {"timeoutSeconds": str(max(1, int(WATCH_SECONDS) - 1))}
    request = msgspec.structs.replace(wanted.request, query=tuple(words.items()), headers={"Accept": accept})
    deadline, soonest = min(clock() + WATCH_SECONDS, end), min(clock() + RETRY_SECONDS, end)
    async with AsyncExitStack() as stack:
        async with limit_time(OPEN_TIMEOUT):
            pieces = await stack.enter_async_context(client.open(request))
        yield []
        while clock() < deadline:
            try:
                async with asyncio.timeout_at(deadline):
                    piece = await anext(pieces)
            except (TimeoutError, StopAsyncIteration):
                break
            events = watch.feed(piece)
            watch.known.clear()
            yield events
            watch.check()
    await asyncio.sleep(soonest - clock())  # for a server that closes each watch at once
