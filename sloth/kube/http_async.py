"""Implements HTTP for the async client over httpx2. It is the async counterpart of `http_sync`."""

from __future__ import annotations

import socket
import ssl
from collections.abc import AsyncIterator
from contextlib import suppress
from importlib.util import find_spec
from typing import Any

import httpx2

from sloth import __version__
from sloth.kube.connection import Connection
from sloth.kube.read_kubeconfig_file_fields import broken
from sloth.kube.select_http_proxy import find_proxy_url
from sloth.kube.tls import create_connection_context
from sloth.kube.wire import Answer, Broken, Request
from sloth.model.identify_change_author import find_author, format_user_agent
from sloth.model.secret import Secret

CONNECT = 10.0  # seconds
READ = 60.0  # seconds without a byte
CONNECTIONS = 64
FAULTS = (httpx2.TransportError, httpx2.DecodingError, httpx2.InvalidURL)
_UNSENT = (httpx2.ConnectError, httpx2.ConnectTimeout, httpx2.PoolTimeout, httpx2.ProxyError)
Upgraded = httpx2.Response
"""After an upgrade; its connection is in `extensions`."""


class Stream:
    """A response whose body is read as it arrives."""

    def __init__(self, response: httpx2.Response) -> None:
        self._response = response

    async def __aiter__(self) -> AsyncIterator[bytes]:
        """Yield the chunks of the body. Raises the exceptions in `FAULTS`."""
        async for piece in self._response.aiter_bytes():
            yield piece

    def shut(self) -> None:
        """Shut down the connection, so that a reader sees the end of the stream."""
        with suppress(OSError):  # it may have ended already
            self._response.extensions["network_stream"].get_extra_info("socket").shutdown(socket.SHUT_RDWR)

    async def close(self) -> None:
        """Close the connection."""
        await self._response.aclose()


class Connections:
    """Connections to one API server with one client certificate, for one event loop.

    Raises KubernetesError, CredentialsError: TLS cannot be set up, or the proxy's address is wrong.
    """

    def __init__(self, connection: Connection, certificate: tuple[bytes, Secret] | None, *, http2: bool = False) -> None:
        self._connection, self._certificate = connection, certificate
        self._client = httpx2.AsyncClient(**settings(connection, certificate, http2=http2))
        self._lasting: httpx2.AsyncClient | None = None  # what is kept for long must not use up the pool that requests wait for

    async def send(self, request: Request) -> Answer | Broken:
        """Send one request and return its complete response."""
        try:
            return _convert_response(await self._client.send(self._build_request(self._client, request)))
        except FAULTS as error:
            return broken_by(error)

    async def open(self, request: Request, read: float) -> Stream | Answer | Broken:
        """Open a streamed response, or return an Answer for an error status. `read` is the idle timeout in seconds."""
        found = await self._open_response(self._client, request, read)
        return Stream(found) if isinstance(found, httpx2.Response) else found

    async def upgrade(self, request: Request) -> Upgraded | Answer | Broken:
        """Upgrade a connection to another protocol, or return an Answer for an error status."""
        if self._lasting is None:
            self._lasting = httpx2.AsyncClient(**settings(self._connection, self._certificate, lasting=True))
        return await self._open_response(self._lasting, request, READ)

    async def _open_response(
        self, client: httpx2.AsyncClient, request: Request, read: float
    ) -> httpx2.Response | Answer | Broken:
        try:
            response = await client.send(self._build_request(client, request, read), stream=True)
            if response.status_code < 400:
                return response
            await response.aread()
        except FAULTS as error:
            return broken_by(error)
        await response.aclose()
        return _convert_response(response)

    def _build_request(self, client: httpx2.AsyncClient, request: Request, read: float | None = None) -> httpx2.Request:
        connection = self._connection
        name = connection.tls_server_name or (connection.route.server_name if connection.route else "")
        headers = dict(request.headers)
        if "sendInitialEvents=" in request.target:
            # From 1.37 on, a streaming list comes as many gzip members, of which httpx2 reads only the first.
            headers["Accept-Encoding"] = "identity"
        return client.build_request(
            request.method,
            connection.server + request.target,
            headers=headers,
            content=request.body or None,
            timeout=client.timeout if read is None else httpx2.Timeout(read, connect=CONNECT),
            extensions={"sni_hostname": name} if name else {},
        )

    async def close(self) -> None:
        """Close every connection."""
        await self._client.aclose()
        if self._lasting:
            await self._lasting.aclose()


def settings(
    connection: Connection, certificate: tuple[bytes, Secret] | None, *, lasting: bool = False, http2: bool = False
) -> dict[str, Any]:
    """Return the arguments for httpx2.AsyncClient. `lasting` is for upgrades, which use HTTP/1.1 and have no connection limit.

    `http2` enables HTTP/2 if the server supports HTTP/2 and the extra is installed. Raises KubernetesError, CredentialsError.
    """
    bound = None if lasting else CONNECTIONS
    agent = format_user_agent(__version__, connection.author or find_author())
    headers = [("User-Agent", agent), *(connection.acting_as.headers() if connection.acting_as else ())]
    chosen: dict[str, Any] = {
        "headers": headers,
        "verify": create_connection_context(connection, certificate) if connection.server.startswith("https:") else False,
        "timeout": httpx2.Timeout(connection.patience or READ, connect=min(connection.patience or READ, CONNECT)),
        "limits": httpx2.Limits(max_connections=bound, max_keepalive_connections=0 if lasting else CONNECTIONS),
        "follow_redirects": False,  # the credentials are for this server only
        "trust_env": False,  # it has another idea of NO_PROXY
        "http2": http2 and not lasting and find_spec("h2") is not None,
    }
    proxy = find_proxy_url(connection)
    if proxy:
        try:
            chosen["proxy"] = httpx2.Proxy(proxy)
        except ValueError as error:
            raise broken(connection.name, f"`proxy-url`: {error}") from error
    if connection.route:
        from sloth.kube.async_tunnel_transport import create_route_transport

        chosen["transport"] = create_route_transport(connection.route, chosen)
    return chosen


def _convert_response(response: httpx2.Response) -> Answer:
    return Answer(response.status_code, response.content, {key.lower(): value for key, value in response.headers.items()})


def broken_by(error: httpx2.TransportError | httpx2.DecodingError | httpx2.InvalidURL) -> Broken:
    """Convert an httpx2 error to a `Broken`, which says whether the request was sent and whether the certificate failed."""
    text = str(error) or type(error).__name__
    cause: BaseException | None = error
    while cause is not None:
        if isinstance(cause, ssl.SSLCertVerificationError):
            return Broken(text, sent=False, certificate=True)
        cause = cause.__cause__ or cause.__context__
    return Broken(text, sent=not isinstance(error, _UNSENT))
