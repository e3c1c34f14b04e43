"""Runs one informer for each cluster, kind, namespace, selector and actor. Only the tabs of one user share an informer."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from sloth.fleet import Actor, ClusterManager
from sloth.kube import Resource
from sloth.kube.selectors_patches_and_pages import EVERY, Select
from sloth.web.failures import Refusal
from sloth.web.tables.informer import FollowLists, Reader, RowInformer

LINGER = 15.0  # seconds that an informer outlives its last tab, so that Back is instant
MAX_INFORMERS = 16  # for each user


class Source(NamedTuple):
    """Identifies the objects that an informer reads, and the actor whose permissions it uses."""

    cluster: str
    resource: Resource
    namespace: str
    actor: Actor
    select: Select = EVERY


@dataclass
class _RunningInformer:
    informer: RowInformer
    task: asyncio.Task[None]
    timer: asyncio.TimerHandle | None = None


class InformerHub:
    """The informers of one server."""

    def __init__(self, clusters: ClusterManager) -> None:
        self._clusters = clusters
        self._running: dict[Source, _RunningInformer] = {}

    def __len__(self) -> int:
        return len(self._running)

    @contextmanager
    def read(self, source: Source, follow: FollowLists) -> Iterator[Reader]:
        """Yield a reader for the rows of `source`, and start an informer if necessary. Raises Refusal (429)."""
        running = self._running.get(source)
        if running is None or running.informer.failure:
            running = self._start(source, follow)
        if running.timer:
            running.timer.cancel()
        reader = Reader(running.informer)
        running.informer.readers.add(reader)
        try:
            yield reader
        finally:
            running.informer.readers.remove(reader)
            if not running.informer.readers and self._running.get(source) is running:
                delay = 0 if running.informer.failure else LINGER
                running.timer = asyncio.get_running_loop().call_later(delay, self._stop, source)

    async def close(self) -> None:
        tasks = [each.task for each in self._running.values()]
        for source in list(self._running):
            self._stop(source)
        await asyncio.gather(*tasks, return_exceptions=True)

    def _start(self, source: Source, follow: FollowLists) -> _RunningInformer:
        self._stop(source)
        own = [each for each in self._running if each.actor.name == source.actor.name]
        if len(own) >= MAX_INFORMERS:
            idle = next((each for each in own if not self._running[each].informer.readers), None)
            if idle is None:
                summary = f"you have {MAX_INFORMERS} different tables open"
                raise Refusal(429, "web/rate-limit", summary, hint="close one of their tabs")
            self._stop(idle)
        informer = RowInformer(
            partial(self._clusters.open, source.cluster, source.actor), source.resource, source.namespace, source.select, follow
        )
        self._running[source] = _RunningInformer(informer, asyncio.create_task(informer.run()))
        return self._running[source]

    def _stop(self, source: Source) -> None:
        if running := self._running.pop(source, None):
            running.task.cancel()
            if running.timer:
                running.timer.cancel()
