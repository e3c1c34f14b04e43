"""Exports the server's own metrics for Prometheus. Labels come only from the code, never from a request or a cluster."""

from __future__ import annotations

import time

from fastapi import APIRouter, Request, Response
from prometheus_client import (
    CONTENT_TYPE_PLAIN_0_0_4,
    CollectorRegistry,
    Counter,
    Gauge,
    Histogram,
    ProcessCollector,
    generate_latest,
)
from starlette.responses import PlainTextResponse
from starlette.types import ASGIApp, Message, Receive, Scope, Send

_METHODS = ("GET", "HEAD", "POST", "PUT", "PATCH", "DELETE")
_BUCKETS = (0.005, 0.025, 0.1, 0.25, 1, 2.5, 10, 30)
router = APIRouter(tags=["metrics"])


class Metrics:
    """The Prometheus metrics of one ASGI application."""

    def __init__(self) -> None:
        registry = self.registry = CollectorRegistry()
        ProcessCollector(registry=registry)
        labels = ("method", "route")
        self.requests = Counter("sloth_web_requests", "Answered HTTP requests.", (*labels, "status"), registry=registry)
        self.durations = Histogram(
            "sloth_web_request_duration_seconds", "Time until the answer began.", labels, registry=registry, buckets=_BUCKETS
        )
        self.sockets = Gauge("sloth_web_sockets", "Open WebSockets.", registry=registry)
        self.feeds = Gauge("sloth_web_feeds", "Open feeds of /api/live.", ("feed",), registry=registry)
        self.watches = Gauge("sloth_web_watches", "Open watches with server-sent events.", registry=registry)
        self.informers = Gauge("sloth_web_informers", "Informers of live tables.", registry=registry)


class MetricsMiddleware:
    """ASGI middleware that counts requests and sockets."""

    def __init__(self, app: ASGIApp, metrics: Metrics) -> None:
        self._app, self._metrics = app, metrics

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] == "http":
            await self._measure_request(scope, receive, send)
        elif scope["type"] == "websocket":
            with self._metrics.sockets.track_inprogress():
                await self._app(scope, receive, send)
        else:
            await self._app(scope, receive, send)

    async def _measure_request(self, scope: Scope, receive: Receive, send: Send) -> None:
        start, answered = time.monotonic(), False

        def count(status: int) -> None:
            labels = (scope["method"] if scope["method"] in _METHODS else "other", _get_route_label(scope))
            self._metrics.requests.labels(*labels, status).inc()
            self._metrics.durations.labels(*labels).observe(time.monotonic() - start)

        async def send_counted(message: Message) -> None:
            nonlocal answered
            if message["type"] == "http.response.start":
                answered = True
                count(message["status"])
            await send(message)

        try:
            await self._app(scope, receive, send_counted)
        except Exception:
            if not answered:
                count(500)  # Starlette sends it from further out
            raise


def _get_route_label(scope: Scope) -> str:
    """Return the route's path as a metric label. The prefix is added here, because a route does not know its own prefix."""
    route = scope.get("route")
    if route is None or not getattr(route, "include_in_schema", False):
        return "other"  # the page, its files, and what was refused before it had a route
    return f"{'/api' if scope['path'].startswith('/api/') else ''}{route.path_format}"


@router.get("/metrics", response_class=PlainTextResponse)
async def get_metrics(request: Request) -> Response:
    """Return the server's own metrics in Prometheus text format. The metrics name no cluster, user or object."""
    metrics: Metrics = request.app.state.metrics
    metrics.informers.set(len(request.state.tables))
    metrics.watches.set(request.state.watches.total())
    return Response(generate_latest(metrics.registry), media_type=CONTENT_TYPE_PLAIN_0_0_4)
