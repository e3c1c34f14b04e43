"""`python -m sloth.micro.kept_events REQUEST` lists, repeats or deletes what JetStream keeps. Request and answer are JSON.

`sloth micro events` runs it in a service's pod, which has the broker's address and password, and may connect to it.
"""

from __future__ import annotations

import asyncio
import os
import sys
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from typing import Literal
from urllib.parse import unquote

import msgspec
from nats.aio.client import Client
from nats.js.errors import NotFoundError

from sloth.micro.brokers import jetstream_stream_setup, stream_maintenance
from sloth.micro.brokers.broker_protocol import ID_HEADER, Message
from sloth.micro.brokers.nats import NatsBroker
from sloth.micro.brokers.nats_common import PREFIX
from sloth.micro.brokers.stranded_subscriptions import is_stranded

_LISTED = 100


class Request(msgspec.Struct, frozen=True):
    """`names` are numbers of failed events, and for `discard` subscriptions too. `everything` is all failed events."""

    action: Literal["list", "retry", "discard"]
    names: list[str] = []
    everything: bool = False
    with_data: bool = False


class Waiting(msgspec.Struct, omit_defaults=True):
    """The events that a handler has not finished."""

    subscription: str
    event: str
    count: int
    temporary: bool = False  # it ends with its replica
    owner: str = ""  # the project that has marked it
    stranded: bool = False  # the running version lacks its handler


class Failed(msgspec.Struct, omit_defaults=True):
    """An event that one handler gave up on."""

    number: int
    event: str
    id: str
    handler: str
    reason: str
    attempts: int
    time: str
    data: str | None = None


class Answer(msgspec.Struct):
    """What the request named; for a list without names, all subscriptions and the oldest failed events."""

    waiting: list[Waiting] = []
    failed: list[Failed] = []
    failed_count: int = 0
    without_handler: int = 0  # failed events that `retry` left
    problem: Literal["", "not-kept", "not-found", "broker"] = ""
    detail: str = ""


async def answer_request(url: str, request: Request) -> Answer:
    """Carry out a request at the broker of this URL."""
    try:
        broker = NatsBroker(url) if url.startswith(("nats://", "tls://")) else None
        if broker is None or not broker.has_jetstream:
            return Answer(problem="not-kept")
        async with broker.connected() as client:
            answer = await _carry_out(client, request)
            if request.action == "discard":
                for each in answer.waiting:
                    await _delete_subscription(client, each)
            return answer
    except (ConnectionError, ValueError) as error:
        return Answer(problem="broker", detail=str(error))


async def _delete_subscription(client: Client, waiting: Waiting) -> None:
    # NATS 2.12 leaves the events of a deleted consumer on its disk, if that was over 100,000 behind.
    if waiting.count:
        await stream_maintenance.drop_events(client, waiting.subscription, before=datetime.now(UTC))
    await client.jetstream().delete_consumer(jetstream_stream_setup.STREAM, waiting.subscription)


async def _carry_out(client: Client, request: Request) -> Answer:
    waiting = await _list_waiting(client)
    names = list(dict.fromkeys(request.names))
    numbers = [name for name in names if await _is_failed(client, name)]
    unknown = [name for name in names if name not in numbers and (request.action == "retry" or name not in waiting)]
    if unknown:
        return Answer(problem="not-found", detail=", ".join(unknown))
    is_overview = request.action == "list" and not names
    answer = Answer(waiting=[each for name, each in waiting.items() if is_overview or name in names])
    count, last = await _count_failed(client)
    ranges = [(1, last)] if is_overview or request.everything else [(int(name), int(name)) for name in numbers]
    async for failed, message in _read_failed(client, ranges):
        if request.action == "retry":
            if (
                jetstream_stream_setup.build_consumer_name(failed.handler, failed.event) not in waiting
            ):  # the stream would forget it at once
                answer.without_handler += 1
                continue
            await jetstream_stream_setup.store_event(client, failed.event, message)
        if request.action != "list":
            await client.jetstream().delete_msg(jetstream_stream_setup.FAILED_STREAM, failed.number)
        answer.failed_count += 1
        if request.with_data:
            failed.data = message.data.decode(errors="replace")
        if len(answer.failed) < _LISTED:
            answer.failed.append(failed)
        elif is_overview:
            answer.failed_count = count
            break
    return answer


async def _list_waiting(client: Client) -> dict[str, Waiting]:
    found = {}
    for consumer in await jetstream_stream_setup.list_consumers(client.jetstream()):
        if not consumer.name.startswith(jetstream_stream_setup.LATE):
            event = (consumer.config.filter_subject or "").removeprefix(PREFIX)
            is_temporary = bool(consumer.config.inactive_threshold)
            count, owner = jetstream_stream_setup.count_waiting(consumer), jetstream_stream_setup.read_owner(consumer)
            found[consumer.name] = Waiting(consumer.name, event, count, is_temporary, owner, is_stranded(consumer))
    return found


async def _is_failed(client: Client, name: str) -> bool:
    if not (name.isdecimal() and 0 < int(name) < 2**63):
        return False
    try:
        await client.jetstream().get_msg(jetstream_stream_setup.FAILED_STREAM, int(name))
    except NotFoundError:
        return False
    return True


async def _count_failed(client: Client) -> tuple[int, int]:
    """Return how many there are, and the last number. An event that fails again gets a higher one."""
    try:
        state = (await client.jetstream().stream_info(jetstream_stream_setup.FAILED_STREAM)).state
    except NotFoundError:
        return 0, 0
    return state.messages, state.last_seq


async def _read_failed(client: Client, ranges: list[tuple[int, int]]) -> AsyncIterator[tuple[Failed, Message]]:
    for first, last in ranges:
        number = first
        while number <= last:
            try:
                stored = await client.jetstream().get_msg(
                    jetstream_stream_setup.FAILED_STREAM, number, f"{jetstream_stream_setup.FAILED_PREFIX}>", next=True
                )
            except NotFoundError:
                break
            number = stored.seq or number
            if number <= last:
                message = Message(stored.data or b"", stored.headers or {})
                yield _describe(number, stored.subject or "", message.headers), message
            number += 1


def _describe(number: int, subject: str, headers: dict[str, str]) -> Failed:
    return Failed(
        number=number,
        event=subject.removeprefix(jetstream_stream_setup.FAILED_PREFIX),
        id=headers.get(ID_HEADER, ""),
        handler=unquote(headers.get(jetstream_stream_setup.HANDLER_HEADER, "")),
        reason=unquote(headers.get(jetstream_stream_setup.REASON_HEADER, "")),
        attempts=int(headers.get(jetstream_stream_setup.ATTEMPTS_HEADER, 0)),
        time=headers.get(jetstream_stream_setup.TIME_HEADER, ""),
    )


def main(text: str) -> None:
    request = msgspec.json.decode(text, type=Request)
    answer = asyncio.run(answer_request(os.environ.get("SLOTH_BROKER", "").strip(), request))
    sys.stdout.buffer.write(msgspec.json.encode(answer) + b"\n")


if __name__ == "__main__":
    main(sys.argv[1])
