"""Reports the progress of uploads to a node as events."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace

from sloth.contracts.transport import upload_observer
from sloth.model.progress_event_types import UPLOAD, Event
from sloth.model.text_formatting import describe_transfer, format_size

_SHORTEST_PAUSE, _LONGEST_PAUSE = 1.0, 5.0  # seconds between two events
_PAUSE_SHARE = 0.05  # The pause grows with the elapsed time, because each event adds a log line and an upload can take an hour.


@contextmanager
def report_uploads(
    emit: Callable[[Event], None], *, phase: str, node: str, clock: Callable[[], float] = time.monotonic
) -> Iterator[None]:
    """Emit progress events for the uploads to a node during the `with` block. Uploads shorter than a second emit nothing."""
    reporter = ByteReporter(emit, Event(kind="progress", phase=phase, node=node, title=UPLOAD), clock)
    token = upload_observer.set(reporter.observe)
    try:
        yield
    finally:
        upload_observer.reset(token)
        reporter.close()


class ByteReporter:
    """Converts frequent byte counts into occasional progress events."""

    def __init__(self, emit: Callable[[Event], None], subject: Event, clock: Callable[[], float]) -> None:
        self._emit = emit
        self._subject = subject
        self._clock = clock
        self._began: float | None = None
        self._earlier = 0  # bytes sent before `_began`, which are excluded from the speed
        self._reported_at = 0.0
        self._sent = 0
        self._is_shown = False

    def observe(self, sent: int, due: int) -> None:
        now = self._clock()
        has_restarted = not sent or sent < self._sent  # for example after a lost connection
        self._sent = sent
        if self._began is None or has_restarted:
            self._earlier = sent
            self._began = self._reported_at = now
            return
        age = now - self._began
        pause = min(max(_SHORTEST_PAUSE, _PAUSE_SHARE * age), _LONGEST_PAUSE)
        is_complete = 0 < due <= sent
        is_worth_an_event = self._is_shown if is_complete else now - self._reported_at >= pause
        if is_worth_an_event:
            self._reported_at = now
            self._is_shown = not is_complete
            self._report(due, describe_transfer(sent, due, age, earlier=self._earlier) if due else format_size(sent))

    def close(self, *, ok: bool = False) -> None:
        """Emit a final event if the last event showed the transfer as incomplete."""
        if self._is_shown:
            self._report(self._sent, format_size(self._sent) if ok else "stopped", ok=ok)

    def _report(self, due: int, detail: str, *, ok: bool = True) -> None:
        self._emit(replace(self._subject, detail=detail, done=self._sent, total=due, ok=ok, at=time.time()))
