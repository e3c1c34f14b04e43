"""Wraps every served app, also one of another framework, with probes, metrics, spans, and a graceful end of its streams."""

from __future__ import annotations

import asyncio
import logging
import os
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import lru_cache, partial
from typing import Any

import msgspec
from prometheus_client import CONTENT_TYPE_PLAIN_0_0_4, Gauge, Histogram, generate_latest

from sloth.micro import tracing
from sloth.micro.app import App
from sloth.micro.asgi_types_and_helpers import (
    ROUTE,
    VERIFIED_PEER,
    AsgiApp,
    Message,
    Receive,
    Scope,
    Send,
    list_retry_headers,
    read_headers,
    respond,
    respond_fault,
)
from sloth.micro.claim_and_guard_path_prefixes import guard_prefix
from sloth.micro.close_sse_on_shutdown import EventStreams
from sloth.micro.context import CONTEXT, DRAINING_HEADER, Context, read_timeout
from sloth.micro.drop_unverified_headers import GatewayHeaders
from sloth.micro.faults import Fault
from sloth.micro.limit_upload_size import limit_upload
from sloth.micro.route_types_and_checks import (
    CLIENT_HEADER,
    LIVE_PATH,
    MAX_BODY_HEADER,
    METRICS_PATH,
    OPENAPI_PATH,
    OWNED_PATH,
    OWNS_VARIABLE,
    READY_PATH,
    ROOT_HEADER,
)

RESTARTING = 1012  # the close code "service restart"
_OWN_PATHS = frozenset((LIVE_PATH, READY_PATH, METRICS_PATH, OPENAPI_PATH))
_BELOW_OWNED = f"{OWNED_PATH}/"
_METHODS = frozenset(("GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"))
_BUCKETS = (0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30)
_DURATION = Histogram(
    "sloth_service_request_duration_seconds",
    "Requests, by route template.",
    ["service", "method", "route", "status"],
    buckets=_BUCKETS,
)
_IN_FLIGHT = Gauge("sloth_service_requests_in_flight", "Requests and streams that have not ended.", ["service"])
_find_series = lru_cache(20_000)(_DURATION.labels)
log = logging.getLogger("sloth.micro")


class Host:
    """The ASGI app that wraps a served app. `verified` means that the server accepts only clients with a certificate."""

    def __init__(self, name: str, app: AsgiApp, openapi: Callable[[], Awaitable[Any]], *, verified: bool = False) -> None:
        self.name, self.ready, self.in_flight = name, False, 0
        self.state: dict[str, Any] = {}  # of the app's lifespan
        self._app, self._openapi, self._verified = app, openapi, verified
        self._document: object = None
        self._service = app.service if isinstance(app, App) else None
        self._streams: set[asyncio.Future[None]] = set()
        self._event_streams = EventStreams()
        self._closing = False
        self._is_owner = os.environ.get(OWNS_VARIABLE) == "1"
        self._gateway_headers = GatewayHeaders() if self._service is None else None
        self._guarded: AsgiApp | None = None
        _IN_FLIGHT.labels(name).set_function(lambda: self.in_flight)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["path"] in _OWN_PATHS:
            return await self.serve_probe(scope, receive, send)
        scope[VERIFIED_PEER], scope["state"] = self._verified, self.state.copy()
        status = 500 if scope["type"] == "http" else 403  # what the server sends if the app does not answer
        began = time.perf_counter()
        method = scope.get("method", "GET")
        method = method if method in _METHODS else "other"
        guest = (
            await _prepare_guest_request(scope, self._gateway_headers, is_owner=self._is_owner) if self._gateway_headers else None
        )
        forward = send

        def watch(message: Message) -> Awaitable[None]:
            nonlocal status, forward
            if "status" in message:
                status = message["status"]
                if guest:
                    message = {**message, "headers": [*message.get("headers", ()), *list_retry_headers(scope, status)]}
                    forward = self._event_streams.wrap(scope, message, send)
                if not self.ready:
                    message = {**message, "headers": [*message.get("headers", ()), (DRAINING_HEADER.encode(), b"1")]}
            elif message["type"] == "websocket.accept":
                status = 101
            elif guest and not message.get("more_body"):  # its background tasks come now
                guest.deadline = None
            return forward(message)

        call = self._choose_guest_app(scope, guest) if guest else self._app
        if scope["type"] != "http":
            call = partial(self._serve_stream, call)
        self.in_flight += 1
        try:
            if not tracing.is_enabled():
                return await call(scope, receive, watch)
            with tracing.span(method, kind="server", parent=read_headers(scope)) as span:
                try:
                    await call(scope, receive, watch)
                finally:
                    _set_span_attributes(span, method, _find_route_template(scope), status)
        finally:
            self.in_flight -= 1
            self._event_streams.open.discard(send)
            _find_series(self.name, method, _find_route_template(scope), status).observe(time.perf_counter() - began)

    async def serve_probe(self, scope: Scope, _: Receive, send: Send) -> None:
        """Serve only the paths below `/-/`, as an ASGI app."""
        path, kind, body = scope["path"], "text/plain", b"ok\n"
        if path == OPENAPI_PATH and self._document is None:
            self._document = await self._openapi()
        if path not in _OWN_PATHS or scope["type"] != "http" or (path == OPENAPI_PATH and self._document is None):
            return await respond_fault(scope, send, Fault(404, "no route has this path"))
        if path == READY_PATH and not await self._is_ready():
            return await respond_fault(scope, send, Fault(503, "not ready"))
        if path == METRICS_PATH:
            kind, body = CONTENT_TYPE_PLAIN_0_0_4, generate_latest()
        elif path == OPENAPI_PATH:
            kind, body = "application/json", msgspec.json.encode(self._document)
        await respond(scope, send, 200, [(b"content-type", kind.encode())], body)

    @property
    def is_busy(self) -> bool:
        """Whether a request other than a stream is under way."""
        return self.in_flight > len(self._streams) + len(self._event_streams.open)

    async def close_streams(self) -> None:
        """Tell every client of a stream to connect again, elsewhere."""
        self._closing = True
        for stream in self._streams:
            stream.cancel()
        await self._event_streams.close()
        while self._streams:
            await asyncio.sleep(0.01)

    async def _is_ready(self) -> bool:
        try:
            return self.ready and (self._service is None or await self._service.is_ready())
        except Exception:
            log.exception("is_ready failed")
            return False

    def _choose_guest_app(self, scope: Scope, guest: Context) -> AsgiApp:
        app = self._serve_owned_prefix if self._is_owner and scope["path"].startswith(_BELOW_OWNED) else self._app
        limit = guest.headers.get(MAX_BODY_HEADER)
        if limit and limit.isdecimal() and "content-length" not in guest.headers:
            return partial(limit_upload, app, int(limit[:20]))
        return app

    async def _serve_owned_prefix(self, scope: Scope, receive: Receive, send: Send) -> None:
        if self._guarded is None:
            self._guarded = guard_prefix(self._app, await self._openapi())
        await self._guarded(scope, receive, send)

    async def _serve_stream(self, app: AsgiApp, scope: Scope, receive: Receive, send: Send) -> None:
        if self._closing:
            return await respond_fault(scope, send, Fault(503, "the service is stopping"))
        stream = asyncio.ensure_future(app(scope, receive, send))
        self._streams.add(stream)
        try:
            await stream
        except asyncio.CancelledError:
            if not self._closing:
                raise
            with suppress(OSError, RuntimeError):  # the client has left already
                await send({"type": "websocket.close", "code": RESTARTING, "reason": "the service is stopping"})
        finally:
            self._streams.discard(stream)


async def _prepare_guest_request(scope: Scope, gateway: GatewayHeaders, *, is_owner: bool) -> Context:
    """Set up the request context for an app of another framework, for its logs and typed clients.

    Nothing is reset, because each request has its own task.
    """
    await gateway.drop_unverified_headers(scope)
    headers = read_headers(scope)
    CONTEXT.set(context := Context(headers, scope=scope))
    # granian opens such a file after `send` has returned. By then a background task may have deleted or rewritten it.
    scope["extensions"] = {name: it for name, it in scope.get("extensions", {}).items() if name != "http.response.pathsend"}
    if headers.get("x-forwarded-proto") == "https":  # or its redirects and links lead to http://. It never lowers the scheme.
        scope["scheme"] = "https" if scope["type"] == "http" else "wss"
    if is_owner and CLIENT_HEADER in headers:
        scope["client"] = (headers[CLIENT_HEADER], 0)
    if is_owner and headers.get(ROOT_HEADER):  # for Starlette's `url_for`
        scope["app_root_path"] = headers[ROOT_HEADER]
    with suppress(Fault):
        if (seconds := read_timeout(headers)) is not None:
            context.deadline = time.monotonic() + seconds
    return context


def _find_route_template(scope: Scope) -> str:
    """Return the route template for metrics, also that of Starlette or Litestar.

    Never the path itself, or callers could create any number of series.
    """
    return scope.get(ROUTE) or getattr(scope.get("route"), "path", "") or scope.get("path_template") or "unmatched"


def _set_span_attributes(span: Any, method: str, route: str, status: int) -> None:
    from opentelemetry.trace import StatusCode

    span.update_name(f"{method} {route}")
    span.set_attributes({"http.request.method": method, "http.route": route, "http.response.status_code": status})
    if status >= 500:
        span.set_status(StatusCode.ERROR)
