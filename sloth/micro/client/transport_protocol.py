"""Defines the interface that every client transport implements."""

from __future__ import annotations

import asyncio
import select
from collections.abc import Mapping
from typing import NamedTuple, Protocol

from sloth.micro.actions import Request
from sloth.micro.registries import Endpoint

CONNECT_SECONDS = 2.0  # the address of a deleted pod often does not answer at all
IDLE_SECONDS = 15.0  # shorter than servers keep a connection, so that they never close one that is about to be used


class TransportError(Exception):
    """A request got no response. `sent` is False only if the server cannot have seen the request."""

    def __init__(self, cause: BaseException | str, *, sent: bool) -> None:
        super().__init__(str(cause) or type(cause).__name__)
        self.sent = sent


class Response(NamedTuple):
    """An HTTP response. Look up `headers` by lower-case names."""

    status: int
    headers: Mapping[str, str]
    body: bytes = b""


class Closed(NamedTuple):
    """The end of a WebSocket. The code 1006 says that the connection was lost."""

    code: int = 1006
    reason: str = ""


class Socket(Protocol):
    """An open WebSocket. After its end, sending does nothing."""

    async def send(self, frame: bytes | str) -> None: ...

    async def receive(self) -> bytes | Closed: ...

    async def close(self) -> None: ...


class Transport(Protocol):
    """Carries requests to an endpoint. Both methods raise TransportError, and follow no redirect."""

    async def send(self, endpoint: Endpoint, method: str, request: Request) -> Response: ...

    async def connect(self, endpoint: Endpoint, request: Request) -> Socket | Response:
        """Open a WebSocket, or return the response that refused the handshake."""
        ...


def has_unread_data(transport: asyncio.Transport) -> bool:
    """Return whether data has arrived that the event loop has not read. On an idle connection, that usually means a close."""
    if transport.is_closing() or (socket := transport.get_extra_info("socket")) is None or socket.fileno() < 0:
        return True
    if not hasattr(select, "poll"):  # Windows; elsewhere `select` fails from the 1024th file on
        return bool(select.select([socket], [], [], 0)[0])
    poll = select.poll()
    poll.register(socket, select.POLLIN)
    return bool(poll.poll(0))
