"""Selects the proxy for a server as kubectl does (golang.org/x/net/http/httpproxy: `NO_PROXY` may have networks and ports)."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING
from urllib.parse import unquote, urlsplit

from sloth.kube.connection import Connection
from sloth.kube.read_kubeconfig_file_fields import broken
from sloth.net.no_proxy import bypasses_proxy

if TYPE_CHECKING:
    import socket


@dataclass(frozen=True, slots=True)
class Proxy:
    """A proxy's address and authentication headers. For an HTTPS proxy, `dial` opens the TLS connection to the proxy."""

    address: tuple[str, int]
    headers: Mapping[str, str]
    dial: Callable[[float], socket.socket] | None = None


def resolve_proxy(connection: Connection) -> Proxy | None:
    """The proxy for the sync client, if there is one. Raises KubernetesError: its address is not usable."""
    text = find_proxy_url(connection)
    if not text:
        return None
    import base64
    from functools import partial

    from sloth.kube.tls_proxy import dial_tls_proxy

    try:
        url = urlsplit(text)
        address = url.hostname or "", url.port or (443 if url.scheme == "https" else 80)
    except ValueError as error:
        raise broken(connection.name, f"`proxy-url`: {error}") from error
    if url.scheme not in ("http", "https") or not url.hostname:
        raise broken(connection.name, f"`proxy-url`: {url.scheme}://{url.hostname} is not a URL of an HTTP proxy")
    pair = f"{unquote(url.username or '')}:{unquote(url.password or '')}".encode()
    headers = {"Proxy-Authorization": f"Basic {base64.b64encode(pair).decode()}"} if url.username else {}
    return Proxy(address, headers, partial(dial_tls_proxy, address) if url.scheme == "https" else None)


def find_proxy_url(connection: Connection, env: Mapping[str, str] = os.environ) -> str:
    """Return the kubeconfig's proxy URL, else the environment's unless it exempts this server. Empty if there is no proxy."""
    return "" if connection.route else connection.proxy or find_environment_proxy(connection.server, env)


def find_environment_proxy(server: str, env: Mapping[str, str] = os.environ) -> str:
    """Return the proxy that the environment sets for `server`, or "". Requests to this machine never use a proxy."""
    scheme = server.partition(":")[0]
    found = next((env[key] for name in (f"{scheme}_proxy", "all_proxy") for key in (name, name.upper()) if env.get(key)), "")
    if not found or bypasses_proxy(server, env):
        return ""
    return found if "://" in found else f"http://{found}"
