"""A broker for the services of one event loop."""

from __future__ import annotations

import os
from collections import defaultdict, deque
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from sloth.micro.brokers.broker_protocol import BuiltInBroker, Message, Subscription
from sloth.micro.brokers.in_memory_message_queue import Backlog, report_dropped
from sloth.micro.dropped_events import report_no_subscriber


class MemoryBroker(BuiltInBroker):
    """An in-process broker that delivers at most once, like NATS without JetStream. A group's members are served round-robin."""

    def __init__(self) -> None:
        self._topics: defaultdict[str, dict[str, deque[Backlog]]] = defaultdict(dict)
        self.published = 0

    async def publish(self, topic: str, message: Message) -> None:
        self.published += 1
        if not self._topics[topic]:
            unset = "" if os.environ.get("SLOTH_BROKER", "").strip() else "SLOTH_BROKER is not set, and "
            report_no_subscriber(topic, f"{unset}no service in this process handles them")
        for group, members in self._topics[topic].items():
            if members:
                members[0].add(message)
                members.rotate()
            else:
                report_dropped(1, topic, group, "the service has stopped")

    @asynccontextmanager
    async def consume(self, subscription: Subscription) -> AsyncIterator[None]:
        groups = self._topics[subscription.topic]
        members = groups.setdefault(subscription.group, deque())
        backlog = Backlog(subscription)
        async with backlog.working():
            members.append(backlog)
            try:
                yield
            finally:
                members.remove(backlog)
                if subscription.delivery.every_replica:
                    del groups[subscription.group]

    async def wait_until_idle(self) -> None:
        """Wait until every message is handled, also those that the handlers publish."""
        seen = -1
        while seen != self.published:
            seen = self.published
            for backlog in [each for groups in self._topics.values() for members in groups.values() for each in members]:
                await backlog.wait_until_empty()
