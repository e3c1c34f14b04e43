"""Creates OpenTelemetry spans. Without an OTLP endpoint in the environment, it does nothing and imports no OpenTelemetry."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping, MutableMapping
from contextlib import AbstractContextManager, nullcontext
from functools import cache
from typing import Any, Literal

from sloth.micro.context import CONTEXT
from sloth.model.detect_tracing_enabled import is_tracing_requested

_TRACEPARENT = re.compile(r"[0-9a-f]{2}-([0-9a-f]{32})-([0-9a-f]{16})-[0-9a-f]{2}")
_NOTHING = nullcontext()


@cache
def is_enabled() -> bool:
    """Return whether tracing is enabled. This is decided once, from OpenTelemetry's own environment variables."""
    return is_tracing_requested()


def start_tracing(service: str = "") -> None:
    """Export spans over OTLP/HTTP, unless the program has set a provider of its own. The SDK flushes at exit."""
    if not is_enabled():
        return
    from opentelemetry import trace
    from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
    from opentelemetry.sdk.resources import Resource
    from opentelemetry.sdk.trace import TracerProvider
    from opentelemetry.sdk.trace.export import BatchSpanProcessor

    if isinstance(trace.get_tracer_provider(), trace.ProxyTracerProvider):
        named = {"service.name": service} if service and not os.environ.get("OTEL_SERVICE_NAME") else {}
        provider = TracerProvider(resource=Resource.create(named))
        provider.add_span_processor(BatchSpanProcessor(OTLPSpanExporter()))
        trace.set_tracer_provider(provider)


@cache
def _find_tracer() -> Any:
    from opentelemetry import trace

    start_tracing()
    return trace.get_tracer("sloth.micro")


def span(
    name: str,
    *,
    kind: Literal["internal", "server", "client", "producer", "consumer"] = "internal",
    parent: Mapping[str, str] | None = None,
    attributes: Mapping[str, str | int] | None = None,
) -> AbstractContextManager[Any]:
    """Start a child of the current span, or of the span named in the `parent` headers. The context yields the span, or None."""
    if not is_enabled():
        return _NOTHING
    from opentelemetry import propagate, trace

    context = None if parent is None else propagate.extract(parent)
    opened: AbstractContextManager[Any] = _find_tracer().start_as_current_span(
        name, context, trace.SpanKind[kind.upper()], attributes
    )
    return opened


def inject(headers: MutableMapping[str, str]) -> None:
    """Add the current span to `headers` as W3C Trace Context."""
    if is_enabled():
        from opentelemetry import propagate

        propagate.inject(headers)


def find_trace_ids() -> dict[str, str]:
    """Return `trace_id` and `span_id` for a log line, from the current span or else from the request's `traceparent`."""
    if is_enabled():
        from opentelemetry import trace

        if (ids := trace.get_current_span().get_span_context()).is_valid:
            return {"trace_id": f"{ids.trace_id:032x}", "span_id": f"{ids.span_id:016x}"}
    context = CONTEXT.get()
    found = _TRACEPARENT.match(context.headers.get("traceparent", "")) if context else None
    return {"trace_id": found[1], "span_id": found[2]} if found else {}
