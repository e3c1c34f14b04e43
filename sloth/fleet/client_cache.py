"""Caches Kubernetes clients by cluster and actor for reuse. This is the equivalent of `sloth.kube.pool` for one event loop."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, nullcontext
from contextvars import copy_context
from dataclasses import dataclass, replace
from pathlib import Path
from weakref import WeakValueDictionary

import msgspec

from sloth.files.data_and_cache_directories import cache_dir
from sloth.fleet.acting_user import Actor
from sloth.fleet.verify_member_identity import IdentityProof, needs_identity_proof
from sloth.kube import AsyncClient, Connection
from sloth.kube.audit.log import AuditLog
from sloth.kube.pool import FAILURES, FailureCounter
from sloth.kube.telemetry.observer import Observer

_Key = tuple[str, Actor]


@dataclass
class _Entry:
    client: AsyncClient
    counter: FailureCounter
    proof: IdentityProof | None
    credentials: str  # a digest
    created: float
    compared: float  # when the credentials were read last
    borrowers: int = 0
    evicted: bool = False


class ClientCache:
    """A cache of Kubernetes clients.

    A client is evicted if it is older than `ttl`, is the least recently used of more than `most` clients, keeps failing, or has
    changed credentials. Credentials are read again after `refresh` seconds. An evicted client is closed when its last borrower is
    done.
    """

    def __init__(self, audit_folder: Callable[[], Path], *, ttl: float, most: int, refresh: float) -> None:
        self._audit_folder, self._ttl, self._most, self._refresh = audit_folder, ttl, most, refresh
        self._entries: dict[_Key, _Entry] = {}  # least recently used first
        self._locks: WeakValueDictionary[_Key, asyncio.Lock] = WeakValueDictionary()
        self._unused: list[AsyncClient] = []
        self._closing: set[asyncio.Task[None]] = set()

    @asynccontextmanager
    async def lend(self, name: str, actor: Actor, connect: Callable[[], Connection]) -> AsyncIterator[AsyncClient]:
        """Lend the actor's client for the cluster `name`. `connect` may block.

        Raises the errors of `connect`, and SlothError if a member's identity is not proved.
        """
        async with self._locks.setdefault((name, actor), asyncio.Lock()):
            entry = await self._get_or_create_entry((name, actor), connect)
            entry.borrowers += 1
        try:
            self._start_closing()
            async with entry.proof.hold(entry.client) if entry.proof else nullcontext():
                yield entry.client
        finally:
            entry.borrowers -= 1
            if entry.evicted and not entry.borrowers:
                self._unused.append(entry.client)
                await self._finish_closing()

    def evict(self, name: str, actor: Actor | None = None) -> None:
        """Evict the clients of a cluster: one actor's, or all."""
        for key in [key for key in self._entries if key[0] == name and actor in (None, key[1])]:
            self._evict(key)

    async def close(self) -> None:
        """Evict and close all clients. The cache can be used again afterwards."""
        for key in list(self._entries):
            self._evict(key)
        await self._finish_closing()

    async def _get_or_create_entry(self, key: _Key, connect: Callable[[], Connection]) -> _Entry:
        now = time.monotonic()
        for other, each in list(self._entries.items()):
            if now - each.created >= self._ttl or each.counter.failures >= FAILURES:
                self._evict(other)
        entry = self._entries.get(key)
        if entry is None or now - entry.compared >= self._refresh:
            connection = await asyncio.to_thread(connect)
            # In a context of its own: the borrower gets no password, so it need not mask one.
            credentials = copy_context().run(replace(connection, route=None).key)  # a route is a new object each time
            if entry is None or entry.evicted or entry.credentials != credentials:
                self._evict(key)
                counter = FailureCounter()
                proof = IdentityProof(key[1]) if needs_identity_proof(key[1]) else None
                client = await asyncio.to_thread(self._create_client, connection, key[1], counter, proof)
                entry = _Entry(client, counter, proof, credentials, now, now)
            entry.compared = now
        self._entries.pop(key, None)
        self._entries[key] = entry
        for other in list(self._entries)[: -self._most]:
            self._evict(other)
        return entry

    def _create_client(
        self, connection: Connection, actor: Actor, counter: FailureCounter, proof: IdentityProof | None
    ) -> AsyncClient:
        if connection.plugin:  # nobody sits at a server's terminal
            connection = replace(connection, plugin=msgspec.structs.replace(connection.plugin, interactive="Never"))
        audit = AuditLog(self._audit_folder, by=actor.name)
        observers: list[Observer] = [proof, audit, counter] if proof else [audit, counter]
        return AsyncClient(actor.adapt(connection), cache=lambda: cache_dir() / "kube", observers=observers)

    def _evict(self, key: _Key) -> None:
        if entry := self._entries.pop(key, None):
            entry.evicted = True
            if not entry.borrowers:
                self._unused.append(entry.client)

    def _start_closing(self) -> None:
        """Close each unused client in a separate task, so that a cancelled borrower leaves no client half closed."""
        while self._unused:
            task = asyncio.create_task(self._unused.pop().close())
            self._closing.add(task)
            task.add_done_callback(self._closing.discard)

    async def _finish_closing(self) -> None:
        self._start_closing()
        if self._closing:
            await asyncio.wait(self._closing)
