"""The client's transport for HTTP/1.1 and WebSockets, based on aiohttp."""

from __future__ import annotations

from contextlib import suppress
from io import BytesIO
from ssl import SSLContext
from typing import Any
from weakref import WeakSet

import aiohttp
from aiohttp.connector import Connection
from yarl import URL

from sloth.micro.actions import Request
from sloth.micro.client.transport_protocol import (
    CONNECT_SECONDS,
    IDLE_SECONDS,
    Closed,
    Response,
    Socket,
    Transport,
    TransportError,
    has_unread_data,
)
from sloth.micro.loop_resources import resources
from sloth.micro.registries import Endpoint

_FAILURES = (aiohttp.ClientError, OSError)
_NOT_SENT = (aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError)
# Bytes. A larger body waits for the server's consent: one that refuses in the middle of it resets the connection, and with that
# its answer is lost (RFC 9112, 9.6).
_LARGE_BODY_BYTES = 1 << 16
_HEARTBEAT = 30  # seconds between pings on a silent stream


class _Connector(aiohttp.TCPConnector):
    """Drops a kept connection that the server has closed, also if the event loop has not noticed that yet.

    A POST that was written into such a connection could not be repeated: nothing would prove that the server did not read it.
    """

    def __init__(self, tls: SSLContext | None) -> None:
        super().__init__(limit=0, keepalive_timeout=IDLE_SECONDS, ssl=tls or True)
        self._used: WeakSet[Any] = WeakSet()

    async def connect(self, *args: Any, **options: Any) -> Connection:
        while True:
            connection = await super().connect(*args, **options)
            if connection.protocol not in self._used:
                self._used.add(connection.protocol)
                return connection
            if connection.transport and not has_unread_data(connection.transport):
                return connection
            connection.close()


class Http1Transport(Transport):
    """The HTTP/1.1 transport of the running event loop. Keeps no cookies, because one client serves many users."""

    def __init__(self, tls: SSLContext | None = None) -> None:
        timeout = aiohttp.ClientTimeout(sock_connect=CONNECT_SECONDS)
        self._session = aiohttp.ClientSession(connector=_Connector(tls), cookie_jar=aiohttp.DummyCookieJar(), timeout=timeout)
        resources().stack.push_async_callback(self._session.close)

    async def send(self, endpoint: Endpoint, method: str, request: Request) -> Response:
        body = request.body or b""
        large = len(body) > _LARGE_BODY_BYTES
        try:
            async with self._session.request(
                method,
                URL(endpoint.url + request.target, encoded=True),
                headers=request.headers,
                data=BytesIO(body) if large else request.body,
                expect100=large,
                allow_redirects=False,
                server_hostname=endpoint.tls_name,
            ) as response:
                return Response(response.status, response.headers, await response.read())
        except _FAILURES as error:
            raise _to_transport_error(error) from None

    async def connect(self, endpoint: Endpoint, request: Request) -> Socket | Response:
        try:
            socket = await self._session.ws_connect(
                URL(endpoint.url + request.target, encoded=True),
                headers=request.headers,
                server_hostname=endpoint.tls_name,
                heartbeat=_HEARTBEAT,
                max_msg_size=0,
                timeout=aiohttp.ClientWSTimeout(ws_close=1),
            )
        except aiohttp.WSServerHandshakeError as error:
            return Response(error.status, {})
        except _FAILURES as error:
            raise _to_transport_error(error) from None
        return _Socket(socket)


def _to_transport_error(error: Exception) -> TransportError:
    # The text of a ClientResponseError has the URL, whose query is the user's data.
    cause = error.message[:200] if isinstance(error, aiohttp.ClientResponseError) else error
    return TransportError(cause, sent=not isinstance(error, _NOT_SENT))


class _Socket:
    def __init__(self, socket: aiohttp.ClientWebSocketResponse[Any]) -> None:
        self._socket = socket

    async def send(self, frame: bytes | str) -> None:
        with suppress(*_FAILURES):
            await (self._socket.send_str(frame) if isinstance(frame, str) else self._socket.send_bytes(frame))

    async def receive(self) -> bytes | Closed:
        message = await self._socket.receive()
        if message.type is aiohttp.WSMsgType.TEXT:
            return str(message.data).encode()
        if message.type is aiohttp.WSMsgType.BINARY:
            return bytes(message.data)
        return Closed(message.data, message.extra or "") if message.type is aiohttp.WSMsgType.CLOSE else Closed()

    async def close(self) -> None:
        await self._socket.close()
