"""Serves a cluster's whole API on a loopback port to whoever has a token: the server behind `sloth kube with`."""

from __future__ import annotations

import hmac
import select
import socket
import ssl
import threading
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer
from typing import TYPE_CHECKING, Any
from urllib.parse import parse_qsl, unquote

from sloth.errors import SlothError
from sloth.kube.connection import Impersonation
from sloth.kube.http_sync import FAULTS, Stream, Upgraded
from sloth.kube.route import shut
from sloth.kube.streams.copy_between_sockets import splice_sockets
from sloth.kube.streams.local_api_proxy_upstream import RelayedRequest, SendWrite, Upstream
from sloth.kube.wire import JSON, Answer, dumps

if TYPE_CHECKING:
    from sloth.kube._sync.transport import Transport

HOST = "127.0.0.1"
MAX_BODY = 64 * 1024 * 1024
_LOGIN_TIMEOUT = 30.0  # seconds
_MAX_LINE = 4096
_FRAMING = {"connection", "keep-alive", "transfer-encoding", "content-length"}
_DROPPED_HEADERS = {*_FRAMING, "authorization", "proxy-authorization", "host", "user-agent", "accept-encoding", "expect", "te"}
_EXTRA = "impersonate-extra-"


class _RefusedError(Exception):
    """Rejects a relayed request. The arguments are the HTTP status and the reason."""


@contextmanager
def serve_relay(transport: Transport, tls: ssl.SSLContext, token: str, send_write: SendWrite | None = None) -> Iterator[str]:
    """Run the relay and yield its URL. The token keeps other local users out; client-go sends a token only over TLS."""
    with closing(Upstream(transport, send_write)) as upstream, _Server(upstream, tls, token) as server:
        threading.Thread(target=server.serve_forever, args=[0.05], name="relay", daemon=True).start()
        try:
            yield f"https://{HOST}:{server.server_address[1]}"
        finally:
            server.closed = True
            server.shutdown()


class _Server(ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = socket.SOMAXCONN

    def __init__(self, upstream: Upstream, tls: ssl.SSLContext, token: str) -> None:
        super().__init__((HOST, 0), _Handler)
        self.upstream = upstream
        self.closed = False
        self._tls = tls
        self._authorization = f"Bearer {token}".encode()

    def finish_request(self, request: Any, client_address: Any) -> None:
        request.settimeout(_LOGIN_TIMEOUT)
        with suppress(*FAULTS), self._tls.wrap_socket(request, server_side=True) as secured:
            _Handler(secured, client_address, self)

    def admits(self, authorization: str) -> bool:
        return not self.closed and hmac.compare_digest(authorization.encode(), self._authorization)


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: _Server

    def _relay(self) -> None:
        try:
            result = self.server.upstream.send(self._read_request(), self._read_impersonation())
        except _RefusedError as refusal:
            self.close_connection = True  # its body may be unread
            result = _build_failure_response(*refusal.args)
        except SlothError as error:
            result = _build_failure_response(
                HTTPStatus.BAD_GATEWAY, f"{error.code}: {error.summary}; {error.detail} (next: {error.hint})"
            )
        if isinstance(result, Answer):
            self._send_answer(result)
            return
        self.close_connection = True
        with closing(result):
            if isinstance(result, Stream):
                self._send_stream(result)
            else:
                self._send_upgrade(result)

    do_GET = do_HEAD = do_POST = do_PUT = do_PATCH = do_DELETE = do_OPTIONS = _relay

    def _read_request(self) -> RelayedRequest:
        if not self.server.admits(self.headers.get("Authorization", "")):
            raise _RefusedError(HTTPStatus.UNAUTHORIZED, "only the token in $KUBECONFIG works; put --token before the program")
        if not self.path.startswith("/"):
            raise _RefusedError(HTTPStatus.BAD_REQUEST, "the path must begin with a slash")
        self.connection.settimeout(None)  # a pager may hold the program's output for long
        names = [name for name in self.headers if name.lower() not in _DROPPED_HEADERS and not _is_impersonation_header(name)]
        headers = {name.title(): ", ".join(self._read_header_values(name)) for name in names}
        if "Upgrade" in headers:
            headers["Connection"] = "Upgrade"
        path, _, query = self.path.partition("?")
        return RelayedRequest(self.command, path, tuple(parse_qsl(query)), headers, self._read_body(), encoded=self.path)

    def _read_header_values(self, name: str) -> tuple[str, ...]:
        """Return the values of a header. Go writes them as UTF-8, and Python has read them as Latin-1."""
        return tuple(value.encode("latin-1").decode(errors="replace") for value in self.headers.get_all(name, ()))

    def _read_impersonation(self) -> Impersonation | None:
        names = sorted({name.lower() for name in self.headers if _is_impersonation_header(name)})
        if not names:
            return None
        if self.server.upstream.connection.acting_as:
            raise _RefusedError(HTTPStatus.FORBIDDEN, "sloth impersonates a user already, so the program cannot")
        user = "".join(self._read_header_values("Impersonate-User")[:1])
        if not user:
            raise _RefusedError(HTTPStatus.BAD_REQUEST, "impersonation needs a user")
        extra = tuple(
            (unquote(name.removeprefix(_EXTRA)), self._read_header_values(name)) for name in names if name.startswith(_EXTRA)
        )
        return Impersonation(user, self._read_header_values("Impersonate-Group"), self.headers.get("Impersonate-Uid", ""), extra)

    def _read_body(self) -> bytes:
        try:
            if "Transfer-Encoding" not in self.headers:
                return self._read_exactly(int(self.headers.get("Content-Length", "0")), MAX_BODY)
            body = bytearray()
            while size := int(self.rfile.readline(_MAX_LINE).partition(b";")[0], 16):
                body += self._read_exactly(size, MAX_BODY - len(body))
                self.rfile.readline(_MAX_LINE)
            self.rfile.readline(_MAX_LINE)
        except ValueError:
            raise _RefusedError(HTTPStatus.BAD_REQUEST, "the body does not have the stated length") from None
        return bytes(body)

    def _read_exactly(self, size: int, limit: int) -> bytes:
        if size > limit:
            raise _RefusedError(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, f"a request may have at most {MAX_BODY >> 20} MiB")
        data = self.rfile.read(max(size, 0))
        if len(data) != size:  # half a manifest may be valid YAML
            raise ValueError
        return data

    def _send_head(self, status: int, headers: Mapping[str, str], framing: Mapping[str, str]) -> None:
        self.send_response_only(status)
        for name, value in headers.items():
            if name not in _FRAMING and (name, value) != ("content-encoding", "gzip"):  # the client has decompressed it
                self.send_header(name, value)
        for name, value in framing.items():
            self.send_header(name, value)
        if self.close_connection and "Connection" not in framing:
            self.send_header("Connection", "close")
        self.end_headers()

    def _send_answer(self, answer: Answer) -> None:
        self._send_head(answer.status, answer.headers, {"Content-Length": str(len(answer.body))})
        if self.command != "HEAD":
            self.wfile.write(answer.body)

    def _send_stream(self, stream: Stream) -> None:
        """Copy a streamed body. If the stream breaks, the final chunk is omitted, so the program sees an incomplete body."""
        head = stream.read_head()
        self._send_head(head.status, head.headers, {"Transfer-Encoding": "chunked"})
        watcher = threading.Thread(target=self._end_on_hangup, args=[stream], daemon=True)
        watcher.start()
        try:
            for chunk in stream:
                self.wfile.write(b"%x\r\n%b\r\n" % (len(chunk), chunk))
            self.wfile.write(b"0\r\n\r\n")
        finally:
            shut(self.connection)
            watcher.join()

    def _end_on_hangup(self, stream: Stream) -> None:
        """End an idle watch when the client program disconnects. k9s opens new watches for each view."""
        poll = select.poll()
        poll.register(self.connection, select.POLLIN)
        poll.poll()
        stream.shut()

    def _send_upgrade(self, upgraded: Upgraded) -> None:
        if upgraded.status != HTTPStatus.SWITCHING_PROTOCOLS:  # on that connection, requests would bypass the audit log
            self._send_answer(
                _build_failure_response(HTTPStatus.BAD_GATEWAY, f"the server responded to an upgrade with {upgraded.status}")
            )
            return
        self._send_head(upgraded.status, upgraded.headers, {"Connection": "Upgrade"})
        splice_sockets(self.connection, upgraded.sock, upgraded.early)

    def log_message(self, format: str, *args: Any) -> None:
        """Log nothing: the terminal belongs to the program."""


def _is_impersonation_header(header: str) -> bool:
    return header.lower().startswith("impersonate-")


def _build_failure_response(status: HTTPStatus, reason: str) -> Answer:
    """Return a Status object, whose message Kubernetes clients print."""
    body = {"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": status.value, "message": f"sloth: {reason}"}
    return Answer(status, dumps(body), {"content-type": JSON})
