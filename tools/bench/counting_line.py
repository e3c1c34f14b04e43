"""A TCP relay that counts serial round trips: the longest chain in which each message was sent after the previous response."""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path

_TICK = 0.01  # seconds
_QUIET_TICKS = 3
_SERVER_SECONDS = 0.3  # for which responses wait for the servers, which are never idle on a busy machine


@dataclass
class _Connection:
    trip: int  # the round trip to which the client's last bytes belong


class CountingLine:
    """Holds all responses until the client and the servers are idle, so requests that would overlap on a slow line count once."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.trips = 0
        self.client = 0  # a process ID; without one, the line only forwards
        self.servers: Sequence[int] = ()
        self._loop = loop
        self._held: list[tuple[int, Callable[[], object]]] = []
        self._quiet_ticks = 0
        self._held_since = 0.0
        self._listeners: list[asyncio.Server] = []

    def relay(self, port: int) -> int:
        """Return a port on loopback that leads to this port through the line."""
        starting = asyncio.start_server(partial(self._serve, port), "127.0.0.1", 0)
        self._listeners.append(asyncio.run_coroutine_threadsafe(starting, self._loop).result())
        return self._listeners[-1].sockets[0].getsockname()[1]

    async def run(self, ended: threading.Event) -> None:
        while not ended.is_set():
            await asyncio.sleep(_TICK)
            servers = self.servers if time.monotonic() - self._held_since < _SERVER_SECONDS else ()
            is_quiet = self._held and not any(map(_is_working, (self.client, *servers)))
            self._quiet_ticks = self._quiet_ticks + 1 if is_quiet else 0
            if self._quiet_ticks >= _QUIET_TICKS:
                self._deliver()
        for server in self._listeners:
            server.close()

    async def _serve(self, port: int, requests: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        connection, accepted = _Connection(self.trips + 1), asyncio.Event()
        self._hold(connection.trip, accepted.set)  # the handshake of TCP
        await accepted.wait()
        responses, server = await asyncio.open_connection("127.0.0.1", port)

        def send(data: bytes) -> None:
            connection.trip, self._quiet_ticks = self.trips + 1, 0
            server.write(data)

        await asyncio.gather(
            _copy(requests, send, server.close),
            _copy(
                responses,
                lambda data: self._hold(connection.trip, partial(client.write, data)),
                partial(self._hold, 0, client.close),
            ),
        )

    def _hold(self, trip: int, deliver: Callable[[], object]) -> None:
        if not self._held:
            self._held_since = time.monotonic()
        self._held.append((trip, deliver))
        self._quiet_ticks = 0
        if not self.client:
            self._deliver()

    def _deliver(self) -> None:
        held, self._held = self._held, []
        for trip, deliver in held:
            self.trips = max(self.trips, trip)
            deliver()


async def _copy(reader: asyncio.StreamReader, write: Callable[[bytes], None], close: Callable[[], None]) -> None:
    with suppress(OSError):
        while data := await reader.read(1 << 20):
            write(data)
    close()


def _is_working(process: int) -> bool:
    """Return whether a thread is running, or waits for a processor or a disk."""
    try:
        return any(
            path.read_text().rpartition(")")[2].split()[0] in "RD" for path in Path(f"/proc/{process}/task").glob("*/stat")
        )
    except OSError:  # a thread has just ended
        return True


@contextmanager
def open_line() -> Iterator[CountingLine]:
    ended = threading.Event()
    with asyncio.Runner(loop_factory=asyncio.new_event_loop) as runner:
        line = CountingLine(runner.get_loop())
        thread = threading.Thread(target=runner.run, args=(line.run(ended),), name="line")
        thread.start()
        try:
            yield line
        finally:
            ended.set()
            thread.join()
