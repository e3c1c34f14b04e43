"""Subscribes to a NATS queue group without JetStream. A stopping replica passes its queued messages to another replica."""

from __future__ import annotations

import asyncio
from functools import partial

from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.errors import NoRespondersError

from sloth.kube.tasks import sleep
from sloth.micro.brokers.broker_protocol import Message, Subscription
from sloth.micro.brokers.in_memory_message_queue import Backlog
from sloth.micro.brokers.nats_common import PREFIX, RESPONSE_SECONDS, flush_to_server


class QueueMember:
    """One replica in a queue group. Its backlog outlives a connection."""

    def __init__(self, subscription: Subscription) -> None:
        self._subscription = subscription
        self._backlog = Backlog(subscription)
        self._handover = f"sloth.handover.{subscription.group}.{subscription.topic}"
        self.working = self._backlog.working
        self.ready, self.stop = asyncio.Event(), asyncio.Event()

    async def receive(self, client: Client) -> None:
        """Take messages until `stop` is set or the connection is lost."""
        events = await client.subscribe(PREFIX + self._subscription.topic, self._subscription.group, self._enqueue_event)
        handed = await client.subscribe(self._handover, self._subscription.group, self._accept_handover)
        await flush_to_server(client)
        self.ready.set()
        while client.is_connected and not self.stop.is_set():
            await sleep(0.2, self.stop)
        if client.is_connected:
            for each in (events, handed):
                await each.drain()  # type: ignore[no-untyped-call]
            await self._hand_over_backlog(client)

    async def _enqueue_event(self, message: Msg) -> None:
        self._backlog.add(Message(message.data, message.headers or {}))

    async def _accept_handover(self, message: Msg) -> None:
        if message.data:
            await self._enqueue_event(message)
        await message.respond(b"")

    async def _hand_over_backlog(self, client: Client) -> None:
        # An empty message asks first, so that no event is risked on a server that forbids the subject.
        if self._backlog.has_waiting_messages and await self._offer_to_other_replica(client, Message(b"")):
            await self._backlog.hand_over(partial(self._offer_to_other_replica, client))

    async def _offer_to_other_replica(self, client: Client, message: Message) -> bool:
        try:
            await client.request(self._handover, message.data, RESPONSE_SECONDS, headers=message.headers or None)
        except NoRespondersError:
            return False
        return True
