"""Registries without a server: one for this process, and a fixed list."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import asynccontextmanager

from sloth.micro.registries.registry_protocol import Endpoint, Registry
from sloth.micro.urls import check_http_url


class MemoryRegistry(Registry):
    """An in-memory registry of the services that run on one event loop."""

    def __init__(self) -> None:
        self.endpoints: dict[str, list[Endpoint]] = {}
        self._changed = asyncio.Event()

    async def watch(self, name: str) -> AsyncGenerator[list[Endpoint], None]:
        while True:
            changed = self._changed
            yield list(self.endpoints.get(name, ()))
            await changed.wait()

    @asynccontextmanager
    async def register(self, name: str, endpoint: Endpoint) -> AsyncIterator[None]:
        self.endpoints.setdefault(name, []).append(endpoint)
        try:
            await self._notify()
            yield
        finally:
            self.endpoints[name].remove(endpoint)
            await self._notify()

    async def _notify(self) -> None:
        self._changed.set()
        self._changed = asyncio.Event()
        await asyncio.sleep(0)  # the watchers' turn: the next call already sees the change


class StaticRegistry(Registry):
    """A registry with a fixed list: `static:users=http://10.0.0.7:8000,users=http://10.0.0.8:8000,orders=…`."""

    def __init__(self, url: str) -> None:
        self._endpoints: defaultdict[str, list[Endpoint]] = defaultdict(list)
        for entry in filter(str.strip, url.partition(":")[2].split(",")):
            name, _, address = entry.partition("=")
            self._endpoints[name.strip()].append(Endpoint(check_http_url(address.strip())))

    async def watch(self, name: str) -> AsyncGenerator[list[Endpoint], None]:
        yield self._endpoints[name]
        await asyncio.Event().wait()
