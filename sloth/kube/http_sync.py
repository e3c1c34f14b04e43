"""Implements HTTP for the sync client over `http.client`: keep-alive, streams that another thread can end, and upgrades."""

from __future__ import annotations

import os
import re
import select
import socket
import ssl
import threading
import time
import zlib
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from http.client import HTTPConnection, HTTPException, HTTPResponse, IncompleteRead
from urllib.parse import urlsplit
from weakref import WeakSet

import msgspec

from sloth import __version__
from sloth.kube.connection import Connection
from sloth.kube.route import no_tls, shut
from sloth.kube.wire import Answer, Broken, Request
from sloth.model.identify_change_author import find_author, format_user_agent
from sloth.model.secret import Secret

CONNECT = 10.0  # seconds
READ = 60.0  # seconds without a byte
CONNECTIONS = 64
SIZE = 64 * 1024  # bytes that are asked for at once
FAULTS = (OSError, HTTPException, zlib.error)
_TRUNCATED_MESSAGE = "the connection ended in the middle of a response"
_HEADER = re.compile(r"[!#$%&'*+.^_`|~0-9A-Za-z-]+:[^\0\r\n]*")  # RFC 9110, 5.1 and 5.5
_GZIP = 31  # for zlib: a gzip header and trailer (zlib.net, manual, inflateInit2)
_LOOPBACK_HOSTS = ("localhost", "127.0.0.1", "::1")


class UnsentError(Exception):
    """The server cannot have seen the request; the cause says why."""


class Upgraded(msgspec.Struct, frozen=True):
    """An upgraded connection: the socket, and the bytes that arrived right after the response. Header names are lower case."""

    sock: socket.socket
    early: bytes
    status: int
    headers: Mapping[str, str]

    def close(self) -> None:
        """Close the socket."""
        with suppress(OSError):
            self.sock.close()


class _Response(HTTPResponse):
    """An HTTP response that skips all interim (1xx) responses, not only status 100 (RFC 9110, 15.2)."""

    def _read_status(self) -> tuple[str, int, str]:
        while True:
            found: tuple[str, int, str] = super()._read_status()  # type: ignore[misc]
            if found[1] >= 200 or found[1] in (100, 101):
                return found
            while self.fp.readline(SIZE) not in (b"\r\n", b"\n", b""):
                pass


class _ApiConnection(HTTPConnection):
    """One connection to the API server, or to the proxy before it."""

    response_class = _Response


class _DialedConnection(_ApiConnection):
    """A connection whose socket is created by `dial`."""

    dial: Callable[[float], socket.socket]

    def connect(self) -> None:
        """Connect. Raises OSError, and SlothError of a route."""
        self.sock = self.dial(self.timeout or CONNECT)
        self.sock.settimeout(self.timeout)
        if self._tunnel_host:  # type: ignore[attr-defined]
            self._tunnel()  # type: ignore[attr-defined]


class Stream:
    """A response whose body is read as it arrives."""

    def __init__(self, sock: socket.socket, response: HTTPResponse) -> None:
        self._sock, self._response = sock, response
        packed = response.headers.get("Content-Encoding", "").lower() == "gzip"
        self._unzip = zlib.decompressobj(_GZIP) if packed else None
        self._seconds = 0.0
        self._wait: Callable[[float], object] = time.sleep

    def read_head(self) -> Answer:
        """Return the status and the headers."""
        return _convert_response(self._response, whole=False)

    def gather(self, seconds: float, wait: Callable[[float], object]) -> None:
        """From now on, call `wait` for `seconds` when chunks arrive in quick succession, so that several are read at once.

        Waking up for each costs more than reading several at once. A piece that comes alone is given at once.
        """
        self._seconds, self._wait = seconds, wait

    def __iter__(self) -> Iterator[bytes]:
        """Yield the chunks of the body. Raises the exceptions in `FAULTS`."""
        pieces = self._pieces()
        while True:
            began = time.monotonic()
            piece = next(pieces, None)
            if piece is None:
                return
            soon = time.monotonic() - began < self._seconds
            yield piece
            if soon and self.idle():
                self._wait(self._seconds)

    def _decompress(self, piece: bytes) -> bytes:
        """Return the text of a piece. From 1.37 on, a streaming list is one gzip member for each flush of the server."""
        if not self._unzip:
            return piece
        text = self._unzip.decompress(piece)
        while rest := self._unzip.unused_data:
            self._unzip = zlib.decompressobj(_GZIP)
            text += self._unzip.decompress(rest)
        return text

    def _pieces(self) -> Iterator[bytes]:
        try:
            while piece := self._response.read1(SIZE):
                if text := self._decompress(piece):
                    yield text
        except IncompleteRead as error:
            raise ConnectionError(_TRUNCATED_MESSAGE) from error
        if self._response.length or (self._unzip and not self._unzip.eof):
            raise ConnectionError(_TRUNCATED_MESSAGE)

    def shut(self) -> None:
        """Wake the thread that waits for bytes."""
        shut(self._sock)

    def idle(self) -> bool:
        """Whether every byte that came has been read. Only for the thread that reads."""
        # The buffer may hold only the line end of the last chunk, while the next chunks wait in the socket.
        return not _is_readable(self._sock) and not _peek_buffered_bytes(self._sock, self._response).strip()

    def close(self) -> None:
        """Close the connection."""
        self._response.close()
        self._sock.close()


class Connections:
    """Connections to one API server with one client certificate. Thread-safe. `http2` is accepted, and changes nothing.

    Raises KubernetesError, CredentialsError: TLS cannot be set up, or the proxy's address is wrong.
    """

    def __init__(self, connection: Connection, certificate: tuple[bytes, Secret] | None, *, http2: bool = False) -> None:
        url = urlsplit(connection.server)
        self._route, self._proxy = connection.route, None
        if connection.proxy or any(name.lower().endswith("_proxy") for name in os.environ):
            from sloth.kube.select_http_proxy import resolve_proxy

            self._proxy = resolve_proxy(connection)
        self._dial: Callable[[float], socket.socket] | None = connection.route.dial if connection.route else None
        self._server = url.hostname or "", url.port or (443 if url.scheme == "https" else 80)
        name = connection.tls_server_name or (connection.route.server_name if connection.route else "") or self._server[0]
        self._name = name.encode() if name.isascii() else name  # as text it would be looked at by IDNA first
        self._read = connection.patience or READ
        self._tls: ssl.SSLContext | None = None
        if url.scheme == "https":
            from sloth.kube.tls import create_connection_context

            self._tls = create_connection_context(connection, certificate)
        self._prefix = url.path
        self._headers = [
            ("Host", url.netloc.rpartition("@")[2]),
            ("User-Agent", format_user_agent(__version__, connection.author or find_author())),
            # To a server on this very machine, packing costs both sides time and saves nobody's network.
            *([] if self._server[0] in _LOOPBACK_HOSTS and not connection.route else [("Accept-Encoding", "gzip")]),
            *(connection.acting_as.headers() if connection.acting_as else ()),
        ]
        if self._proxy:
            self._dial = self._proxy.dial
            if not self._tls:  # a proxy is asked for the whole address then (RFC 9112, 3.2.2)
                self._prefix = f"{url.scheme}://{url.netloc.rpartition('@')[2]}{url.path}"
                self._headers += self._proxy.headers.items()
        self._lock = threading.Lock()
        self._room = threading.BoundedSemaphore(CONNECTIONS)
        self._kept: list[_ApiConnection] = []
        self._lasting: WeakSet[socket.socket] = WeakSet()  # of streams and upgrades
        self._closed = False

    def send(self, request: Request) -> Answer | Broken:
        """Send one request and return its complete response."""
        if not self._room.acquire(timeout=self._read):
            return Broken(f"all {CONNECTIONS} connections have been busy for {self._read:g} s", sent=False)
        link = None
        try:
            link = self._waiting() if self._kept else self._open_connection()
            answer = _convert_response(self._send_request(link, request, self._read))
            with self._lock:
                if link.sock is not None and not self._closed:  # the server keeps it open
                    self._kept.append(link)
                    link = None
            return answer
        except UnsentError as error:
            return _classify_transport_error(error.__cause__, sent=False)
        except FAULTS as error:
            return _classify_transport_error(error, sent=True)
        finally:
            if link:
                link.close()
            self._room.release()

    def open(self, request: Request, read: float) -> Stream | Answer | Broken:
        """Open a streamed response, or return an Answer for an error status. `read` is the idle timeout in seconds."""
        found = self._open_response(request, read)
        return Stream(*found) if isinstance(found, tuple) else found

    def upgrade(self, request: Request) -> Upgraded | Answer | Broken:
        """Upgrade a connection to another protocol, or return an Answer for an error status."""
        found = self._open_response(request, self._read)
        if not isinstance(found, tuple):
            return found
        sock, response = found
        early = _peek_buffered_bytes(sock, response)
        response.close()  # the socket stays open
        return Upgraded(sock, early, response.status, _convert_response(response, whole=False).headers)

    def _open_response(self, request: Request, read: float) -> tuple[socket.socket, HTTPResponse] | Answer | Broken:
        """Send a request on a dedicated connection, and return the socket and the unread response, or the failure."""
        try:
            link = self._open_connection()
            sock = link.sock
            try:
                response = self._send_request(link, request, read)
                if response.status >= 400:
                    answer = _convert_response(response)
                    link.close()
                    return answer
            except BaseException:
                link.close()
                raise
        except UnsentError as error:
            return _classify_transport_error(error.__cause__, sent=False)
        except FAULTS as error:
            return _classify_transport_error(error, sent=True)
        with self._lock:
            self._lasting.add(sock)
            closed = self._closed
        if closed:
            shut(sock)
        return sock, response

    def _send_request(self, link: _ApiConnection, request: Request, read: float) -> HTTPResponse:
        """Send a request and read the response up to its headers. Raises UnsentError and the exceptions in `FAULTS`."""
        link.sock.settimeout(read)
        try:
            link.putrequest(request.method, self._prefix + request.target, skip_host=True, skip_accept_encoding=True)
            for name, value in (*self._headers, *request.headers.items()):
                if not _HEADER.fullmatch(f"{name}:{value}"):
                    raise ValueError(f"the value of the header {name[:40]!r} cannot be sent")
                link.putheader(name, value.encode())
            if request.body or request.method in ("POST", "PUT", "PATCH"):
                link.putheader("Content-Length", str(len(request.body)))
        except (ValueError, HTTPException) as error:  # a header or a path that cannot be sent
            raise UnsentError from error
        link.endheaders(request.body or None)
        return link.getresponse()

    def _waiting(self) -> _ApiConnection:
        """Return an idle keep-alive connection that is still open, or a new connection. Raises UnsentError."""
        while True:
            with self._lock:
                link = self._kept.pop() if self._kept else None
            if link is None:
                return self._open_connection()
            if not _is_readable(link.sock):  # if anything has come, it is its end
                return link
            link.close()

    def _open_connection(self) -> _ApiConnection:
        """A new connection. Raises UnsentError, and SlothError of a route."""
        host, port = self._proxy.address if self._proxy else self._server
        link = (_DialedConnection if self._dial else _ApiConnection)(host, port, timeout=min(self._read, CONNECT))
        if host.isascii():  # again without IDNA, which has to be imported first
            link.host = host.encode()  # type: ignore[assignment]
        if isinstance(link, _DialedConnection) and self._dial:
            link.dial = self._dial
        if self._proxy and self._tls:
            link.set_tunnel(*self._server, headers=self._proxy.headers)
        try:
            link.connect()
            if self._tls:
                link.sock = self._tls.wrap_socket(link.sock, server_hostname=self._name)
        except (*FAULTS, UnicodeError) as error:  # a host name that is none
            if link.sock is not None:
                no_tls(self._route, error)
            link.close()
            raise UnsentError from error
        return link

    def close(self) -> None:
        """Close the idle connections and end the streams. A request in progress still gets its response."""
        with self._lock:
            self._closed = True
            kept, self._kept = self._kept, []
            lasting = list(self._lasting)
        for link in kept:
            link.close()
        for sock in lasting:
            shut(sock)


def _convert_response(response: HTTPResponse, *, whole: bool = True) -> Answer:
    """Convert a response to an Answer, with its body only if `whole`. Header names are lower case; repeats are comma-joined."""
    headers: dict[str, str] = {}
    for name, value in response.headers.items():
        key, text = name.lower(), value.strip()
        headers[key] = f"{headers[key]}, {text}" if key in headers else text
    body = response.read() if whole else b""
    if body and headers.get("content-encoding", "").lower() == "gzip":
        body = _decompress_members(body)
    return Answer(response.status, body, headers)


def _decompress_members(body: bytes) -> bytes:
    """Return the text of all gzip members. Raises ConnectionError if the last one is cut off, and zlib.error."""
    texts = []
    while body:
        unzip = zlib.decompressobj(_GZIP)
        texts.append(unzip.decompress(body))
        if not unzip.eof:
            raise ConnectionError(_TRUNCATED_MESSAGE)
        body = unzip.unused_data
    return b"".join(texts)


def _is_readable(sock: socket.socket) -> bool:
    """Whether a read would return at once. The kernel does not know of bytes that TLS has decrypted already."""
    if isinstance(sock, ssl.SSLSocket) and sock.pending():
        return True
    poll = select.poll()
    try:
        poll.register(sock, select.POLLIN)
    except ValueError:  # closed
        return True
    return bool(poll.poll(0))


def _peek_buffered_bytes(sock: socket.socket, response: HTTPResponse) -> bytes:
    """Return the bytes that have arrived but were not read yet, without blocking."""
    patience = sock.gettimeout()
    try:
        sock.settimeout(0)
        return response.fp.peek(1) if response.fp else b""
    except (OSError, ValueError):  # nothing yet (SSLWantReadError), or closed
        return b""
    finally:
        with suppress(OSError):
            sock.settimeout(patience)


def _classify_transport_error(error: BaseException | None, *, sent: bool) -> Broken:
    text = _TRUNCATED_MESSAGE if isinstance(error, IncompleteRead) else str(error) or type(error).__name__
    refused = isinstance(error, ssl.SSLCertVerificationError)
    return Broken(text, sent=sent and not refused, certificate=refused)
