"""An informer in a task: the same watch, store and queues as `informer.Informer`, for one event loop."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import aclosing
from types import TracebackType

from sloth.errors import SlothError
from sloth.kube._async.client import AsyncClient
from sloth.kube.informer_store import Indexer, Store, Subscription, build_informer_error, build_not_synced_error
from sloth.kube.resource import Resource
from sloth.kube.selectors_patches_and_pages import Select, Selector
from sloth.kube.watch import Event, Watch

QUEUE = 10_000  # objects with a waiting change, for each subscriber
_EVENTS_PER_YIELD = 100  # events after which others of the loop have their turn


class AsyncSubscription:
    """One task's bounded queue of changes, which holds only the latest pending change of each object.

    If more than `limit` objects have changed, the queue is emptied and `lagged` is incremented. The reader must then read the
    store again.
    """

    def __init__(self, limit: int) -> None:
        self._queue = Subscription(limit)
        self._changed = asyncio.Event()

    @property
    def lagged(self) -> int:
        """How often the queue was emptied."""
        return self._queue.lagged

    @property
    def merged(self) -> int:
        """How many changes were merged with an earlier change."""
        return self._queue.merged

    def put(self, event: Event) -> None:
        """Queue a change without blocking."""
        self._queue.put(event)
        self._changed.set()

    def close(self) -> None:
        """Close the queue. The reader still receives the queued changes."""
        self._queue.close()
        self._changed.set()

    async def take(self, timeout: float | None = None) -> Event | None:
        """Return the next change, or None if the queue is closed, has overflowed (see `behind`), or `timeout` has passed."""
        try:
            async with asyncio.timeout(timeout):
                while True:
                    self._changed.clear()
                    event = self._queue.take(0)
                    if event is not None or self._queue.over():
                        return event
                    await self._changed.wait()
        except TimeoutError:
            return None

    def behind(self) -> bool:
        """Return whether changes were dropped since the last call. If so, read the store again and then continue."""
        return self._queue.behind()

    async def __aiter__(self) -> AsyncIterator[Event]:
        """Yield changes until the queue is closed or overflows. Call `behind` to detect an overflow."""
        while (event := await self.take()) is not None:
            yield event


class AsyncInformer:
    """Watches objects in a task and caches them in `store`. Use it as a context manager; `synced` waits for the first list.

    A failure that going on cannot mend (not allowed, no such kind) ends it; `synced` and `failure` give it. Its task lets others
    have their turn while it takes in much at once.

    >>> indexers = {"node": lambda pod: [pod["spec"].get("nodeName", "")]}
    >>> async with AsyncInformer(client, "pods", "*", indexers=indexers) as pods:
    ...     await pods.synced(30)
    ...     [pod["metadata"]["name"] for pod in pods.store.by("node", "work-1")]
    ['web-0']
    """

    def __init__(
        self,
        client: AsyncClient,
        kind: str | Resource,
        namespace: str | None = None,
        *,
        labels: Selector = "",
        fields: Selector = "",
        indexers: Mapping[str, Indexer] | None = None,
    ) -> None:
        self.store = Store(indexers)
        self.failure: SlothError | None = None
        self._client, self._kind, self._namespace, self._select = client, kind, namespace, Select(labels, fields)
        self._first = asyncio.Event()
        self._subscribers: list[AsyncSubscription] = []
        self._task: asyncio.Task[None] | None = None
        self._ended = False

    async def __aenter__(self) -> AsyncInformer:
        self._task = asyncio.create_task(self._work(), name=f"informer {self._kind}")
        return self

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        await self.stop()

    async def stop(self) -> None:
        """End the watch, and close every subscription.

        >>> async with AsyncInformer(client, "pods") as pods:
        ...     await pods.stop()
        """
        if self._task:
            self._task.cancel()
            await asyncio.wait([self._task])
        self._end()

    async def synced(self, timeout: float) -> None:
        """Wait until the store holds the first list. `timeout` in seconds. Raises what ended the watch, and ConnectError.

        >>> async with AsyncInformer(client, "pods") as pods:
        ...     await pods.synced(30)
        ...     len(pods.store)
        1
        """
        try:
            async with asyncio.timeout(timeout):
                await self._first.wait()
        except TimeoutError as error:
            raise build_not_synced_error(self._kind, timeout) from error
        if self.failure:
            raise self.failure

    def subscribe(self, limit: int = QUEUE) -> AsyncSubscription:
        """Subscribe to all stored objects as ADDED, then to every change. `limit` caps the objects with a queued change.

        >>> async with AsyncInformer(client, "pods") as pods:
        ...     async for event in pods.subscribe():
        ...         print(event.type, event.object["metadata"]["name"])
        ...         break
        ADDED web-0
        """
        made = AsyncSubscription(limit)
        for item in self.store.all():
            made.put(Event("ADDED", item))
        self._subscribers.append(made)
        if self._ended:
            made.close()
        return made

    async def _work(self) -> None:
        try:
            resource = await self._client.resource(self._kind)
            scope = self._client.place(resource, self._namespace)
            machine = Watch(resource, scope, self._select, self._client.transport.policy)
            async with aclosing(self._client.follow(machine, opened=lambda body: self._first.set())) as events:
                count = 0
                async for event in events:
                    self._take(event)
                    count += 1
                    if count % _EVENTS_PER_YIELD == 0:
                        await asyncio.sleep(0)
        except Exception as error:
            self.failure = build_informer_error(self._kind, error)
        finally:
            self._end()

    def _take(self, event: Event) -> None:
        self.store.apply(event)
        for each in self._subscribers:
            each.put(event)

    def _end(self) -> None:
        self._ended = True
        self._first.set()
        for each in self._subscribers:
            each.close()
