"""Tells the user which step is still running on a node.

A batch of steps returns its results only at the end, so a slow step would otherwise produce no output.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from sloth.contracts.transport import step_observer
from sloth.model.node_step_types import Step
from sloth.model.progress_event_types import Activity, Event

_NOTE_INTERVAL = 60  # seconds


@contextmanager
def report_long_steps(
    emit: Callable[[Event], None], *, phase: str, node: str, clock: Callable[[], float] = time.monotonic
) -> Iterator[None]:
    """Emit a "still running" note once a minute for any slow step that a node runs during the `with` block."""
    running: Step | None = None
    began, reported = 0.0, 0

    def observe(step: Step) -> None:
        nonlocal running, began, reported
        if step is not running:
            running, began, reported = step, clock(), 0
        minutes = int((clock() - began) // _NOTE_INTERVAL)
        if minutes > reported:
            reported = minutes
            emit(Event(kind="note", phase=phase, node=node, title=Activity(f"{step.title}: still running after {minutes} min")))

    token = step_observer.set(observe)
    try:
        yield
    finally:
        step_observer.reset(token)
