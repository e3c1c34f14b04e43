"""A read-only proxy to the cluster's API on a loopback port, which Helm uses for `lookup` and `.Capabilities`.

Requests go through sloth's own client, so they take its route (such as SSH) and Helm gets no credentials.
"""

from __future__ import annotations

import hmac
import json
import secrets
import socket
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from typing import TYPE_CHECKING, Any
from urllib.parse import parse_qsl, urlsplit

from sloth.errors import SlothError
from sloth.kube.wire import JSON, Answer, Object, Request, dumps

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.manifests.record_helm_lookups import ResponseLog

_IDLE_TIMEOUT = 60.0  # seconds that a connection may be silent


@contextmanager
def serve_api(client: Client, coming: Sequence[Object] = (), log: ResponseLog | None = None) -> Iterator[str]:
    """Run the proxy and yield its URL.

    The kinds of the CustomResourceDefinitions in `coming` are listed as if they were already installed. On exit, raises the
    client's first failure, because Helm ignores some failures and would render the chart from incomplete cluster data.
    """
    proxy = _Proxy(client, coming, log)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        address = listener.getsockname()
        thread = threading.Thread(target=proxy.accept_connections, args=[listener], name="api-proxy", daemon=True)
        thread.start()
        try:
            yield f"http://127.0.0.1:{address[1]}/{proxy.token}"
        finally:
            proxy.closed = True
            socket.create_connection(address).close()  # ends `accept` at once, on every system
            thread.join()
            if proxy.failures:
                raise proxy.failures[0]


class _Proxy:
    def __init__(self, client: Client, coming: Sequence[Object], log: ResponseLog | None) -> None:
        # Other users of this machine can reach the port. The token is in the path: client-go sends none in a header without TLS.
        self.token = secrets.token_urlsafe(24)
        self.failures: list[SlothError] = []
        self.closed = False
        self._log = log
        self._client, self._coming = client, _build_discovery_entries(coming)

    def accept_connections(self, listener: socket.socket) -> None:
        while True:
            connection, peer = listener.accept()
            if self.closed:
                connection.close()
                return
            threading.Thread(target=self._serve, args=[connection, peer], daemon=True).start()

    def _serve(self, connection: socket.socket, peer: Any) -> None:
        with connection, suppress(OSError):
            _Handler(connection, peer, self)  # type: ignore[arg-type]

    def answer(self, target: str, accept: str) -> Answer:
        url = urlsplit(target)
        token, _, path = url.path.removeprefix("/").partition("/")
        if not hmac.compare_digest(token.encode(), self.token.encode()):
            return Answer(HTTPStatus.FORBIDDEN)
        # Plain JSON makes Helm ask group by group, where the coming kinds are easy to add.
        headers = {"Accept": JSON if self._coming else accept}
        try:
            answer = self._client.send(Request("GET", f"/{path}", tuple(parse_qsl(url.query)), headers))
        except SlothError as error:
            self.failures.append(error)
            return Answer(HTTPStatus.BAD_GATEWAY)
        answer = self._add_pending_kinds(path, answer)
        if self._log:
            self._log.add(path, answer)
        return answer

    def _add_pending_kinds(self, path: str, answer: Answer) -> Answer:
        """Add the kinds that are not installed yet to a discovery response.

        The formats are APIGroupList and APIResourceList (k8s.io/apimachinery, pkg/apis/meta/v1).
        """
        version = path.removeprefix("apis/")
        if path == "apis" and self._coming and answer.status == HTTPStatus.OK:
            document = json.loads(answer.body)
            for each in self._coming:
                _add_group_version(document["groups"], each)
        elif version in self._coming:
            known = json.loads(answer.body)["resources"] if answer.status == HTTPStatus.OK else []
            new = [each for each in self._coming[version] if all(each["name"] != other["name"] for other in known)]
            document = {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": version, "resources": known + new}
        else:
            return answer
        return Answer(HTTPStatus.OK, dumps(document))


class _Handler(BaseHTTPRequestHandler):
    """Handles GET requests to the proxy. Every other method gets status 501."""

    protocol_version = "HTTP/1.1"
    timeout = _IDLE_TIMEOUT
    disable_nagle_algorithm = True
    server: _Proxy  # type: ignore[assignment]

    def do_GET(self) -> None:
        answer = self.server.answer(self.path, self.headers.get("Accept", JSON))
        self.send_response(answer.status)
        self.send_header("Content-Type", answer.headers.get("content-type", JSON))
        self.send_header("Content-Length", str(len(answer.body)))
        self.end_headers()
        self.wfile.write(answer.body)

    def log_message(self, format: str, *args: Any) -> None:
        """Log nothing: the path has the token."""


def _build_discovery_entries(definitions: Sequence[Object]) -> dict[str, list[Object]]:
    """Map each `GROUP/VERSION` of the definitions to its entries in a discovery document."""
    found: dict[str, list[Object]] = {}
    for spec in (each["spec"] for each in definitions):
        names = spec["names"]
        entry = {"name": names["plural"], "kind": names["kind"], "namespaced": spec["scope"] == "Namespaced", "verbs": ["get"]}
        for version in spec["versions"]:
            if version.get("served"):
                found.setdefault(f"{spec['group']}/{version['name']}", []).append(entry)
    return found


def _add_group_version(groups: list[Object], group_version: str) -> None:
    name, _, version = group_version.partition("/")
    entry = {"groupVersion": group_version, "version": version}
    group = next((each for each in groups if each["name"] == name), None)
    if group is None:
        groups.append({"name": name, "versions": [entry], "preferredVersion": entry})
    elif entry not in group["versions"]:
        group["versions"].append(entry)
