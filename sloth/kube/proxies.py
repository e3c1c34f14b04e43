"""Which proxy leads to a server, as kubectl sees it (golang.org/x/net/http/httpproxy: `NO_PROXY` may have networks and ports)."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING
from urllib.parse import unquote, urlsplit

from sloth.kube.connection import Connection
from sloth.kube.kubeconfig_fields import broken

if TYPE_CHECKING:
    import socket


@dataclass(frozen=True, slots=True)
class Proxy:
    """Where it is, who we are to it, and for one that speaks TLS itself: what connects to it."""

    address: tuple[str, int]
    headers: Mapping[str, str]
    dial: Callable[[float], socket.socket] | None = None


def proxy_of(connection: Connection) -> Proxy | None:
    """The proxy for the sync client, if there is one. Raises KubernetesError: its address is not usable."""
    text = proxy_url(connection)
    if not text:
        return None
    import base64
    from functools import partial

    from sloth.kube.tls_proxy import dial

    try:
        url = urlsplit(text)
        address = url.hostname or "", url.port or (443 if url.scheme == "https" else 80)
    except ValueError as error:
        raise broken(connection.name, f"`proxy-url`: {error}") from error
    if url.scheme not in ("http", "https") or not url.hostname:
        raise broken(connection.name, f"`proxy-url`: {url.scheme}://{url.hostname} is not a URL of an HTTP proxy")
    pair = f"{unquote(url.username or '')}:{unquote(url.password or '')}".encode()
    headers = {"Proxy-Authorization": f"Basic {base64.b64encode(pair).decode()}"} if url.username else {}
    return Proxy(address, headers, partial(dial, address) if url.scheme == "https" else None)


def proxy_url(connection: Connection, env: Mapping[str, str] = os.environ) -> str:
    """The one that the kubeconfig names, else that of the environment, unless it excepts this server; empty if there is none."""
    return "" if connection.route else connection.proxy or named(connection.server, env)


def named(server: str, env: Mapping[str, str] = os.environ) -> str:
    """The proxy that the environment names for this address. This machine itself is never asked through one."""
    scheme = server.partition(":")[0]
    found = next((env[key] for name in (f"{scheme}_proxy", "all_proxy") for key in (name, name.upper()) if env.get(key)), "")
    if not found or _excepted(server, env):
        return ""
    return found if "://" in found else f"http://{found}"


def _excepted(server: str, env: Mapping[str, str]) -> bool:
    url = urlsplit(server)
    host, port = (url.hostname or "").lower(), url.port or {"http": 80, "https": 443}.get(url.scheme, 0)
    excepted = (env.get("no_proxy") or env.get("NO_PROXY") or "").lower().split(",")
    return host == "localhost" or _is_loopback(host) or any(_fits(each.strip(), host, port) for each in excepted)


def _is_loopback(host: str) -> bool:
    from ipaddress import ip_address

    try:
        return ip_address(host).is_loopback
    except ValueError:
        return False


def _fits(pattern: str, host: str, port: int) -> bool:
    from ipaddress import ip_address, ip_network

    if pattern == "*":
        return True
    try:
        return ip_address(host) in ip_network(pattern, strict=False)
    except ValueError:  # one of them is a name, or has a port
        pass
    name, colon, wanted = pattern.rpartition(":")
    if colon and wanted.isdecimal() and (":" not in name or name.startswith("[")):
        return int(wanted) == port and _fits(name.strip("[]"), host, port)
    name = pattern.removeprefix("*")
    return bool(name) and (host == name or host.endswith(name if name.startswith(".") else f".{name}"))
