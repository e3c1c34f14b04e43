"""Sets up the OpenTelemetry SDK from its standard environment variables, with an exporter that cannot stall a command."""

from __future__ import annotations

import logging
import os
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar

from opentelemetry import trace
from opentelemetry.context import Context
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.resources import OTELResourceDetector, Resource
from opentelemetry.sdk.trace import ReadableSpan, TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor, SpanExportResult
from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

from sloth import __version__
from sloth.errors import flat
from sloth.kube.telemetry.observer import About, Begun
from sloth.kube.telemetry.spans import Spans
from sloth.model.redaction import redact

Attributes = Mapping[str, str | int | bool]
PROTOCOL = "http/protobuf"
_TIMEOUT = 2.0  # seconds for an export, and for the last one at the end; the SDK's default is ten
_QUEUE = 65536  # spans; with the SDK's 2048, fifty nodes that finish a phase together would lose some
# Not OpenTelemetry's own current span, which Pulumi's SDK replaces when it is imported with TRACEPARENT set.
_CURRENT: ContextVar[trace.Span | None] = ContextVar("span", default=None)


class UnsupportedSetting(ValueError):
    """A variable asks for something that sloth cannot do."""


class _Exporter(OTLPSpanExporter):
    failed = False

    def export(self, spans: Sequence[ReadableSpan]) -> SpanExportResult:
        result = SpanExportResult.FAILURE
        try:
            result = super().export(spans)
        finally:
            self.failed = self.failed or result is not SpanExportResult.SUCCESS
        return result


class _RequestSpans(Spans):
    """Records spans only for Kubernetes requests that belong to a trace, and not for a server's own requests."""

    def begin(self, about: About) -> Begun:
        parent = _CURRENT.get()
        if parent is None:
            return Begun(lambda _: None)
        with trace.use_span(parent):
            return super().begin(about)


class Tracer:
    """Records the spans of one command. Raises UnsupportedSetting, or the SDK's exceptions for invalid variables."""

    def __init__(self) -> None:
        if _read_setting("PROTOCOL") not in ("", PROTOCOL):
            raise UnsupportedSetting(f"OTEL_EXPORTER_OTLP_PROTOCOL must be {PROTOCOL}")
        # It would log each failed attempt, and invalid headers with their values.
        logging.getLogger("opentelemetry").setLevel(logging.CRITICAL + 1)
        self._timeout = float(_read_setting("TIMEOUT") or _TIMEOUT)
        if not 0 < self._timeout <= threading.TIMEOUT_MAX:
            raise ValueError(self._timeout)
        self._exporter = _Exporter(timeout=self._timeout)
        own = Resource.create({"service.name": "sloth", "service.version": __version__})
        self._provider = TracerProvider(resource=own.merge(OTELResourceDetector().detect()), shutdown_on_exit=False)
        queue = None if os.environ.get("OTEL_BSP_MAX_QUEUE_SIZE") else _QUEUE
        self._provider.add_span_processor(BatchSpanProcessor(self._exporter, max_queue_size=queue))
        self._tracer = self._provider.get_tracer("sloth", __version__)
        self.requests = _RequestSpans(self._provider)

    @contextmanager
    def span(self, name: str, attributes: Attributes, *, root: bool) -> Iterator[None]:
        if _CURRENT.get() is None and not root:
            yield
            return
        opened = self._tracer.start_span(redact(name), _find_parent_context(), attributes=_redact_attributes(attributes))
        token = _CURRENT.set(opened)
        try:
            yield
        except (Exception, KeyboardInterrupt) as error:
            _mark_span_failed(opened, next((each.code for each in flat([error])), type(error).__name__))
            raise
        finally:
            _CURRENT.reset(token)
            opened.end()

    def add_span(self, name: str, attributes: Attributes, start: float, end: float, error: str) -> None:
        if _CURRENT.get() is not None:
            began = int(start * 1e9)
            opened = self._tracer.start_span(
                redact(name), _find_parent_context(), attributes=_redact_attributes(attributes), start_time=began
            )
            if error:
                _mark_span_failed(opened, error)
            opened.end(int(end * 1e9))

    def annotate(self, attributes: Attributes) -> None:
        if (current := _CURRENT.get()) is not None:
            current.set_attributes(_redact_attributes(attributes))

    def mark_failed(self, code: str) -> None:
        if (current := _CURRENT.get()) is not None:
            _mark_span_failed(current, code)

    def close(self) -> bool:
        """Export the remaining spans within the timeout. Return whether the collector has received all spans."""
        # The SDK would wait for 30 seconds, whatever the exporter's timeout is.
        closing = threading.Thread(target=self._provider.shutdown, name="traces", daemon=True)
        closing.start()
        closing.join(self._timeout)
        return not closing.is_alive() and not self._exporter.failed


def _read_setting(name: str) -> str:
    return os.environ.get(f"OTEL_EXPORTER_OTLP_TRACES_{name}") or os.environ.get(f"OTEL_EXPORTER_OTLP_{name}", "")


def _find_parent_context() -> Context:
    """Return the context of the current span, or else of the CI job's span.

    See opentelemetry.io, "Environment Variables as Context Propagation Carriers".
    """
    if (current := _CURRENT.get()) is not None:
        return trace.set_span_in_context(current, Context())
    carrier = {name: os.environ.get(name.upper(), "") for name in ("traceparent", "tracestate")}
    return TraceContextTextMapPropagator().extract({name: value for name, value in carrier.items() if value})


def _mark_span_failed(span: trace.Span, code: str) -> None:
    span.set_attribute("error.type", code)
    span.set_status(trace.StatusCode.ERROR)


def _redact_attributes(attributes: Attributes) -> Attributes:
    return {key: redact(value) if isinstance(value, str) else value for key, value in attributes.items()}
