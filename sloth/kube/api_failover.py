"""Lets a kubeconfig name all control-plane nodes, so that sloth reaches the API while one of them is off."""

from __future__ import annotations

import socket
from collections.abc import Mapping, Sequence
from typing import Any
from urllib.parse import urlsplit

from sloth.kube.select_http_proxy import find_environment_proxy

_EXTENSION = "sloth.dev/control-plane"  # other clients ignore it
_CONNECT_TIMEOUT = 3.0  # seconds for one address


def render_hosts_extension(hosts: Sequence[str]) -> dict[str, Any]:
    """Return the `extensions` field that lists `hosts` in a kubeconfig's cluster, whose `server` is one of these hosts."""
    return {"extensions": [{"name": _EXTENSION, "extension": {"hosts": list(hosts)}}]}


def find_failover_route(server: str, cluster: Mapping[str, Any]) -> FailoverRoute | None:
    """Return a route over the hosts that the cluster lists. None if it lists none, `server` is not listed, or a proxy is set."""
    entries = [each for each in cluster.get("extensions") or () if isinstance(each, dict) and each.get("name") == _EXTENSION]
    extension = entries[0].get("extension") if entries else None
    hosts = extension.get("hosts") if isinstance(extension, dict) else None
    url = urlsplit(server)
    if not isinstance(hosts, list) or url.hostname not in hosts or cluster.get("proxy-url") or find_environment_proxy(server):
        return None
    return FailoverRoute(list(dict.fromkeys(map(str, [url.hostname, *hosts]))), url.port or 443)


class FailoverRoute:
    """A route to the first host that accepts a connection. Later connections begin with that host."""

    server_name = "kubernetes.default.svc"  # a server of K3s or RKE2 has only its own addresses in its certificate

    def __init__(self, hosts: Sequence[str], port: int) -> None:
        self._hosts, self._port = list(hosts), port

    def __repr__(self) -> str:
        return f"AnyServer({sorted(self._hosts)}, {self._port})"  # part of `Connection.key`

    def dial(self, seconds: float) -> socket.socket:
        """Open a connection. Raises the OSError of the last host."""
        hosts, errors = self._hosts, []
        for index, host in enumerate(hosts):
            try:
                sock = socket.create_connection((host, self._port), timeout=min(seconds, _CONNECT_TIMEOUT))
            except OSError as error:
                errors.append(error)
                continue
            self._hosts = [*hosts[index:], *hosts[:index]]
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            sock.settimeout(None)
            return sock
        raise errors[-1]

    def failed(self, why: str) -> None:
        """Begin with the next host, because this host has accepted a connection and then not responded."""
        first, *others = self._hosts
        self._hosts = [*others, first]
