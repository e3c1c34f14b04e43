"""Caches object lists that are read once and then kept current by a watch.

Each list belongs to one user, and is read with that user's permissions.
"""

from __future__ import annotations

import asyncio
import time
import zlib
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import aclosing
from contextvars import Context

from sloth.errors import SlothError
from sloth.fleet import Actor, ClusterManager
from sloth.kube import ApiError, AsyncClient, Resource
from sloth.kube.resource import format_object_key
from sloth.kube.selectors_patches_and_pages import PAGE, Page, Select, Selector
from sloth.kube.watch import Watch
from sloth.kube.wire import JSON, Object, dumps, loads
from sloth.web import short_watches
from sloth.web.tables.share_informers_between_tabs import Source

LINGER = 90.0  # seconds that a watch outlives its last reader; a slow survey rests for 60
RETRY = 60.0  # seconds until a list that cannot be followed is tried again
GRACE = 3.0  # seconds for which a list counts as current while its next watch opens
MOST_WATCHES = 60  # of one user in one cluster; a client has 64 connections
MOST_OBJECTS = 50_000  # of one list
_BATCH = 100  # objects that are decoded at once: more would raise the peak of memory, and keep other requests waiting
# Each watch holds a connection, so only kinds that grow with the cluster or are read every few seconds have one.
_KINDS = (
    "pods", "nodes", "services", "persistentvolumeclaims", "persistentvolumes", "resourcequotas", "deployments.apps",
    "statefulsets.apps", "daemonsets.apps", "replicasets.apps", "controllerrevisions.apps", "jobs.batch", "cronjobs.batch",
    "poddisruptionbudgets.policy", "ingresses.networking.k8s.io", "httproutes.gateway.networking.k8s.io",
    "gateways.gateway.networking.k8s.io",
)  # fmt: skip


class _WatchedList:
    """One watched list. Objects are stored as compressed JSON, which is small and gives each reader copies that it may change."""

    def __init__(self, clusters: ClusterManager, source: Source) -> None:
        self._clusters, self._source = clusters, source
        self._objects: dict[str, bytes] = {}
        self._listed = asyncio.Event()
        self._read_at = time.monotonic()
        self._current_until = 0.0  # by the wall clock, which goes on while a laptop sleeps
        self.task = asyncio.create_task(self._run(), context=Context())  # it outlives the request

    async def read(self) -> list[bytes] | None:
        """Return the objects in the server's order, or None if they may be out of date."""
        self._read_at = time.monotonic()
        await self._listed.wait()
        return [self._objects[key] for key in sorted(self._objects)] if time.time() < self._current_until else None

    def discard(self) -> None:
        self._objects, self._current_until = {}, 0.0
        self._listed.set()

    async def _run(self) -> None:
        try:
            version = await self._list()
            while version and len(self._objects) <= MOST_OBJECTS:
                if time.monotonic() - self._read_at > LINGER:
                    return
                version = await self._apply_watch_events(version)
        except SlothError as error:  # readers meet it themselves when they ask the server
            if not (isinstance(error, ApiError) and error.status in (403, 404, 405)):
                return
        finally:
            self.discard()
        await asyncio.sleep(RETRY)

    async def _list(self) -> str:
        """Read all objects, and return the list's resource version, or "" if there are too many objects."""
        source, version = self._source, ""
        async with self._clusters.open(source.cluster, source.actor) as client:
            timed = client.with_timeout(short_watches.LIST_TIMEOUT)
            async for page in timed.pages(source.resource, source.namespace, fields=source.select.fields, limit=_BATCH):
                self._objects.update((format_object_key(item), _compress(item)) for item in page.items)
                if len(self._objects) + page.left > MOST_OBJECTS:
                    return ""
                version = page.version
        self._current_until = time.time() + GRACE
        self._listed.set()
        return version

    async def _apply_watch_events(self, version: str) -> str:
        """Apply the events of one watch request, and return the resource version that the watch has reached."""
        source, round_end = self._source, time.time() + short_watches.WATCH_SECONDS
        watch = Watch(source.resource, source.namespace, source.select)
        watch.version = version
        async with (
            self._clusters.open(source.cluster, source.actor) as client,
            # This client has connections of its own, and hides no failure behind a second attempt.
            aclosing(short_watches.run_short_watch(client.with_timeout(short_watches.LIST_TIMEOUT), watch)) as batches,
        ):
            async for events in batches:
                self._current_until = round_end + GRACE
                for event in events:
                    if event.type == "DELETED":
                        self._objects.pop(format_object_key(event.object), None)
                    else:
                        self._objects[format_object_key(event.object)] = _compress(event.object)
        self._current_until = min(self._current_until, time.time() + GRACE)
        return watch.version


def _compress(item: Object) -> bytes:
    return zlib.compress(dumps(item), 1)


class WatchedLists:
    """The watched lists of one server."""

    def __init__(self) -> None:
        self._lists: dict[Source, _WatchedList] = {}

    def attach(self, client: AsyncClient, clusters: ClusterManager, cluster: str, actor: Actor) -> AsyncClient:
        """Return a copy of this actor's client whose lists follow watches."""

        async def read(resource: Resource, namespace: str, fields: str) -> list[bytes] | None:
            source = Source(cluster, resource, namespace, actor, Select(fields=fields))
            self._lists = {key: each for key, each in self._lists.items() if not each.task.done()}
            if source not in self._lists:
                if len(self._list_sources(cluster, actor)) >= MOST_WATCHES:
                    return None
                self._lists[source] = _WatchedList(clusters, source)
            return await self._lists[source].read()

        return _WatchingClient(client, read)

    def forget(self, cluster: str, actor: Actor) -> None:
        """End a user's watches, so that the next reader lists the objects again."""
        for source in self._list_sources(cluster, actor):
            self._lists[source].task.cancel()
            self._lists[source].discard()

    async def close(self) -> None:
        tasks = [each.task for each in self._lists.values()]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    def _list_sources(self, cluster: str, actor: Actor) -> list[Source]:
        return [source for source in self._lists if (source.cluster, source.actor) == (cluster, actor)]


class _WatchingClient(AsyncClient):
    """A client that serves complete lists from their watch while the watch is current.

    All other requests, including `page`, go to the API server.
    """

    def __init__(self, client: AsyncClient, read: Callable[[Resource, str, str], Awaitable[list[bytes] | None]]) -> None:
        vars(self).update(vars(client.part_of(client.plan)))  # on the same connections
        self._read_watched = read

    async def pages(
        self,
        kind: str | Resource,
        namespace: str | None = None,
        *,
        labels: Selector = "",
        fields: Selector = "",
        limit: int = PAGE,
        accept: str = JSON,
    ) -> AsyncIterator[Page]:
        resource, kept = await self.resource(kind), None
        if accept == JSON and not labels and isinstance(fields, str) and _is_watched(resource, fields):
            kept = await self._read_watched(resource, self.place(resource, namespace), fields)
            limit = min(limit or _BATCH, _BATCH)
        if kept is None:
            async for page in super().pages(resource, namespace, labels=labels, fields=fields, limit=limit, accept=accept):
                yield page
            return
        for start in range(0, len(kept) or 1, _BATCH):
            yield Page([loads(zlib.decompress(each)) for each in kept[start : start + _BATCH]])
            await asyncio.sleep(0)

    async def each(
        self,
        kind: str | Resource,
        namespace: str | None = None,
        *,
        labels: Selector = "",
        fields: Selector = "",
        limit: int = PAGE,
    ) -> AsyncIterator[Object]:
        async for page in self.pages(kind, namespace, labels=labels, fields=fields, limit=limit):
            for item in page.items:
                yield item


def _is_watched(resource: Resource, fields: str) -> bool:
    if resource.full_name == "events":
        return fields.startswith("type=")  # not those of each single object
    return resource.full_name in _KINDS and not fields
