"""`sloth kube proxy`: the API of the cluster on a port of this machine, with the user's own credentials."""

from __future__ import annotations

import re
import threading
from collections.abc import Mapping
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import TYPE_CHECKING, Annotated
from urllib.parse import parse_qsl, unquote, urlsplit

import msgspec

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Option, OptionGroup, verb
from sloth.cli.kube.verbs.port_forward import parse_listen_address
from sloth.errors import SlothError, UsageError
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube.client import Client

Port = Annotated[int, Option("--port", "-p", help="Port to listen on; 0 for any free one.")]
Address = Annotated[str, Option("--address", metavar="ADDRESS", help="Local address to listen on.")]
_FORWARDED_HEADERS = ("accept", "content-type")
_MAX_REQUEST_BYTES = 64 * 1024 * 1024  # bytes of a request


class Filter(msgspec.Struct, OptionGroup, frozen=True):
    """Which requests are passed on: regular expressions, several separated by commas. The defaults are those of kubectl."""

    hosts: Annotated[str, Option("--accept-hosts", metavar="REGEX", help="Accept requests for these host names.")] = (
        r"^localhost$,^127\.0\.0\.1$,^\[::1\]$"
    )
    paths: Annotated[str, Option("--accept-paths", metavar="REGEX", help="Accept requests for these paths.")] = "^.*"
    not_paths: Annotated[
        str, Option("--reject-paths", metavar="REGEX", help="Refuse these paths, even if they are accepted.")
    ] = "^/api/.*/pods/.*/exec,^/api/.*/pods/.*/attach"
    not_methods: Annotated[str, Option("--reject-methods", metavar="REGEX", help="Refuse these methods: POST,PUT.")] = "^$"

    def __post_init__(self) -> None:
        for text in (self.hosts, self.paths, self.not_paths, self.not_methods):
            for each in text.split(","):
                try:
                    re.compile(each)
                except re.error as error:
                    raise UsageError(
                        "kube/target", f"`{each}` is not a regular expression: {error}", hint="sloth kube proxy --help"
                    ) from error

    def accepts(self, method: str, host: str, path: str) -> bool:
        """Whether a request may pass."""
        name = host.rpartition(":")[0] if re.search(r":\d+$", host) else host
        return (
            _matches_any(self.hosts, name)
            and _matches_any(self.paths, path)
            and not _matches_any(self.not_paths, path)
            and not _matches_any(self.not_methods, method)
        )


def _matches_any(patterns: str, text: str) -> bool:
    return any(re.search(each, text) for each in patterns.split(","))


@verb("proxy", "sloth kube proxy --port 8001")
def proxy(target: KubeTarget, *, port: Port = 8001, address: Address = "127.0.0.1", chosen: Filter) -> Outcome:
    """Serve the API of the cluster on a local port until Ctrl-C. Whoever reaches the port acts as you."""
    return serve(target, port, address, chosen)


def serve(target: KubeTarget, port: int, address: str, chosen: Filter, stop: threading.Event | None = None) -> Outcome:
    """Serve the cluster's API on a local port until Ctrl-C or until `stop` is set. Raises SlothError."""
    import sys

    address = parse_listen_address(address)
    stop = stop or threading.Event()
    with target.client(warns=False) as client:
        try:
            server = ThreadingHTTPServer((address, port), type("Handler", (_Handler,), {"client": client, "filter": chosen}))
        except OSError as error:
            raise UsageError(
                "kube/port-taken", f"cannot listen on {address}:{port}: {error.strerror}", hint="sloth kube proxy --port 0"
            ) from error
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        sys.stdout.write(f"Starting to serve on {address}:{server.server_address[1]}\n")
        sys.stdout.flush()
        try:
            stop.wait()
        except KeyboardInterrupt:
            sys.stderr.write("\n")
        finally:
            server.shutdown()
            server.server_close()
    return Outcome("")


class _Handler(BaseHTTPRequestHandler):
    client: Client
    filter: Filter
    protocol_version = "HTTP/1.1"

    def handle_one_request(self) -> None:
        """Read a request and pass it on, whatever its method is."""
        self.raw_requestline = self.rfile.readline(65537)
        if not self.raw_requestline or not self.parse_request():
            self.close_connection = True
            return
        parts = urlsplit(self.path)
        length = self.headers.get("Content-Length", "0")
        if not length.isdecimal() or int(length) > _MAX_REQUEST_BYTES or "Transfer-Encoding" in self.headers:
            self.close_connection = True
            self._answer(413, b"a request needs a Content-Length of at most 64 MiB\n")
            return
        body = self.rfile.read(int(length))
        path = unquote(parts.path)
        if ".." in path.split("/") or not self.filter.accepts(self.command, self.headers.get("Host", ""), path):
            self._answer(403, b"Forbidden\n")
            return
        self._pass_on(parts.path, tuple(parse_qsl(parts.query, keep_blank_values=True)), body)

    def _pass_on(self, path: str, query: tuple[tuple[str, str], ...], body: bytes) -> None:
        from sloth.kube.wire import Request

        headers = {name.title(): value for name in _FORWARDED_HEADERS if (value := self.headers.get(name))}
        request = Request(self.command, path, query, headers, body, what=f"{self.command} {path}")
        try:
            if {"watch", "follow"} & {name for name, value in query if value in ("1", "true")}:
                self._stream(request)
                return
            answer = self.client.send(request)
            self._answer(answer.status, answer.body, answer.headers)
        except SlothError as error:
            self._answer(getattr(error, "status", 0) or 502, f"{error.summary}\n".encode())

    def _stream(self, request: object) -> None:
        with self.client.open(request) as chunks:  # type: ignore[arg-type]
            self.send_response(200)
            self.send_header("Content-Type", "application/json")
            self.send_header("Transfer-Encoding", "chunked")
            self.end_headers()
            self.close_connection = True  # should it end early, the missing last chunk says so
            with suppress(SlothError, OSError):
                for chunk in chunks:
                    self.wfile.write(b"%x\r\n%b\r\n" % (len(chunk), chunk))
                    self.wfile.flush()
                self.wfile.write(b"0\r\n\r\n")

    def _answer(self, status: int, body: bytes, headers: Mapping[str, str] = {}) -> None:
        self.send_response(status)
        self.send_header("Content-Type", headers.get("content-type", "text/plain"))
        self.send_header("Content-Length", str(len(body)))
        if "warning" in headers:
            self.send_header("Warning", headers["warning"])
        self.end_headers()
        with suppress(OSError):  # whoever asked is gone
            self.wfile.write(b"" if self.command == "HEAD" else body)
            self.wfile.flush()

    def log_message(self, format: str, *args: object) -> None:
        """Suppress the request log, because the audit log already records the changes."""
