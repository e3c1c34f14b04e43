"""Stores the old server's events in JetStream, and tells new pods when they may replace the old ones."""

from __future__ import annotations

import asyncio
import logging
import secrets
import time
from collections.abc import Awaitable, Callable
from contextlib import closing, suppress
from functools import partial
from http.client import HTTPException
from urllib.parse import quote

from msgspec import Struct

from sloth.kube.tasks import sleep
from sloth.micro.brokers import jetstream_stream_setup
from sloth.micro.brokers.broker_protocol import Message
from sloth.micro.brokers.in_memory_message_queue import DRAIN_SECONDS
from sloth.micro.brokers.nats import NatsBroker
from sloth.micro.loop_resources import run_in_background
from sloth.micro.mover.intercept_old_nats_events import Handler, Listener
from sloth.micro.mover.track_old_pod_backlogs import Backlogs, count_backlogs

log = logging.getLogger("sloth.micro")


class Move(Struct, frozen=True, kw_only=True):
    """The mover's configuration, which is passed as JSON on the command line."""

    old_host: str
    old_port: int
    monitor_port: int
    new_url: str
    handlers: list[Handler]
    metrics_port: int  # of the old pods
    port: int
    host: str | None = None
    quiet_seconds: float = DRAIN_SECONDS


class EventForwarder:
    """One replica of the mover, which forwards events from the old NATS server to JetStream."""

    def __init__(self, move: Move) -> None:
        self._move = move
        self._broker = NatsBroker(move.new_url)
        self._queue = asyncio.Queue[tuple[Handler, Message]]()
        self._listener = Listener(move.handlers, lambda *event: self._queue.put_nowait(event))
        self._are_pods_idle = False
        self._is_refused = False

    async def run(self, stop: asyncio.Event) -> None:
        """Forward events until `stop` is set, and return once all received events are stored."""
        server = await asyncio.start_server(self._serve_readiness_probe, self._move.host, self._move.port)
        async with server, run_in_background(self._store_queued_events()), run_in_background(self._wait_for_idle_pods()):
            while not stop.is_set():
                try:
                    await self._create_consumers()  # first: while JetStream cannot start, the old pods keep all events
                    await self._listener.listen(self._move.old_host, self._move.old_port, stop)
                except (OSError, EOFError) as error:
                    log.warning("waiting for both brokers: %s", error)
                    await sleep(1, stop)
            await self._queue.join()

    async def _create_consumers(self) -> None:
        """Make JetStream keep the events of each handler, however late its new pods start."""
        async with self._broker.connected() as client:
            for each in self._move.handlers:
                await jetstream_stream_setup.create_consumer(client, each.group, each.topic)

    async def _store_queued_events(self) -> None:
        while True:
            handler, message = await self._queue.get()
            # Other handlers get their own copy. The id lets the server drop a second attempt.
            headers = {
                **message.headers,
                jetstream_stream_setup.HANDLER_HEADER: quote(handler.group),
                "Nats-Msg-Id": secrets.token_hex(12),
            }
            await self._retry_until_stored(partial(self._broker.publish, handler.topic, Message(message.data, headers)))
            self._queue.task_done()

    async def _retry_until_stored(self, store: Callable[[], Awaitable[None]]) -> None:
        while True:
            try:
                await store()
            except (OSError, ValueError) as error:
                self._is_refused = True
                log.warning("%d events wait in the mover's memory: %s", self._queue.qsize() + 1, error)
                await asyncio.sleep(1)
            else:
                self._is_refused = False
                return

    async def _wait_for_idle_pods(self) -> None:
        move = self._move
        backlogs = Backlogs(move.quiet_seconds)
        while not self._are_pods_idle:
            await asyncio.sleep(1)
            await self._listener.subscribed.wait()
            try:
                counts = await asyncio.to_thread(count_backlogs, move.old_host, move.monitor_port, move.metrics_port)
            except (OSError, HTTPException) as error:
                log.warning("cannot count the events in the old pods: %s", error)
                continue
            busy = backlogs.list_busy_pods(counts, time.monotonic())
            for address in busy:
                log.info("waiting for the old pod at %s, which holds at least %d events", address, max(counts[address], 0))
            self._are_pods_idle = not busy
        log.info("the old pods hold no events")

    async def _serve_readiness_probe(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError, EOFError, asyncio.LimitOverrunError):
            await asyncio.wait_for(reader.readuntil(b"\r\n\r\n"), 5)
            is_ready = self._are_pods_idle and self._listener.subscribed.is_set() and not self._is_refused
            status = "200 OK" if is_ready else "503 Service Unavailable"
            writer.write(f"HTTP/1.0 {status}\r\nContent-Length: 0\r\n\r\n".encode())
