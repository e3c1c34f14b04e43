"""Creates JetStream's streams and consumers, which store pending events and failed events.

The stream keeps an event only while a consumer is interested in the event. Two placeholder consumers therefore hold events for
handlers that have never run: `_unclaimed-TOPIC` until the topic has its first handler, then `_late-TOPIC` for handlers that start
after the first handler.
"""

from __future__ import annotations

import json
import logging
import os
from collections.abc import Iterable
from contextlib import suppress
from functools import partial

from nats.aio.client import Client
from nats.js import JetStreamContext, api
from nats.js.errors import APIError, NoStreamResponseError, NotFoundError

from sloth.micro.brokers.broker_protocol import OWNER_VARIABLE, SOLE_OWNER, Message
from sloth.micro.brokers.nats_common import PREFIX, RESPONSE_SECONDS, check_message_size

log = logging.getLogger("sloth.micro")
STREAM = "SLOTH_EVENTS"
FAILED_STREAM, FAILED_PREFIX = "SLOTH_FAILED", "sloth.failed."
HANDLER_HEADER = "x-sloth-handler"  # of a failed event: when it is sent again, other handlers skip it
REASON_HEADER, ATTEMPTS_HEADER, TIME_HEADER = "x-sloth-reason", "x-sloth-attempts", "x-sloth-failed-at"
FAILURE_HEADER_BYTES = 512  # left free in each event, so that it can be kept with those headers
UNCLAIMED, LATE = "_unclaimed", "_late"  # no service has such a name
ACK_WAIT = 30  # seconds of silence after which JetStream takes a replica for dead
_FORMER_MAX_AGE = 7 * 24 * 3600  # seconds, in the streams of earlier releases
_OWNER_MARK = "handler of the sloth project "  # begins a consumer's description
# Events that await another attempt count as pending, and at the limit the server delivers no new ones.
_SERVER_MAX_PENDING, _MAX_PENDING = 1000, 100_000
_LATE_SECONDS = 15 * 60
_REPLICA_SECONDS = 5 * 60  # after which the server deletes the consumer of one killed replica


def build_consumer_name(group: str, topic: str) -> str:
    return f"{group}-{topic}".replace(".", "-")


async def create_stream(client: Client) -> api.StreamConfig:
    """Create the stream of events, unless it exists: its owner may have given it replicas or other limits."""
    streams = client.jetstream()
    try:
        return (await streams.stream_info(STREAM)).config
    except NotFoundError:
        config = api.StreamConfig(retention=api.RetentionPolicy.INTEREST, discard=api.DiscardPolicy.NEW)
        return (await streams.add_stream(config, name=STREAM, subjects=[f"{PREFIX}>"])).config


async def prepare_stream(client: Client) -> None:
    """Create the stream, or remove the age limit that an earlier release set. Warn about other limits that delete events."""
    config = await create_stream(client)
    if (config.max_age, config.retention) == (_FORMER_MAX_AGE, api.RetentionPolicy.INTEREST) and not config.description:
        with suppress(TimeoutError):  # the server does not answer a user who may not change streams
            await _remove_max_age(client)
        config = await create_stream(client)
    _warn_if_discarding(config)


async def _remove_max_age(client: Client) -> None:
    """Remove the stream's age limit by editing the server's own JSON, because the library would drop unknown settings."""
    info = await client.request(f"{api.DEFAULT_PREFIX}.STREAM.INFO.{STREAM}", b"", RESPONSE_SECONDS)
    config = json.loads(info.data).get("config")
    if config:
        await client.request(f"{api.DEFAULT_PREFIX}.STREAM.UPDATE.{STREAM}", json.dumps(config | {"max_age": 0}).encode(), 1)


def _warn_if_discarding(config: api.StreamConfig) -> None:
    if config.max_age:
        log.warning("the stream %s deletes events that have waited for %.0f s; set its max_age to 0", STREAM, config.max_age)
    is_limited = max(config.max_bytes or 0, config.max_msgs or 0) > 0
    if is_limited and config.discard != api.DiscardPolicy.NEW:
        log.warning("the stream %s drops its oldest events when it is full; set its discard policy to `new`", STREAM)


async def store_event(client: Client, topic: str, message: Message) -> None:
    """Publish an event, and return once the server has stored it."""
    send = partial(client.jetstream().publish, PREFIX + topic, message.data, headers=message.headers or None)
    try:
        await send()
    except NoStreamResponseError:  # nobody took it: the stream may have been deleted
        await hold_for_first_handler(client, topic)
        await send()


async def store_failed_event(client: Client, topic: str, message: Message) -> None:
    """Store a failed event, which never expires, and wait for the server. Raises ValueError if the event is too large."""
    check_message_size(client, message)
    streams = client.jetstream()
    try:
        await streams.stream_info(FAILED_STREAM)
    except NotFoundError:
        config = api.StreamConfig(discard=api.DiscardPolicy.NEW, num_replicas=(await create_stream(client)).num_replicas)
        await streams.add_stream(config, name=FAILED_STREAM, subjects=[f"{FAILED_PREFIX}>"])
    await streams.publish(FAILED_PREFIX + topic, message.data, headers=message.headers)


async def list_consumers(streams: JetStreamContext) -> list[api.ConsumerInfo]:
    found: list[api.ConsumerInfo] = []
    while page := await streams.consumers_info(STREAM, offset=len(found)):
        found += page
    return found


def count_waiting(consumer: api.ConsumerInfo) -> int:
    return (consumer.num_pending or 0) + (consumer.num_ack_pending or 0)


async def hold_for_first_handler(client: Client, topic: str) -> bool:
    """Keep a topic's events if it has no handler yet. Return whether events are held for new handlers."""
    if (await create_stream(client)).retention != api.RetentionPolicy.INTEREST:
        return False  # such a stream has handled events too, which a new handler must not get
    streams = client.jetstream()
    unclaimed, late = build_consumer_name(UNCLAIMED, topic), build_consumer_name(LATE, topic)
    names = await _list_consumer_names(streams, topic)
    if not names:
        await _add_holding_consumer(streams, unclaimed, topic, None)
        names = await _list_consumer_names(streams, topic)  # a handler may have come meanwhile
    if unclaimed in names and len(names) > 1:
        await _add_holding_consumer(streams, late, topic, _LATE_SECONDS)
        with suppress(APIError):  # another replica was faster
            await streams.delete_consumer(STREAM, unclaimed)
    return unclaimed in names or late in names


async def _list_consumer_names(streams: JetStreamContext, topic: str) -> set[str]:
    return {each.name for each in await list_consumers(streams) if each.config.filter_subject == PREFIX + topic}


async def _add_holding_consumer(streams: JetStreamContext, name: str, topic: str, seconds: float | None) -> None:
    await streams.add_consumer(STREAM, name=name, durable_name=name, filter_subject=PREFIX + topic, inactive_threshold=seconds)


async def prepare_topic(client: Client, topic: str, groups: Iterable[str]) -> None:
    """Create consumers that keep a topic's events for the handlers in `groups`, however late those handlers start."""
    await hold_for_first_handler(client, topic)
    names = await _list_consumer_names(client.jetstream(), topic)
    for group in groups:
        if build_consumer_name(group, topic) not in names:
            await create_consumer(client, group, topic)


async def create_consumer(client: Client, group: str, topic: str, *, is_temporary: bool = False) -> api.ConsumerInfo:
    """Create a handler's consumer, unless the consumer exists.

    The handler counts the delivery attempts itself, because the server would give up silently.
    """
    streams = client.jetstream()
    name = build_consumer_name(group, topic)
    is_held = await hold_for_first_handler(client, topic)
    try:
        consumer: api.ConsumerInfo = await streams.consumer_info(STREAM, name)
    except NotFoundError:
        consumer = await streams.add_consumer(
            STREAM,
            name=name,
            durable_name=name,
            filter_subject=PREFIX + topic,
            ack_wait=ACK_WAIT,
            deliver_policy=api.DeliverPolicy.ALL if is_held and not is_temporary else api.DeliverPolicy.NEW,
            inactive_threshold=_REPLICA_SECONDS if is_temporary else None,
        )
        await hold_for_first_handler(client, topic)  # the topic has one now
    return consumer if is_temporary else await _adjust_consumer(client, consumer)


def read_owner(consumer: api.ConsumerInfo) -> str:
    """Return the project that has marked a consumer, or ""."""
    description = consumer.config.description or ""
    return description.removeprefix(_OWNER_MARK) if description.startswith(_OWNER_MARK) else ""


async def _adjust_consumer(client: Client, consumer: api.ConsumerInfo) -> api.ConsumerInfo:
    """Update a consumer's settings one at a time, since a server may refuse any of them due to its version or account limits."""
    config, owner = consumer.config, os.environ.get(OWNER_VARIABLE, "")
    changes: dict[str, object] = {}
    if (config.max_deliver or 0) > 0:
        changes["max_deliver"] = -1
    if config.max_ack_pending == _SERVER_MAX_PENDING:
        changes["max_ack_pending"] = _MAX_PENDING
    if owner not in ("", SOLE_OWNER) and not config.description:
        changes["description"] = _OWNER_MARK + owner
    if not changes:
        return consumer
    with suppress(TimeoutError):  # the server does not answer a user who may not change consumers
        for setting, value in changes.items():
            await _change_consumer(client, consumer.name, setting, value)
    changed: api.ConsumerInfo = await client.jetstream().consumer_info(STREAM, consumer.name)
    return changed


async def _change_consumer(client: Client, name: str, setting: str, value: object) -> None:
    """Change one setting by editing the server's own JSON, because the library would drop unknown settings."""
    info = await client.request(f"{api.DEFAULT_PREFIX}.CONSUMER.INFO.{STREAM}.{name}", b"", RESPONSE_SECONDS)
    config = json.loads(info.data).get("config", {})
    if "filter_subject" in config:
        subject = f"{api.DEFAULT_PREFIX}.CONSUMER.CREATE.{STREAM}.{name}.{config['filter_subject']}"
        await client.request(subject, json.dumps({"stream_name": STREAM, "config": config | {setting: value}}).encode(), 1)
