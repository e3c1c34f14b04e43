"""Which servers are reached without a proxy, by Go's rules (golang.org/x/net/http/httpproxy): names, networks and ports."""

from __future__ import annotations

import os
from collections.abc import Mapping
from ipaddress import ip_address, ip_network
from urllib.parse import urlsplit


def bypasses_proxy(url: str, env: Mapping[str, str] = os.environ) -> bool:
    """Whether the URL names this machine, or `NO_PROXY` covers it."""
    parts = urlsplit(url)
    try:
        port = parts.port or {"http": 80, "https": 443}.get(parts.scheme, 0)
    except ValueError:  # whoever connects reports the port
        port = 0
    host = parts.hostname or ""
    patterns = (env.get("no_proxy") or env.get("NO_PROXY") or "").lower().split(",")
    return is_loopback(host) or any(_matches_no_proxy_pattern(each.strip(), host, port) for each in patterns)


def is_loopback(host: str) -> bool:
    """Whether a name or address means this machine."""
    try:
        return host == "localhost" or ip_address(host).is_loopback
    except ValueError:
        return False


def _matches_no_proxy_pattern(pattern: str, host: str, port: int) -> bool:
    if pattern == "*":
        return True
    try:
        return ip_address(host) in ip_network(pattern, strict=False)
    except ValueError:  # one of them is a name, or has a port
        pass
    name, colon, wanted = pattern.rpartition(":")
    if colon and wanted.isdecimal() and (":" not in name or name.startswith("[")):
        return int(wanted) == port and _matches_no_proxy_pattern(name.strip("[]"), host, port)
    name = pattern.removeprefix("*")
    return bool(name) and (host == name or host.endswith(name if name.startswith(".") else f".{name}"))
