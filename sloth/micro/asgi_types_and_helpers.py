"""Defines the ASGI types, and the helpers that read headers and send responses."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, MutableMapping, Sequence
from typing import Any

from sloth.micro.context import NO_RETRY_HEADER, RETRIED, encode_header
from sloth.micro.faults import PROBLEM_TYPE, Fault

Scope = MutableMapping[str, Any]
Message = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[Message]]
Send = Callable[[Message], Awaitable[None]]
AsgiApp = Callable[[Scope, Receive, Send], Awaitable[None]]
Headers = list[tuple[bytes, bytes]]

# Keys of a scope.
ROUTE = "sloth.route"  # the template that matched, for metrics and spans
VERIFIED_PEER = "sloth.verified_peer"  # the server has checked a client certificate on this connection


def read_headers(scope: Scope) -> dict[str, str]:
    """Return the request's headers. Repeated headers are joined into one, as RFC 9110 allows."""
    headers: dict[str, str] = {}
    for key, value in scope["headers"]:
        name, text = key.decode("latin-1"), value.decode("latin-1")
        headers[name] = f"{headers[name]}{'; ' if name == 'cookie' else ', '}{text}" if name in headers else text
    return headers


def list_retry_headers(scope: Scope, status: int) -> Headers:
    """The header that `forbid_retry` asks for, where the status would cause a retry."""
    return [(NO_RETRY_HEADER.encode(), b"true")] if RETRIED in scope and status in (502, 503) else []


async def respond(scope: Scope, send: Send, status: int, headers: Headers, body: bytes) -> None:
    """Send a complete response. On a WebSocket, the response replaces the handshake."""
    if status in (204, 304):
        body = b""
    else:
        headers.append((b"content-length", b"%d" % len(body)))
    if status > 500:
        headers += list_retry_headers(scope, status)
    prefix = "" if scope["type"] == "http" else "websocket."
    await send({"type": prefix + "http.response.start", "status": status, "headers": headers})
    await send({"type": prefix + "http.response.body", "body": b"" if scope.get("method") == "HEAD" else body})


async def respond_fault(
    scope: Scope, send: Send, fault: Fault, kept: Sequence[tuple[bytes, bytes]] = (), own_body: bytes | None = None
) -> None:
    """Send an error response.

    The fault's headers override the headers in `kept`. `own_body` is a JSON body that replaces the problem details.
    """
    headers = {"content-type": "application/json" if own_body else PROBLEM_TYPE, "cache-control": "no-store"}
    if fault.status == 401 and b"www-authenticate" not in dict(kept):
        headers["www-authenticate"] = "Bearer"
    encoded = dict(encode_header(*header) for header in (*headers.items(), *fault.headers.items()))
    encoded.pop(b"content-length", None)
    others = [header for header in kept if header[0] == b"set-cookie" or header[0] not in encoded]
    await respond(scope, send, fault.status, [*others, *encoded.items()], own_body or fault.encode())
