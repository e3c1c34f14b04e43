"""Consumes a subscription from JetStream. A replica fetches only the messages that it can start handling at once."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from datetime import UTC, datetime
from urllib.parse import quote, unquote

from nats.aio.client import Client
from nats.aio.msg import Msg
from prometheus_client import Counter

from sloth.kube.retry import Policy
from sloth.micro.brokers import in_memory_message_queue, jetstream_stream_setup
from sloth.micro.brokers.broker_protocol import ID_HEADER, Failure, Message, Subscription
from sloth.micro.brokers.nats_common import FAILURES, RESPONSE_SECONDS
from sloth.micro.loop_resources import cancel, run_in_background, spawn_detached_task

log = logging.getLogger("sloth.micro")
_REDELIVERY = Policy(first=1, longest=300)
_SPARE_DELIVERIES = 3  # for replicas that were stopped or killed during the last attempt
_RETRY_SHARE = 0.5  # of a replica's time
_KEPT = Counter("sloth_events_kept", "Events that were set aside after their last attempt.", ["service", "event"])


class Puller:
    """One replica of a JetStream consumer. Running handlers survive a lost connection, and acknowledge over the next one."""

    def __init__(self, subscription: Subscription, connect: Callable[[], Awaitable[Client]]) -> None:
        self._subscription, self._connect = subscription, connect
        self._attempts = subscription.delivery.attempts
        self._ack_wait: float = jetstream_stream_setup.ACK_WAIT
        self._next_retry = 0.0  # on the monotonic clock
        self._running: dict[asyncio.Task[None], Msg] = {}
        self._kept = _KEPT.labels(subscription.group.partition(".")[0], subscription.topic)
        self.ready, self.stop = asyncio.Event(), asyncio.Event()

    @asynccontextmanager
    async def working(self) -> AsyncIterator[None]:
        """On exit from the block, wait for the running handlers, and requeue the messages of handlers that take too long."""
        try:
            yield
        finally:
            if self._running:
                await asyncio.wait(self._running, timeout=in_memory_message_queue.DRAIN_SECONDS)
            unfinished = dict(self._running)
            if unfinished:
                group, topic = self._subscription.group, self._subscription.topic
                log.warning("%s: stopped in the middle of %d events %s", group, len(unfinished), topic)
            await asyncio.gather(*map(cancel, unfinished))
            with suppress(*FAILURES):  # the server does the same by itself, later
                async with asyncio.timeout(1):
                    await self._leave_consumer(list(unfinished.values()))

    async def _leave_consumer(self, unfinished: list[Msg]) -> None:
        name = jetstream_stream_setup.build_consumer_name(self._subscription.group, self._subscription.topic)
        manager = (await self._connect()).jetstream()
        if self._subscription.delivery.every_replica:
            await manager.delete_consumer(jetstream_stream_setup.STREAM, name)
            return
        for delivered in unfinished:
            await self._send_acknowledgement(delivered, Msg.Ack.Nak)
        # If the next version has another broker, none of its pods can see these.
        count = jetstream_stream_setup.count_waiting(await manager.consumer_info(jetstream_stream_setup.STREAM, name))
        if count:
            log.warning("%s: stopping while %d events wait; they need a replica with this handler and this broker", name, count)

    async def receive(self, client: Client) -> None:
        """Take messages until `stop` is set or the connection is lost."""
        group, topic = self._subscription.group, self._subscription.topic
        consumer = await jetstream_stream_setup.create_consumer(
            client, group, topic, is_temporary=self._subscription.delivery.every_replica
        )
        self._ack_wait = consumer.config.ack_wait or jetstream_stream_setup.ACK_WAIT
        limit = consumer.config.max_deliver or 0
        if limit > 0:
            self._attempts = min(self._attempts, max(1, limit - _SPARE_DELIVERIES))
        source = await client.jetstream().pull_subscribe_bind(consumer.name, jetstream_stream_setup.STREAM)
        self.ready.set()
        try:
            while client.is_connected and not self.stop.is_set():
                if len(self._running) >= self._subscription.delivery.concurrency:
                    await asyncio.wait(self._running, timeout=0.2, return_when=asyncio.FIRST_COMPLETED)
                    continue
                try:
                    (delivered,) = await source.fetch(timeout=1)
                except TimeoutError:
                    await source.consumer_info()  # raises if it was deleted, which a fetch cannot tell from silence
                    continue
                task = spawn_detached_task(self._handle_and_acknowledge(delivered))
                self._running[task] = delivered
                task.add_done_callback(self._running.pop)
        finally:
            with suppress(*FAILURES):
                await source.unsubscribe()

    async def _handle_and_acknowledge(self, delivered: Msg) -> None:
        start = time.monotonic()
        async with run_in_background(self._report_progress(delivered)):
            is_done = await self._handle_message(delivered)
        pause = 0 if is_done else self._schedule_retry(delivered.metadata.num_delivered, start)
        try:
            await self._send_acknowledgement(
                delivered, Msg.Ack.Ack if is_done else b'%s {"delay": %d}' % (Msg.Ack.Nak, int(pause * 1e9))
            )
        except FAILURES:
            log.warning("%s: the broker is away, and may repeat an event %s", self._subscription.group, self._subscription.topic)

    def _schedule_retry(self, attempts: int, start: float) -> float:
        """Return the delay before a retry. Delays leave gaps for new events, as the server delivers due retries first."""
        now = time.monotonic()
        retry_slot = max(self._next_retry, now)
        self._next_retry = retry_slot + (now - start) / self._subscription.delivery.concurrency / _RETRY_SHARE
        return max(_REDELIVERY.backoff(attempts), retry_slot - now)

    async def _handle_message(self, delivered: Msg) -> bool:
        """Handle a message, and return whether the stream may delete it."""
        group, facts = self._subscription.group, delivered.metadata
        # Older publishers send no id.
        headers = {ID_HEADER: f"{facts.timestamp.timestamp():.0f}-{facts.sequence.stream}", **(delivered.headers or {})}
        if unquote(headers.get(jetstream_stream_setup.HANDLER_HEADER, group)) != group:
            return True
        message = Message(delivered.data, headers)
        if facts.num_delivered > self._attempts + _SPARE_DELIVERIES:  # it may be what kills the replicas
            is_kept = await self._store_failed_event(message, Failure("interrupted"), facts.num_delivered)
            if is_kept:
                return True
        failure = await self._subscription.handle(message)
        if failure is None or self._subscription.delivery.every_replica:
            return True
        if failure.is_final or facts.num_delivered >= self._attempts:
            return await self._store_failed_event(message, failure, facts.num_delivered)
        return False

    async def _store_failed_event(self, message: Message, failure: Failure, attempts: int) -> bool:
        group, topic, event_id = self._subscription.group, self._subscription.topic, message.headers[ID_HEADER]
        # With another publisher's Nats-Msg-Id, the server would drop the copy as a duplicate.
        headers = {name: value for name, value in message.headers.items() if not name.lower().startswith("nats-")}
        headers |= {
            jetstream_stream_setup.HANDLER_HEADER: quote(group),
            jetstream_stream_setup.REASON_HEADER: quote(failure.reason)[:80],
            jetstream_stream_setup.ATTEMPTS_HEADER: str(attempts),
            jetstream_stream_setup.TIME_HEADER: f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}",
        }
        try:
            async with asyncio.timeout(RESPONSE_SECONDS):
                await jetstream_stream_setup.store_failed_event(await self._connect(), topic, Message(message.data, headers))
        except (*FAILURES, ValueError) as error:
            log.error("%s: cannot set the event %s %s aside, so it comes again: %r", group, topic, event_id, error)
            return False
        self._kept.inc()
        log.error("%s: gave up on the event %s %s; it is kept: sloth micro events list", group, topic, event_id)
        return True

    async def _send_acknowledgement(self, delivered: Msg, answer: bytes) -> None:
        async with asyncio.timeout(RESPONSE_SECONDS):
            await (await self._connect()).request(delivered.reply, answer, RESPONSE_SECONDS)

    async def _report_progress(self, delivered: Msg) -> None:
        while True:
            await asyncio.sleep(self._ack_wait / 6)
            with suppress(*FAILURES):
                await (await self._connect()).publish(delivered.reply, Msg.Ack.Progress)
