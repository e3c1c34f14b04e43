"""The upgrade of an HTTP connection to a WebSocket (RFC 6455, 4), without I/O."""

from __future__ import annotations

import base64
import hashlib
import os
from collections.abc import Mapping, Sequence

import msgspec

from sloth.errors import ConnectError
from sloth.kube.wire import Request

_GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"


class Upgrade(Request, frozen=True):
    """A request that turns its connection into a WebSocket. `again`: whether it may be resent if there was no response."""

    protocols: tuple[str, ...] = ()
    key: str = msgspec.field(default_factory=lambda: base64.b64encode(os.urandom(16)).decode())
    again: bool = False

    @property
    def repeatable(self) -> bool:
        """Whether the request may be resent. A command must not run twice, although its request is a GET."""
        return self.again


def build_upgrade_request(
    path: str, query: Sequence[tuple[str, str]], protocols: Sequence[str], what: str, *, again: bool = False
) -> Upgrade:
    """Build a WebSocket upgrade request, including its headers."""
    bare = Upgrade("GET", path, tuple(query), what=what, protocols=tuple(protocols), again=again)
    return bare.with_headers(
        {
            "Connection": "Upgrade",
            "Upgrade": "websocket",
            "Sec-WebSocket-Version": "13",
            "Sec-WebSocket-Key": bare.key,
            "Sec-WebSocket-Protocol": ", ".join(protocols),
        }
    )


def compute_accept_key(key: str) -> str:
    """Return the `Sec-WebSocket-Accept` value with which the server must respond to `key`."""
    return base64.b64encode(hashlib.sha1((key + _GUID).encode(), usedforsecurity=False).digest()).decode()


def verify_handshake(request: Upgrade, status: int, headers: Mapping[str, str]) -> str:
    """Verify the handshake response, whose header names are lower case, and return the agreed protocol. Raises ConnectError."""
    protocol = headers.get("sec-websocket-protocol", "")
    right = (
        headers.get("sec-websocket-accept") == compute_accept_key(request.key)
        and "websocket" in headers.get("upgrade", "").lower()
    )
    if status != 101 or not right or protocol not in request.protocols:
        answered = protocol if right else f"HTTP {status}"
        raise ConnectError(
            "kube/no-websocket",
            f"{request.what}: the WebSocket upgrade failed",
            detail=f"asked for {' or '.join(request.protocols)}, the response was: {answered or 'no protocol'}",
            hint="usually a proxy in between does not support WebSockets",
        )
    return protocol
