"""Stores the gateway's cached responses. Envoy queries this cache after its guards (envoy/cache.lua).

Envoy's own cache filters are unsuitable: they skip requests with `Authorization`, they cannot be invalidated, and the in-memory
cache has no size limit.
"""

from __future__ import annotations

import hashlib
import secrets
import time
from collections import OrderedDict, defaultdict
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import NamedTuple

from aiohttp import web

_OVERHEAD = 400  # bytes that Python needs for an entry beside its content


class _Entry(NamedTuple):
    content: bytes
    stored: float
    seconds: float


class ResponseCache:
    """A cache of at most `size` bytes, which evicts the least recently used responses first."""

    def __init__(self, size: int = 0, clock: Callable[[], float] = time.monotonic) -> None:
        self.size = size
        self._clock = clock
        self._used = 0
        self._entries: OrderedDict[str, _Entry] = OrderedDict()
        self._generations: dict[str, bytes] = defaultdict(secrets.token_bytes)

    def ticket(self, service: str, request: bytes) -> str:
        """Return a request's cache key. A response that was in flight during a write gets a key that is never used again."""
        return hashlib.sha256(self._generations[service] + request).hexdigest()

    def invalidate(self, service: str) -> None:
        """Invalidate the cached responses of a service."""
        self._generations.pop(service, None)

    def lookup(self, ticket: str) -> tuple[bytes, int] | None:
        """Return a response that is still fresh and its age in seconds, or None."""
        entry = self._entries.get(ticket)
        if not entry or (age := self._clock() - entry.stored) >= entry.seconds:
            return None
        self._entries.move_to_end(ticket)
        return entry.content, int(age)

    def store(self, ticket: str, content: bytes, seconds: float) -> None:
        """Cache a response for `seconds`."""
        if old := self._entries.pop(ticket, None):
            self._used -= len(old.content) + _OVERHEAD
        self._entries[ticket] = _Entry(content, self._clock(), seconds)
        self._used += len(content) + _OVERHEAD
        while self._used > self.size:
            self._used -= len(self._entries.popitem(last=False)[1].content) + _OVERHEAD


@asynccontextmanager
async def serve_cache(cache: ResponseCache, socket: str) -> AsyncIterator[None]:
    """Serve the cache to Envoy on a Unix socket."""

    async def answer(request: web.BaseRequest) -> web.Response:
        value, body = request.headers["x-value"], await request.read()
        if request.path == "/lookup":
            ticket = cache.ticket(value, body)
            if found := cache.lookup(ticket):
                return web.Response(body=found[0], headers={"x-ticket": ticket, "age": str(found[1])})
            return web.Response(status=204, headers={"x-ticket": ticket})
        if request.path == "/store":
            ticket, seconds = value.split()
            cache.store(ticket, body, float(seconds))
        else:
            cache.invalidate(value)
        return web.Response(status=204)

    runner = web.ServerRunner(web.Server(answer, access_log=None), shutdown_timeout=1)
    await runner.setup()
    try:
        await web.UnixSite(runner, socket).start()
        yield
    finally:
        await runner.cleanup()
