"""Subscribes to the old NATS server, so that events go to the mover instead of the old pods.

NATS gives an event to a random member of each queue group, so the mover joins each group a thousand times. It speaks the
protocol itself: the library has a task for each subscription, and can discard what arrives while it unsubscribes.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from contextlib import closing
from typing import NamedTuple

from sloth.kube.tasks import sleep
from sloth.micro.brokers.broker_protocol import Message
from sloth.micro.brokers.nats_common import PREFIX
from sloth.micro.loop_resources import run_in_background

CLIENT_NAME = "sloth-mover"
_MEMBERS = 1000
_SILENCE_SECONDS = 300  # the server pings every two minutes


class Handler(NamedTuple):
    """An event handler: a method decorated with `@on`. Its queue group is `SERVICE.METHOD`."""

    group: str
    topic: str


class Listener:
    """A NATS subscriber that calls `take` with each event and the handler whose queue group received the event."""

    def __init__(self, handlers: Sequence[Handler], take: Callable[[Handler, Message], None]) -> None:
        self._members = [each for each in handlers for _ in range(_MEMBERS)]
        self._take = take
        self.subscribed = asyncio.Event()

    async def listen(self, host: str, port: int, stop: asyncio.Event) -> None:
        """Receive events until `stop` is set and the server will send nothing more. Raises OSError or EOFError."""
        reader, writer = await asyncio.open_connection(host, port)
        with closing(writer):
            lines = [f'CONNECT {{"verbose":false,"headers":true,"name":"{CLIENT_NAME}"}}']
            lines += [f"SUB {PREFIX}{each.topic} {each.group} {number}" for number, each in enumerate(self._members)]
            _send_with_ping(writer, lines)
            await self._read_until_pong(reader, writer)
            self.subscribed.set()
            try:
                async with run_in_background(self._unsubscribe_on_stop(writer, stop)):
                    await self._read_until_pong(reader, writer)
            finally:
                self.subscribed.clear()

    async def _unsubscribe_on_stop(self, writer: asyncio.StreamWriter, stop: asyncio.Event) -> None:
        while not stop.is_set():
            writer.write(b"PONG\r\n")  # needs no answer, and fails on a dead connection
            await sleep(5, stop)
        _send_with_ping(writer, [f"UNSUB {number}" for number in range(len(self._members))])

    async def _read_until_pong(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while True:
            async with asyncio.timeout(_SILENCE_SECONDS):
                line = await reader.readuntil(b"\r\n")
            verb, *words = line.decode(errors="replace").split()
            if verb == "PONG":
                return
            if verb == "PING":
                writer.write(b"PONG\r\n")
            elif verb == "-ERR":
                raise ConnectionError(" ".join(words))
            elif verb in ("MSG", "HMSG"):  # subject, member, [reply], [bytes of the headers], all bytes
                frame = await reader.readexactly(int(words[-1]) + 2)
                start = int(words[-2]) if verb == "HMSG" else 0
                self._take(self._members[int(words[1])], Message(frame[start:-2], _parse_headers(frame[:start])))


def _send_with_ping(writer: asyncio.StreamWriter, lines: Sequence[str]) -> None:
    writer.write("".join(f"{line}\r\n" for line in (*lines, "PING")).encode())


def _parse_headers(block: bytes) -> dict[str, str]:
    pairs = [line.partition(":") for line in block.decode(errors="replace").split("\r\n")[1:]]
    return {name: value.strip() for name, _, value in pairs if name}
