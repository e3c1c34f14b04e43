"""Traces commands with OpenTelemetry. Unless the environment enables tracing, this package does nothing and loads no SDK.

Spans contain titles, names and error codes. They never contain a command line, a step's script or output, or an error message.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import TYPE_CHECKING

from sloth.model.cli_command_catalogue import SERVERS
from sloth.model.detect_tracing_enabled import is_tracing_requested

if TYPE_CHECKING:
    from sloth.kube.telemetry.observer import Observer
    from sloth.tracing.tracer import Tracer

Attributes = Mapping[str, str | int | bool]
_active: list[Tracer] = []  # contains one tracer while a traced command runs


@contextmanager
def trace_command(name: str, warn: Callable[[str], None]) -> Iterator[None]:
    """Trace the command `sloth NAME` and export its spans at the end. A tracing failure only causes a single warning."""
    tracer = _start_tracer(warn) if is_tracing_requested() else None
    if tracer is None:
        yield
        return
    _active.append(tracer)
    try:
        # A server's trace would never end, so each of its runs that changes something gets its own trace instead.
        with nullcontext() if name in SERVERS else tracer.span(f"sloth {name}", {}, root=True):
            yield
    finally:
        _active.remove(tracer)
        if not tracer.close():
            warn("the trace is incomplete: the collector in OTEL_EXPORTER_OTLP_ENDPOINT did not accept it")


def _start_tracer(warn: Callable[[str], None]) -> Tracer | None:
    try:
        from sloth.tracing.tracer import Tracer

        return Tracer()
    except ImportError:
        from sloth.install_hints import suggest_extra_install

        warn(f"no trace is sent, because the extra `otel` is missing: {suggest_extra_install('otel')}")
    except Exception as error:  # the SDK raises several exception types, and their messages may quote a secret header
        from sloth.tracing.tracer import UnsupportedSetting

        reason = str(error) if isinstance(error, UnsupportedSetting) else "a variable OTEL_… has an invalid value"
        warn(f"no trace is sent: {reason}")
    return None


def span(name: str, attributes: Attributes | None = None, *, root: bool = False) -> AbstractContextManager[None]:
    """Open a child of the current span. An exception in the block marks the span as failed.

    If there is no current span, nothing is recorded unless `root` allows this span to start a new trace.
    """
    return _active[-1].span(name, attributes or {}, root=root) if _active else nullcontext()


def add_span(name: str, attributes: Attributes, start: float, end: float, error: str = "") -> None:
    """Add an already finished span as a child of the current span. `start` and `end` are Unix timestamps."""
    if _active:
        _active[-1].add_span(name, attributes, start, end, error)


def annotate(attributes: Attributes) -> None:
    """Add attributes to the current span."""
    if _active:
        _active[-1].annotate(attributes)


def mark_failed(code: str) -> None:
    """Mark the current span as failed, for failures that do not raise an exception."""
    if _active:
        _active[-1].mark_failed(code)


def is_enabled() -> bool:
    return bool(_active)


def list_observers() -> list[Observer]:
    """Return the observers that make a Kubernetes client record its requests as spans."""
    return [_active[-1].requests] if _active else []
