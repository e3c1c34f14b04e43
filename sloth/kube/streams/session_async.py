"""Streams of the async client: carries a state machine's bytes over an upgraded connection, for one event loop."""

from __future__ import annotations

import asyncio
import contextlib
from collections import deque
from collections.abc import AsyncIterator, Callable
from typing import TYPE_CHECKING, Any, TypeVar

from sloth.errors import ConnectError
from sloth.kube.streams.session import CLOSE_SECONDS, HIGH, Machine, protocol_of
from sloth.kube.streams.upgraded_socket import CHUNK, enable_keepalive
from sloth.kube.streams.websocket_channels import Piece
from sloth.kube.streams.websocket_handshake import Upgrade

if TYPE_CHECKING:
    import httpx2

    from sloth.kube._async.transport import AsyncTransport

M = TypeVar("M", bound=Machine)
PING = 20.0  # seconds. Load balancers end a connection that is silent for a minute, and TCP's keep-alive does not count.


class AsyncSession:
    """Runs one protocol state machine over one connection. Iterating yields the received pieces, for one task at a time."""

    def __init__(self, machine: Machine, response: httpx2.Response) -> None:
        import httpcore2

        self.machine = machine
        self._response = response
        self._stream: Any = response.extensions["network_stream"]
        sock = self._stream.get_extra_info("socket")
        if sock is not None:
            enable_keepalive(sock)
        self._broken = (httpcore2.NetworkError, httpcore2.TimeoutException, OSError)
        self._received: deque[Piece] = deque()
        self._sending = asyncio.Lock()
        self._replies: set[asyncio.Task[None]] = set()
        self._closed = False
        self._pinging = asyncio.get_running_loop().call_later(PING, self._ping)

    def _ping(self) -> None:
        if not self.over:
            self.machine.channels.ping()
            self._flush_soon()
            self._pinging = asyncio.get_running_loop().call_later(PING, self._ping)

    async def order(self, work: Callable[[], None], size: int = 0) -> None:
        """Run `work` on the machine and send the resulting bytes. With `size`, wait while more than 1 MiB is unsent."""
        work()
        if size and len(self.machine.outgoing) <= HIGH:
            self._flush_soon()
            await asyncio.sleep(0)
        else:
            await self._flush()

    @property
    def over(self) -> bool:
        """Whether no more data will arrive. Buffered pieces may remain."""
        return self.machine.over or self._closed

    @property
    def waiting(self) -> int:
        """Bytes that were not sent yet."""
        return len(self.machine.outgoing)

    async def take(self) -> Piece | None:
        """The next piece; None at the end."""
        while not self._received and not self.over:
            try:
                data = await self._stream.read(CHUNK)
            except self._broken:
                data = b""
            self._received.extend(self.machine.feed(bytes(data)))
            if self.machine.outgoing:
                self._flush_soon()
        return self._received.popleft() if self._received else None

    async def __aiter__(self) -> AsyncIterator[Piece]:
        while (piece := await self.take()) is not None:
            yield piece

    def _flush_soon(self) -> None:
        """Send the outgoing bytes in a background task, because the reader must keep reading while data is sent."""
        if any(not task.done() for task in self._replies):
            return
        task = asyncio.ensure_future(self._flush())
        self._replies.add(task)
        task.add_done_callback(self._replies.discard)

    async def _flush(self) -> None:
        async with self._sending:
            while self.machine.outgoing and not self._closed:
                with memoryview(self.machine.outgoing) as view:
                    data = bytes(view[:CHUNK])
                del self.machine.outgoing[:CHUNK]
                try:
                    await self._stream.write(data)
                except self._broken:
                    self.machine.outgoing.clear()  # the other side went; what it said before is still to be read

    async def close(self) -> None:
        """Close the connection after the queued data has been sent, provided that the peer accepts the data."""
        if self._closed:
            return
        if not self.machine.over:
            self.machine.close()
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._flush(), CLOSE_SECONDS)
        self._closed = True
        self._pinging.cancel()
        for task in self._replies:
            task.cancel()
        await self._response.aclose()


async def opened(transport: AsyncTransport, request: Upgrade, make: Callable[[str], M]) -> tuple[AsyncSession, M]:
    """Upgrade a connection, and return a session and the state machine for the agreed protocol. Raises ApiError, ConnectError."""
    response = await transport.upgraded(request)
    try:
        machine = make(protocol_of(request, response))
        machine.channels.inside_tls = transport.connection.server.startswith("https:")
        return AsyncSession(machine, response), machine
    except ConnectError:
        await response.aclose()
        raise
