"""Keeps the names of a cluster's objects in memory, separately for each user. Names are read only while that user searches."""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import Callable, Collection, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from functools import partial

from sloth.errors import SlothError
from sloth.fleet import Actor, ClusterManager
from sloth.kube import AsyncClient, Resource
from sloth.kube.resource import select_preferred_versions
from sloth.kube.tasks import together
from sloth.web import short_watches
from sloth.web.search.name_reader import Listing, find_namespaced_listings, may_list, read_object_names
from sloth.web.search.ranking import Match, NameIndex, find_kinds, rank_kind

REFRESH_SECONDS = 20.0  # seconds after which a search has the names read again
LINGER = 900.0  # seconds that an index outlives its last search
MAX_INDEXES = 32
MOST_KINDS = 3  # in an answer
_FIRST_WAIT = 1.0  # seconds that a search waits for an index that is new
_EVENTS = ("events", "events.events.k8s.io")


@dataclass
class _Entry:
    names: NameIndex
    allowed_at: float  # when the API server last allowed this list


class Index:
    """The names of the objects that one user may list in one cluster. `unread` says what the last load left out."""

    def __init__(self, open_client: Callable[[], AbstractAsyncContextManager[AsyncClient]]) -> None:
        self._open_client = open_client
        self._entries: dict[Listing, _Entry] = {}
        self._namespaces: Collection[str] = ()
        self._read_at = -math.inf
        self._is_confined = False
        self.task: asyncio.Task[None] | None = None
        self.unread: list[str] = []

    @property
    def is_loading(self) -> bool:
        return self.task is not None and not self.task.done()

    async def refresh(self, namespaces: Collection[str]) -> None:
        """Start reading if the names are old. `namespaces` are tried for kinds that the user may not list everywhere."""
        has_moved = self._is_confined and not set(namespaces) <= set(self._namespaces)
        if not self.is_loading and (has_moved or time.monotonic() - self._read_at >= REFRESH_SECONDS):
            self._namespaces = namespaces
            self.task = asyncio.create_task(self._read())
        if self.task and self._read_at == -math.inf:
            await asyncio.wait([self.task], timeout=_FIRST_WAIT)

    async def find(self, client: AsyncClient, words: Sequence[str], limit: int) -> tuple[list[Resource], list[Match]]:
        """Return the best matching kinds and objects. Permissions that were checked a while ago are checked again.

        Raises SlothError.
        """
        kinds = find_kinds(dict.fromkeys(listing.resource for listing in self._entries), words)[:MOST_KINDS]
        found = {listing: entry.names.find(words, limit) for listing, entry in self._entries.items()}
        used = [listing for listing, matches in found.items() if matches or listing.resource in kinds]
        await together([partial(self._recheck_permission, client, listing) for listing in used])
        allowed = [listing for listing in used if listing in self._entries]
        matches = sorted(dict.fromkeys(match for listing in allowed for match in found[listing]), key=lambda each: each.rank)
        return [kind for kind in kinds if any(listing.resource == kind for listing in allowed)], matches[:limit]

    async def _recheck_permission(self, client: AsyncClient, listing: Listing) -> None:
        entry = self._entries.get(listing)
        if entry is None or time.monotonic() - entry.allowed_at < short_watches.WATCH_SECONDS:
            return
        if await may_list(client, listing):
            entry.allowed_at = time.monotonic()
        else:
            self._entries.pop(listing, None)

    async def _read(self) -> None:
        unread: list[str] = []
        try:
            async with self._open_client() as client:
                await self._read_all_listings(client.with_warnings(lambda _: None), unread)  # of deprecated kinds
        except SlothError as error:
            unread.append(error.summary)
        finally:
            self.unread = sorted(set(unread))
            self._read_at = time.monotonic()

    async def _read_all_listings(self, client: AsyncClient, unread: list[str]) -> None:
        async with short_watches.limit_time(short_watches.LIST_TIMEOUT):
            resources = select_preferred_versions(await client.resources())
        listings = [Listing(each) for each in sorted(resources, key=rank_kind) if "list" in each.verbs]
        allowed = await together([partial(self._read_listing, client, listing, unread) for listing in listings])
        refused = [each.resource for each, may in zip(listings, allowed, strict=True) if not may and each.resource.namespaced]
        self._is_confined = bool(refused)
        if refused:
            confined, left_out = await find_namespaced_listings(client, refused, self._namespaces)
            await together([partial(self._read_listing, client, listing, unread) for listing in confined])
            listings += confined
            if left_out:
                unread.append(f"what you may list only within {left_out} further namespaces")
        for gone in self._entries.keys() - set(listings):
            del self._entries[gone]

    async def _read_listing(self, client: AsyncClient, listing: Listing, unread: list[str]) -> bool:
        """Read the names of one listing into the index. Return False if the user may not list these objects."""
        resource, started = listing.resource, time.monotonic()
        # Events and metrics only repeat the names of other objects.
        has_own_names = resource.full_name not in _EVENTS and resource.group != "metrics.k8s.io"
        try:
            if not await may_list(client, listing):
                self._entries.pop(listing, None)
                return False
            keys = await read_object_names(client, listing) if has_own_names else []
            self._entries[listing] = _Entry(NameIndex(resource, keys), started)
        except SlothError as error:
            self._entries.pop(listing, None)
            unread.append(f"{resource.full_name} ({error.code})")
        return True


class Indexes:
    """The indexes of one server."""

    def __init__(self, clusters: ClusterManager) -> None:
        self._clusters = clusters
        self._kept: dict[tuple[str, Actor], tuple[Index, asyncio.TimerHandle]] = {}  # the last used is last

    def open(self, cluster: str, actor: Actor) -> Index:
        key = cluster, actor
        if key in self._kept:
            index, timer = self._kept.pop(key)
            timer.cancel()
        else:
            index = Index(partial(self._clusters.open, cluster, actor))
        self._kept[key] = index, asyncio.get_running_loop().call_later(LINGER, self._drop_index, key)
        if len(self._kept) > MAX_INDEXES:
            self._drop_index(next(iter(self._kept)))
        return index

    async def close(self) -> None:
        tasks = [index.task for index, _ in self._kept.values() if index.task]
        for key in list(self._kept):
            self._drop_index(key)
        await asyncio.gather(*tasks, return_exceptions=True)

    def _drop_index(self, key: tuple[str, Actor]) -> None:
        index, timer = self._kept.pop(key)
        timer.cancel()
        if index.task:
            index.task.cancel()
