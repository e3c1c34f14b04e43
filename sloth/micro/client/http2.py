"""The client's transport for HTTP/2, based on the library h2. All calls to an endpoint share one connection.

httpx2 also uses h2, but is unsuitable: httpx2 drops a response that arrives before the request is fully sent, such as a 401 or
413, and fails the calls in flight when a server announces its shutdown.
"""

from __future__ import annotations

import asyncio
import ssl
import time
from collections import defaultdict
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import urlsplit

from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.errors import ErrorCodes
from h2.exceptions import ProtocolError
from h2.settings import SettingCodes

from sloth.micro.actions import Request
from sloth.micro.client.transport_protocol import (
    CONNECT_SECONDS,
    IDLE_SECONDS,
    Response,
    Socket,
    Transport,
    TransportError,
    has_unread_data,
)
from sloth.micro.loop_resources import resources
from sloth.micro.registries import Endpoint

_WINDOW = 1 << 24
_LAST_STREAM = (1 << 31) - 3
_SILENT_SECONDS = 5  # without a byte from the server, after which a cancelled call retires the connection


class Http2Transport(Transport):
    """The HTTP/2 transport, which also works without TLS (RFC 9113, 3.3: prior knowledge). WebSockets go through `streams`."""

    def __init__(self, tls: ssl.SSLContext | None, streams: Transport) -> None:
        self._tls, self._streams = tls, streams
        self._current: dict[str, _Connection] = {}
        self._open: set[_Connection] = set()
        self._connecting: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)
        resources().stack.push_async_callback(self._close)

    async def send(self, endpoint: Endpoint, method: str, request: Request) -> Response:
        parts = urlsplit(endpoint.url)
        head = {":method": method, ":scheme": parts.scheme, ":authority": parts.netloc, ":path": parts.path + request.target}
        head |= request.headers | ({"content-length": str(len(request.body))} if request.body else {})
        connection = self._current.get(endpoint.url)
        if not (connection and await connection.is_usable()):
            connection = await self._connect(endpoint)
        return await connection.exchange(head, request.body or b"")

    async def connect(self, endpoint: Endpoint, request: Request) -> Socket | Response:
        return await self._streams.connect(endpoint, request)

    async def _connect(self, endpoint: Endpoint) -> _Connection:
        parts, tls = urlsplit(endpoint.url), None
        if parts.scheme == "https":
            tls = self._tls = self._tls or ssl.create_default_context()
            tls.set_alpn_protocols(["h2"])
        try:
            async with asyncio.timeout(CONNECT_SECONDS), self._connecting[endpoint.url]:
                connection = self._current.get(endpoint.url)
                if not (connection and connection.accepting):
                    self._current = {url: each for url, each in self._current.items() if each.accepting}
                    _, connection = await asyncio.get_running_loop().create_connection(
                        lambda: _Connection(self._open),
                        parts.hostname or "",
                        parts.port or (443 if tls else 80),
                        ssl=tls,
                        server_hostname=endpoint.tls_name,
                    )
                    self._current[endpoint.url] = connection
                return connection
        except OSError as error:
            raise TransportError(error, sent=False) from None

    async def _close(self) -> None:
        for connection in list(self._open):
            connection.abort("the event loop ends")
        while self._open:
            await asyncio.sleep(0)


class _GracefulH2Connection(H2Connection):
    def _receive_goaway_frame(self, frame: Any) -> tuple[list[Any], list[events.Event]]:
        """Let the streams up to the last one in GOAWAY continue (RFC 9113, 6.8). h2 would end the connection at once."""
        event = events.ConnectionTerminated()
        event.last_stream_id = frame.last_stream_id
        return [], [event]


@dataclass
class _Exchange:
    done: asyncio.Future[Response | TransportError]
    headers: dict[str, str] = field(default_factory=dict)
    parts: list[bytes] = field(default_factory=list)

    def finish(self, result: Response | TransportError) -> None:
        if not self.done.done():
            self.done.set_result(result)


class _Connection(asyncio.Protocol):
    """One HTTP/2 connection. `accepting` says whether new calls may use the connection."""

    def __init__(self, open_connections: set[_Connection]) -> None:
        self.accepting, self._settled, self._problem = True, False, "the server closes the connection"
        self._open = open_connections
        self._state = _GracefulH2Connection(H2Configuration(client_side=True, header_encoding="latin-1"))
        self._exchanges: dict[int, _Exchange] = {}
        self._changed = asyncio.Event()  # a window, a setting, or the number of streams
        self._heard = time.monotonic()

    def connection_made(self, transport: Any) -> None:
        self._transport: asyncio.Transport = transport
        self._open.add(self)
        self._state.initiate_connection()
        self._state.update_settings({SettingCodes.ENABLE_PUSH: 0, SettingCodes.INITIAL_WINDOW_SIZE: _WINDOW})
        self._state.increment_flow_control_window(_WINDOW)
        self._flush()
        self._timer = asyncio.get_running_loop().call_later(IDLE_SECONDS, self._close_if_idle)

    def connection_lost(self, exc: Exception | None) -> None:
        self._timer.cancel()
        self._open.discard(self)
        self._fail(str(exc or "the server closed the connection"))

    def data_received(self, data: bytes) -> None:
        self._heard = time.monotonic()
        try:
            for event in self._state.receive_data(data):
                self._handle(event)
        except (ProtocolError, ValueError) as error:
            self.abort(f"the server does not speak HTTP/2: {error}")
        self._flush()
        self._notify()

    def abort(self, problem: str) -> None:
        self._fail(problem)
        self._transport.abort()

    async def is_usable(self) -> bool:
        """Return whether a call may use the connection. Pending data on an idle connection is read first: it may be a close."""
        while self.accepting and not self._transport.is_closing():
            if self._exchanges or not has_unread_data(self._transport):
                return True
            await asyncio.sleep(0)
        self.accepting = False
        return False

    async def exchange(self, head: dict[str, str], body: bytes) -> Response:
        """Send a request and return its response. Raises TransportError."""
        state = self._state
        while self.accepting and not (self._settled and len(self._exchanges) < state.remote_settings.max_concurrent_streams):
            await self._changed.wait()
        if not self.accepting:
            raise TransportError(self._problem, sent=False)
        stream = state.get_next_available_stream_id()
        self.accepting = stream < _LAST_STREAM
        exchange = self._exchanges[stream] = _Exchange(asyncio.get_running_loop().create_future())
        began = time.monotonic()
        try:
            state.send_headers(stream, list(head.items()), end_stream=not body)
            await self._send_body(stream, memoryview(body), exchange)
            result = await exchange.done
        except ProtocolError as error:
            self.accepting = False  # h2 may have changed its table of headers, and the server has not
            raise TransportError(error, sent=True) from None
        except asyncio.CancelledError:
            self.accepting &= time.monotonic() - max(self._heard, began) < _SILENT_SECONDS
            raise
        finally:
            self._release(stream)
        if isinstance(result, TransportError):
            raise result
        return result

    async def _send_body(self, stream: int, rest: memoryview, exchange: _Exchange) -> None:
        while rest and not exchange.done.done():
            if (size := min(len(rest), self._state.local_flow_control_window(stream), self._state.max_outbound_frame_size)) > 0:
                self._state.send_data(stream, rest[:size], end_stream=size == len(rest))
                rest = rest[size:]
            else:
                self._flush()
                await self._changed.wait()
        self._flush()

    def _release(self, stream: int) -> None:
        del self._exchanges[stream]
        if (known := self._state.streams.get(stream)) and known.open:
            with suppress(ProtocolError):
                self._state.reset_stream(stream, ErrorCodes.CANCEL)
            self._flush()
        self._notify()

    def _handle(self, event: events.Event) -> None:
        exchange = self._exchanges.get(getattr(event, "stream_id", 0))
        if isinstance(event, events.DataReceived):
            self._state.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
        match event:
            case events.RemoteSettingsChanged():
                self._settled = True
            case events.ConnectionTerminated(last_stream_id=last):
                self.accepting = False
                for refused in [each for stream, each in self._exchanges.items() if stream > (last or 0)]:
                    refused.finish(TransportError(self._problem, sent=False))
            case events.ResponseReceived() if exchange:
                exchange.headers = {str(name): str(value) for name, value in event.headers}
            case events.DataReceived() if exchange:
                exchange.parts.append(event.data)
            case events.StreamEnded() if exchange:
                exchange.finish(Response(int(exchange.headers.get(":status", "")), exchange.headers, b"".join(exchange.parts)))
            case events.StreamReset(error_code=code) if exchange:
                exchange.finish(TransportError(f"the stream was reset: {code!r}", sent=code != ErrorCodes.REFUSED_STREAM))

    def _fail(self, problem: str) -> None:
        if self.accepting:
            self.accepting, self._problem = False, problem
        for exchange in self._exchanges.values():
            exchange.finish(TransportError(problem, sent=True))
        self._notify()

    def _flush(self) -> None:
        if (data := self._state.data_to_send()) and not self._transport.is_closing():
            self._transport.write(data)

    def _notify(self) -> None:
        self._changed.set()
        self._changed.clear()
        if not (self.accepting or self._exchanges):
            self._transport.close()

    def _close_if_idle(self) -> None:
        self._timer = asyncio.get_running_loop().call_later(IDLE_SECONDS, self._close_if_idle)
        if not self._exchanges and time.monotonic() - self._heard >= IDLE_SECONDS:
            self.abort("the connection was idle")
