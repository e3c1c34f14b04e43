"""Monitors and prunes the events that wait in JetStream.

The server's own age limit is unsuitable, because it would silently delete any event.
"""

from __future__ import annotations

import logging
from datetime import UTC, datetime, timedelta

from nats.aio.client import Client
from nats.js import JetStreamContext, api
from nats.js.errors import NotFoundError
from prometheus_client import Gauge

from sloth.micro.brokers import jetstream_stream_setup
from sloth.micro.brokers.nats_common import RESPONSE_SECONDS
from sloth.micro.brokers.stranded_subscriptions import is_stranded

log = logging.getLogger("sloth.micro")
INTERVAL_SECONDS = 600
_OVERDUE = timedelta(hours=1)
_UNCLAIMED_AGE = timedelta(days=7)  # or an event that nobody ever handles would fill the disk
_BATCH = 50
_OVERDUE_EVENTS = Gauge("sloth_events_overdue", "Waiting events, once the oldest has waited for an hour.", ["subscription"])
_STRANDED_EVENTS = Gauge("sloth_events_stranded", "Events that wait for a handler which this version lacks.", ["subscription"])


async def inspect_stream(client: Client) -> None:
    """Report subscriptions that are stranded or far behind, and delete old events that have never had a handler."""
    manager, now = client.jetstream(), datetime.now(UTC)
    overdue = {}
    consumers = await jetstream_stream_setup.list_consumers(manager)
    _report_stranded(consumers)
    for consumer in consumers:
        if consumer.config.inactive_threshold:  # the server deletes it by itself
            continue
        age = now - (await _find_oldest_event_time(manager, consumer) or now)
        if not consumer.name.startswith(jetstream_stream_setup.UNCLAIMED):
            if age > _OVERDUE:
                overdue[consumer.name] = jetstream_stream_setup.count_waiting(consumer)
        elif age > _UNCLAIMED_AGE:
            count = await drop_events(client, consumer.name, before=now - _UNCLAIMED_AGE)
            if count:
                log.warning("%s: deleted %d events that had no handler for %d days", consumer.name, count, _UNCLAIMED_AGE.days)
    _OVERDUE_EVENTS.clear()
    for name, count in overdue.items():
        _OVERDUE_EVENTS.labels(name).set(count)
        log.warning(
            "%s: %d events wait, some for over an hour; if its handler is gone: sloth explain micro/stranded-events", name, count
        )


def _report_stranded(consumers: list[api.ConsumerInfo]) -> None:
    _STRANDED_EVENTS.clear()
    for consumer in filter(is_stranded, consumers):
        count = jetstream_stream_setup.count_waiting(consumer)
        _STRANDED_EVENTS.labels(consumer.name).set(count)
        text = "%s: %d events are kept for a handler that this version lacks: sloth explain micro/stranded-events"
        log.log(logging.ERROR if count else logging.WARNING, text, consumer.name, count)


async def _find_oldest_event_time(manager: JetStreamContext, consumer: api.ConsumerInfo) -> datetime | None:
    done = consumer.ack_floor if consumer.num_ack_pending else consumer.delivered
    if not (done and jetstream_stream_setup.count_waiting(consumer)):
        return None
    try:
        stored = await manager.get_msg(
            jetstream_stream_setup.STREAM, done.stream_seq + 1, consumer.config.filter_subject or ">", next=True
        )
    except NotFoundError:
        return None
    return stored.time


async def drop_events(client: Client, consumer: str, *, before: datetime) -> int:
    """Acknowledge a consumer's events older than `before`, and count them. Unlike a purge, this spares other consumers."""
    source = await client.jetstream().pull_subscribe_bind(consumer, jetstream_stream_setup.STREAM)
    count = 0
    try:
        while True:
            batch = await source.fetch(_BATCH, timeout=1)
            old = [each for each in batch if each.metadata.timestamp < before]
            for each in old:
                await (each.ack_sync(RESPONSE_SECONDS) if each is old[-1] else each.ack())
            count += len(old)
            if len(old) < len(batch):
                return count
    except TimeoutError:
        return count
    finally:
        await source.unsubscribe()
