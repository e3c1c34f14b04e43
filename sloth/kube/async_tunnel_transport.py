"""Provides an httpx2 transport for the async client that gets its connections from a `Route`.

httpx2 accepts no custom network backend, but the underlying httpcore2 does. So the backend is replaced in the connection pool of
an already built transport.
"""

from __future__ import annotations

import socket
import ssl
from collections.abc import Iterable
from typing import Any

import anyio.abc
import httpcore2
import httpx2
from httpcore2._backends.anyio import AnyIOStream

from sloth.kube.route import Route, dialled, no_tls

CONNECT = 10.0  # seconds, where the caller says none


class RouteStream(AnyIOStream):
    """A network stream that reports a failed TLS handshake to its route."""

    def __init__(self, stream: anyio.abc.ByteStream, route: Route) -> None:
        super().__init__(stream)
        self._route = route

    async def start_tls(
        self, ssl_context: ssl.SSLContext, server_hostname: str | None = None, timeout: float | None = None
    ) -> httpcore2.AsyncNetworkStream:
        """Begin TLS. Raises httpcore2's errors."""
        try:
            return await super().start_tls(ssl_context, server_hostname, timeout)
        except (httpcore2.ConnectError, httpcore2.ConnectTimeout) as error:
            no_tls(self._route, error.__cause__)
            raise


class RouteBackend(httpcore2.AnyIOBackend):
    """A network backend that gets its sockets from the route instead of from the operating system."""

    def __init__(self, route: Route) -> None:
        self._route = route

    async def connect_tcp(
        self,
        host: str,
        port: int,
        timeout: float | None = None,
        local_address: str | None = None,
        socket_options: Iterable[Any] | None = None,
    ) -> httpcore2.AsyncNetworkStream:
        """A connection to the API server, whatever the host. Raises SlothError, and httpcore2's errors."""
        try:
            sock = await dialled(self._route, timeout or CONNECT)
        except TimeoutError as error:
            raise httpcore2.ConnectTimeout(str(error)) from error
        except OSError as error:
            raise httpcore2.ConnectError(str(error)) from error
        kind = anyio.abc.UNIXSocketStream if sock.family == socket.AF_UNIX else anyio.abc.SocketStream
        return RouteStream(await kind.from_socket(sock), self._route)


def create_route_transport(route: Route, settings: dict[str, Any]) -> httpx2.AsyncHTTPTransport:
    """Create a transport over `route`, using those `settings` of httpx2.AsyncClient that apply to a transport."""
    made = httpx2.AsyncHTTPTransport(**{key: settings[key] for key in ("verify", "limits", "http2") if key in settings})
    made._pool._network_backend = RouteBackend(route)
    return made
