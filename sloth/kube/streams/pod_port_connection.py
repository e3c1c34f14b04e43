"""One connection to a port of a pod, for both clients."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from functools import partial
from types import TracebackType
from typing import TYPE_CHECKING

from sloth.kube.streams.port_forward_protocol import Port

if TYPE_CHECKING:
    from sloth.kube.streams.session import Session
    from sloth.kube.streams.session_async import AsyncSession


class Tunnel:
    """A connection to a port of a pod. Iterating yields the received data until the connection ends. Thread-safe.

    The connection cannot be half-closed, so a server that waits for the end of its input keeps waiting until `close`.
    """

    def __init__(self, session: Session, port: Port) -> None:
        self._session, self._port = session, port

    def __enter__(self) -> Tunnel:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        self.close()

    def __iter__(self) -> Iterator[bytes]:
        while data := self.receive():
            yield data

    def send(self, data: bytes) -> None:
        """Send data to the pod. Blocks while more than 1 MiB is unsent."""
        self._session.order(partial(self._port.send, data), len(data))

    def receive(self, seconds: float | None = None) -> bytes:
        """Return the next data, or no bytes at the end or after `seconds`. Raises ConnectError if nothing listens there."""
        piece = self._session.take(seconds)
        if piece is None:
            self._port.check()
            return b""
        return piece.data

    def close(self) -> None:
        """Close the connection."""
        self._session.close()


class AsyncTunnel:
    """A connection to a port of a pod, for the async client. One task may receive while other tasks send."""

    def __init__(self, session: AsyncSession, port: Port) -> None:
        self._session, self._port = session, port

    async def __aenter__(self) -> AsyncTunnel:
        return self

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        await self.close()

    async def __aiter__(self) -> AsyncIterator[bytes]:
        while data := await self.receive():
            yield data

    async def send(self, data: bytes) -> None:
        """Send data to the pod. Waits while more than 1 MiB is unsent."""
        await self._session.order(partial(self._port.send, data), len(data))

    async def receive(self) -> bytes:
        """Return the next data, or no bytes at the end. Raises ConnectError if nothing listens on the port."""
        piece = await self._session.take()
        if piece is None:
            self._port.check()
            return b""
        return piece.data

    async def close(self) -> None:
        """Close the connection."""
        await self._session.close()
