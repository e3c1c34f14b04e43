"""The NATS broker. `nats://HOST:4222` uses queue groups and delivers at most once; with `?jetstream=true`, at least once.

The library's automatic reconnection is disabled, because the library gives up after some errors, accepts messages that it may
never send, and does not recreate streams on a server that restarted empty. Instead, this module replaces a lost connection and
sets everything up again.
"""

from __future__ import annotations

import asyncio
import logging
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Any
from urllib.parse import unquote, urlsplit

from msgspec import Struct
from nats import errors
from nats.aio.client import Client
from nats.aio.msg import Msg

from sloth.kube.retry import Policy
from sloth.kube.tasks import sleep
from sloth.micro.brokers import jetstream_stream_setup, stream_maintenance
from sloth.micro.brokers.broker_protocol import HANDLERS_VARIABLE, BuiltInBroker, Message, Subscription, parse_handlers
from sloth.micro.brokers.jetstream_consumer import Puller
from sloth.micro.brokers.nats_common import FAILURES, PREFIX, RESPONSE_SECONDS, check_message_size, flush_to_server
from sloth.micro.brokers.queue_group import QueueMember
from sloth.micro.dropped_events import report_no_subscriber
from sloth.micro.loop_resources import resources, run_in_background
from sloth.micro.urls import has_valid_host_and_port, parse_options

log = logging.getLogger("sloth.micro")
WAIT_SECONDS = 5  # seconds that publishing, and the start of a service, wait for the broker
_BACKOFF = Policy(first=0.1, longest=1)


class _Options(Struct, frozen=True, forbid_unknown_fields=True):
    jetstream: bool = False


class NatsBroker(BuiltInBroker):
    """A broker that uses one NATS connection, which is opened on demand."""

    def __init__(self, url: str) -> None:
        self._servers = url.partition("?")[0].split(",")
        servers = [urlsplit(each) for each in self._servers]
        if not all(map(has_valid_host_and_port, servers)) or url.count("@") != sum(each.netloc.count("@") for each in servers):
            raise ValueError("write it like nats://127.0.0.1:4222, and percent-encode the signs in a password")
        self.has_jetstream = parse_options(url, _Options).jetstream
        # The library sends the URL's credentials without decoding them.
        user, password = unquote(servers[0].username or ""), unquote(servers[0].password or "")
        self._login: dict[str, Any] = {"user": user, "password": password} if password else {"token": user or None}
        self._client, self._connecting, self._problem = Client(), asyncio.Lock(), ""
        self._inbox = self._client.new_inbox()
        self._handlers = parse_handlers(os.environ.get(HANDLERS_VARIABLE, ""))
        self._checked_topics: set[str] = set()  # on this connection
        resources().stack.push_async_callback(self._close)
        if self.has_jetstream:
            resources().run(self._inspect_stream_periodically())

    async def _inspect_stream_periodically(self) -> None:
        pause = stream_maintenance.INTERVAL_SECONDS / 32  # early at first, while somebody watches the rollout
        while True:
            await asyncio.sleep(pause)
            pause = min(2 * pause, stream_maintenance.INTERVAL_SECONDS)
            try:
                await stream_maintenance.inspect_stream(await self._connect())
            except FAILURES as error:
                await self._note_problem(error)

    async def _close(self) -> None:
        client, self._client = self._client, Client()
        if client.options:  # it has tried to connect
            with suppress(*FAILURES):
                await client.close()

    async def _note_problem(self, error: Exception) -> None:
        problem = str(error) or type(error).__name__
        if problem != self._problem and not isinstance(error, errors.NoServersError):
            self._problem = problem
            log.warning("NATS: %s", problem)

    async def _connect(self) -> Client:
        """Wait until there is a connection."""
        async with self._connecting:
            tried = 0
            while not self._client.is_connected:
                await self._close()
                await asyncio.sleep(_BACKOFF.backoff(tried) if tried else 0)
                tried += 1
                try:
                    await self._open()
                except FAILURES as error:
                    await self._note_problem(error)
            return self._client

    async def _open(self) -> None:
        try:
            await self._client.connect(
                self._servers,
                error_cb=self._note_problem,
                allow_reconnect=False,
                max_reconnect_attempts=1,
                reconnect_time_wait=0,
                ping_interval=5,
                **self._login,
            )
            if self.has_jetstream:
                self._checked_topics.clear()
                await jetstream_stream_setup.prepare_stream(self._client)
            else:
                await self._client.subscribe(f"{self._inbox}.>", cb=self._log_no_subscriber)
        except BaseException:
            await self._close()
            raise
        self._problem = ""

    async def _log_no_subscriber(self, answer: Msg) -> None:
        """Log the server's "no responders", which it sends to the reply subject of a message that nobody got."""
        if (answer.headers or {}).get("Status") == "503":
            topic = answer.subject.removeprefix(f"{self._inbox}.")
            report_no_subscriber(topic, "no replica is subscribed, and only JetStream keeps events")

    @asynccontextmanager
    async def connected(self) -> AsyncIterator[Client]:
        """Yield the connected client. Raises ConnectionError, also for a NATS failure inside the block."""
        try:
            async with asyncio.timeout(WAIT_SECONDS):
                client = await self._connect()
            yield client
        except FAILURES as error:
            raise ConnectionError(str(error) or self._problem or f"timed out after {WAIT_SECONDS} s") from None

    async def publish(self, topic: str, message: Message) -> None:
        deadline = asyncio.get_running_loop().time() + WAIT_SECONDS
        async with self.connected() as client, asyncio.timeout_at(deadline):
            if self.has_jetstream:
                await self._store(client, topic, message)
            else:
                check_message_size(client, message)
                await client.publish(PREFIX + topic, message.data, f"{self._inbox}.{topic}", headers=message.headers or None)
                await flush_to_server(client)

    async def _store(self, client: Client, topic: str, message: Message) -> None:
        check_message_size(client, message, spare=jetstream_stream_setup.FAILURE_HEADER_BYTES)
        try:
            if topic not in self._checked_topics:
                await jetstream_stream_setup.prepare_topic(
                    client, topic, [group for group, wanted in self._handlers if wanted == topic]
                )
                self._checked_topics.add(topic)
            await jetstream_stream_setup.store_event(client, topic, message)
        except FAILURES as error:  # such as a full stream, which the caller's 503 does not name
            await self._note_problem(error)
            raise

    @asynccontextmanager
    async def consume(self, subscription: Subscription) -> AsyncIterator[None]:
        member = Puller(subscription, self._connect) if self.has_jetstream else QueueMember(subscription)
        async with member.working(), run_in_background(self._keep_receiving(member)) as task:
            await sleep(WAIT_SECONDS, member.ready)  # the service starts without the broker, and subscribes when that is back
            try:
                yield
            finally:
                member.stop.set()
                if member.ready.is_set():
                    await asyncio.wait([task], timeout=RESPONSE_SECONDS)

    async def _keep_receiving(self, member: Puller | QueueMember) -> None:
        while not member.stop.is_set():
            try:
                await member.receive(await self._connect())
            except FAILURES as error:
                await self._note_problem(error)
                await sleep(_BACKOFF.longest, member.stop)
            member.ready.clear()
