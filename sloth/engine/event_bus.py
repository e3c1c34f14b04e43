"""Delivers events from any thread to all listeners in order."""

from __future__ import annotations

import logging
import threading
from collections.abc import Sequence
from dataclasses import replace
from queue import SimpleQueue
from typing import Self

from sloth.model.progress_event_types import Activity, BatchListener, Event, EventListener
from sloth.model.redaction import redact
from sloth.model.secret import mask
from sloth.model.user_interaction import PROCESS

_log = logging.getLogger(__name__)
_BATCH = 4096  # the maximum number of events per batch


def _redact_events(events: Sequence[Event]) -> list[Event]:
    """Redact the secrets in a batch of events.

    Each distinct text is scanned only once, because a step's title repeats for every node. The results are not cached across
    batches, because a text may become a secret later.
    """
    texts = {event.title for event in events} | {event.detail for event in events}
    masked = {text: redact(text) for text in texts}
    shown = []
    for event in events:
        title, detail = masked[event.title], masked[event.detail]
        is_same = title == event.title and detail == event.detail
        title = Activity(title) if isinstance(event.title, Activity) else title
        held = event.held and replace(event.held, why=redact(event.held.why))
        shown.append(event if is_same and not held else replace(event, title=title, detail=detail, held=held))
    return shown


class EventBus:
    """An event queue with a single consumer thread.

    Listeners receive events with secrets redacted, and a listener that fails is removed with a warning.
    """

    def __init__(self, sinks: Sequence[EventListener]) -> None:
        self._sinks = list(sinks)
        self._queue: SimpleQueue[Event | threading.Event | None] = SimpleQueue()
        self._thread = threading.Thread(target=self._consume, name="events", daemon=True)
        self._closed = False
        self._thread.start()
        PROCESS.flushes.add(self.flush)

    def emit(self, event: Event) -> None:
        """Queue an event. Ignored after `close`."""
        if not self._closed:
            self._queue.put(event)

    def flush(self) -> None:
        """Wait until the listeners have received all events that were queued so far."""
        if threading.current_thread() is self._thread:
            return
        delivered = threading.Event()
        self._queue.put(delivered)
        for _ in range(200):  # limit the wait, because a listener may need a lock that the caller holds
            if not self._thread.is_alive() or delivered.wait(0.05):
                return

    def close(self) -> None:
        """Deliver all queued events, then close the listeners. Safe to call twice."""
        if not self._closed:
            self._closed = True
            self._queue.put(None)
            self._thread.join()
            PROCESS.flushes.discard(self.flush)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _consume(self) -> None:
        is_open = True
        while is_open:
            waiting = [self._queue.get()]
            waiting += [self._queue.get() for _ in range(min(self._queue.qsize(), _BATCH - 1))]
            is_open = all(each is not None for each in waiting)
            self._deliver(_redact_events([each for each in waiting if isinstance(each, Event)]))
            for each in waiting:
                if isinstance(each, threading.Event):
                    each.set()
        for sink in self._sinks:
            try:
                sink.close()
            except Exception:
                _log.warning("%s failed when it was closed", type(sink).__name__, exc_info=True)

    def _deliver(self, events: Sequence[Event]) -> None:
        for sink in list(self._sinks):
            try:
                if isinstance(sink, BatchListener):
                    sink.take_all(events)
                else:
                    for event in events:
                        sink.take(event)
            except Exception as error:
                self._remove_failed_listener(sink, error)

    def _remove_failed_listener(self, sink: EventListener, error: Exception) -> None:
        name = type(sink).__name__
        _log.warning("%s failed and gets no more events", name, exc_info=error)
        self._sinks.remove(sink)
        text = mask(f"{name} failed and shows no further events: {error}")
        self._deliver([Event(kind="warning", title=text)])
