"""Enforces for every request a known Host and Origin and a limited body size, and adds security headers to the response."""

from __future__ import annotations

import re
import secrets
from collections.abc import Sequence
from contextlib import nullcontext, suppress
from urllib.parse import urlsplit

from starlette.datastructures import Headers, MutableHeaders
from starlette.exceptions import HTTPException
from starlette.requests import HTTPConnection
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from sloth.errors import SlothError
from sloth.model.mask_guessable_secrets import work_for_member
from sloth.web.failures import MAX_BODY_BYTES, Refusal, build_error_response, build_too_large_error
from sloth.web.login.identify_caller import Logins

# Trusted Types make the browser refuse `innerHTML`, so no text of a cluster can become markup. The nonce is for the style
# elements that the editor and the terminal create.
_POLICY = (
    "default-src 'self'; style-src 'self' 'nonce-{nonce}'; object-src 'none'; base-uri 'none'; form-action 'self'; "
    "frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
)
_PROBE = "/api/healthz"  # the kubelet and load balancers name any host
LARGEST_ANONYMOUS_BODY = 64 << 10  # bytes
_HEADERS = {
    "x-accel-buffering": "no",  # or nginx holds back the lines of streams
    "x-content-type-options": "nosniff",
    "referrer-policy": "same-origin",
    "cross-origin-opener-policy": "same-origin",
    "cross-origin-resource-policy": "same-origin",
}


class Guard:
    """ASGI middleware. The Host check stops DNS rebinding; the Origin check stops other sites from using the cookie."""

    def __init__(self, app: ASGIApp, origins: Sequence[str], logins: Logins, base_path: str) -> None:
        self._base_path = base_path
        self._app, self._origins, self._logins = app, origins, logins
        self._names = {urlsplit(origin).hostname for origin in origins}
        self._scheme = urlsplit(origins[0]).scheme

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] == "lifespan":
            return await self._app(scope, receive, send)
        if f"{scope['path']}/".startswith(f"{self._base_path}/"):  # some proxies pass the base path on, others remove it
            scope["path"] = scope["path"].removeprefix(self._base_path) or "/"
        nonce = scope.setdefault("state", {})["nonce"] = secrets.token_urlsafe(16)

        async def send_with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                headers = MutableHeaders(scope=message)
                headers.update({**_HEADERS, "content-security-policy": _POLICY.format(nonce=nonce)})
                headers.setdefault("cache-control", "no-cache" if scope["path"].startswith("/static/") else "no-store")
            await send(message)

        refusal = None if scope["path"] == _PROBE else self._check_request(scope)
        app = build_error_response(refusal) if refusal else self._app
        with work_for_member() if self._logins.team else nullcontext():
            return await app(scope, self._limit_body(scope, receive), send_with_headers)

    def _check_request(self, scope: Scope) -> Refusal | None:
        headers, hint = Headers(scope=scope), f"open {self._origins[0]}{self._base_path}"
        host = headers.get("host", "").lower()
        # Any port, for tunnels and containers. The address at which the request arrived is this machine's, and no DNS name.
        name = re.sub(r":[0-9]+\Z", "", host).strip("[]")
        if name not in self._names and name != scope["server"][0].removeprefix("::ffff:"):
            return Refusal(403, "web/foreign-host", "this server has another name than the one in the request", hint=hint)
        if "origin" in headers and headers["origin"] not in (f"{self._scheme}://{host}", *self._origins):
            return Refusal(403, "web/foreign-origin", "requests from other sites are refused", hint=hint)
        size = headers.get("content-length", "")
        return build_too_large_error() if size.isdecimal() and int(size) > MAX_BODY_BYTES else None

    def _limit_body(self, scope: Scope, receive: Receive) -> Receive:
        """Wrap `receive` to limit the body size, even for a body without a declared length.

        A large body requires a login here, because FastAPI parses a body before authenticating the sender. FastAPI turns any
        error but HTTPException into a 400, and Starlette's own limit responds in plain text.
        """
        size = 0

        async def receive_limited() -> Message:
            nonlocal size
            before, message = size, await receive()
            size += len(message.get("body", b""))
            if size > MAX_BODY_BYTES:
                raise HTTPException(413)
            if before <= LARGEST_ANONYMOUS_BODY < size and not await self._is_logged_in(scope):
                raise HTTPException(401)
            return message

        return receive_limited

    async def _is_logged_in(self, scope: Scope) -> bool:
        with suppress(SlothError):
            return await self._logins.identify(HTTPConnection(scope)) is not None
        return False
