"""Queues messages in a replica's memory, for brokers that do not store messages."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager

from prometheus_client import Gauge

from sloth.micro.brokers.broker_protocol import Message, Subscription
from sloth.micro.loop_resources import cancel, run_in_background, spawn_detached_task

log = logging.getLogger("sloth.micro")
DRAIN_SECONDS = 20  # within the 30 that Kubernetes gives a pod
_MAX_BYTES = 128 * 2**20
_MESSAGE_OVERHEAD = 512  # bytes of headers and objects, roughly
IN_MEMORY_METRIC = "sloth_events_in_memory"
_IN_MEMORY = Gauge(IN_MEMORY_METRIC, "Events that only this process has, and has not handled yet.")


def report_dropped(count: int, topic: str, group: str, reason: str) -> None:
    log.error("%s: dropped %d events %s: %s", group, count, topic, reason)


class Backlog:
    """An in-memory queue with its workers. Each message is handled, passed to another replica, or reported as dropped."""

    def __init__(self, subscription: Subscription) -> None:
        self._subscription = subscription
        self._queue = asyncio.Queue[Message]()
        self._unfinished = 0
        self._bytes = 0

    @property
    def has_waiting_messages(self) -> bool:
        return not self._queue.empty()

    def add(self, message: Message) -> None:
        if self._bytes > _MAX_BYTES:
            self._report(1, "too many are waiting")
            return
        self._unfinished += 1
        _IN_MEMORY.inc()
        self._bytes += len(message.data) + _MESSAGE_OVERHEAD
        self._queue.put_nowait(message)

    async def wait_until_empty(self) -> None:
        await self._queue.join()

    async def hand_over(self, send: Callable[[Message], Awaitable[bool]]) -> None:
        """Give the waiting messages to `send`, until it returns False or raises."""
        while not self._queue.empty():
            message = self._queue.get_nowait()
            try:
                is_taken = await send(message)
            except BaseException:  # it may have arrived, and must not be handled twice
                self._report(1, "no other replica confirmed it")
                raise
            finally:
                self._mark_finished(message)
            if not is_taken:
                self.add(message)
                return

    @asynccontextmanager
    async def working(self) -> AsyncIterator[None]:
        """Handle messages during the block. On exit, wait up to DRAIN_SECONDS for the remaining messages."""
        workers = [spawn_detached_task(self._run_worker()) for _ in range(self._subscription.delivery.concurrency)]
        try:
            yield
        finally:
            try:
                await self._drain(workers)
            finally:
                if self._unfinished:
                    self._report(self._unfinished, "the replica stopped, and only JetStream keeps events")
                await asyncio.gather(*map(cancel, workers))
                _IN_MEMORY.dec(self._unfinished)

    async def _drain(self, workers: list[asyncio.Task[None]]) -> None:
        async with run_in_background(self._queue.join()) as empty:
            ends = [empty, *workers]  # the end of the loop cancels the workers
            await asyncio.wait(ends, timeout=DRAIN_SECONDS * 0.05, return_when=asyncio.FIRST_COMPLETED)
            if self._unfinished:  # said early, because the process may be killed before the time is up
                group, topic = self._subscription.group, self._subscription.topic
                log.warning("%s: stopping, but %d events %s are not handled yet", group, self._unfinished, topic)
            await asyncio.wait(ends, timeout=DRAIN_SECONDS * 0.95, return_when=asyncio.FIRST_COMPLETED)

    async def _run_worker(self) -> None:
        while True:
            message = await self._queue.get()
            await self._subscription.handle(message)
            self._mark_finished(message)

    def _mark_finished(self, message: Message) -> None:
        self._unfinished -= 1
        _IN_MEMORY.dec()
        self._bytes -= len(message.data) + _MESSAGE_OVERHEAD
        self._queue.task_done()

    def _report(self, count: int, reason: str) -> None:
        report_dropped(count, self._subscription.topic, self._subscription.group, reason)
