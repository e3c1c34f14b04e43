"""Creates tracing spans for the steps of a round trip.

Nodes report durations instead of timestamps, because their clocks may differ from the local clock.
"""

from __future__ import annotations

import time
from collections.abc import Sequence

from sloth import tracing
from sloth.engine.shell import has_failed
from sloth.model.node_step_types import Result, Step

_TIMED_OUT = 124


def add_step_spans(pairs: Sequence[tuple[Step, Result]], sent: float) -> None:
    """Add consecutive spans for the steps, so that the last span ends now.

    The gap before the first span represents the time spent connecting and sending.
    """
    if not tracing.is_enabled():
        return
    now = time.time()
    durations = [result.seconds for _, result in pairs]
    rest = now - sent - sum(durations)
    if rest < 0:  # nodes measure only in hundredths of a second, so the sum can be too large
        durations = [each * max(now - sent, 0) / (sum(durations) or 1) for each in durations]
    elif pairs[-1][1].exit == _TIMED_OUT:  # the last step was killed before it could report its duration
        durations[-1] += rest
    start = now - sum(durations)
    for (step, result), seconds in zip(pairs, durations, strict=True):
        attributes: tracing.Attributes = {
            "sloth.step": type(step).__name__.lower(),
            "sloth.changed": result.changed,
            "sloth.predicted": result.predicted,
            "process.exit.code": result.exit,
        }
        tracing.add_span(step.title, attributes, start, start + seconds, "step/failed" if has_failed(step, result) else "")
        start += seconds
