"""Sums the progress of uploads to nodes, and shows uploads even in quiet runs."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from sloth.model.progress_event_types import TRANSFER, UPLOAD, Event, EventListener
from sloth.model.text_formatting import describe_transfer


def is_upload(event: Event) -> bool:
    return event.kind == "progress" and event.title == UPLOAD and bool(event.node) and not is_transfer(event)


def is_transfer(event: Event) -> bool:
    return event.kind == "progress" and event.phase == TRANSFER


class Uploads:
    """The total progress of uploads that overlap in time.

    An upload that starts after all others have ended starts a new total.
    """

    def __init__(self) -> None:
        self.running: dict[str, Event] = {}  # the latest event of each node
        self.nodes: set[str] = set()
        self.began = 0.0
        self.ok = True
        self._ended_bytes = 0.0
        self._earlier_bytes = 0.0  # sent before `began`: they say nothing about the speed
        self._at = 0.0

    def fold(self, event: Event) -> None:
        """Process one upload event."""
        if not self.running:
            self.nodes, self.began, self.ok = set(), event.at, True
            self._ended_bytes = self._earlier_bytes = 0
        before = self.running.pop(event.node, None)
        if before is None:
            self._earlier_bytes += event.done
        elif event.done < before.done:  # restarted
            self._earlier_bytes -= before.done
        if event.done < event.total:
            self.running[event.node] = event
        else:
            self._ended_bytes += event.done
        self.nodes.add(event.node)
        self.ok = self.ok and event.ok
        self._at = event.at

    @property
    def done(self) -> float:
        return self._ended_bytes + sum(event.done for event in self.running.values())

    @property
    def total(self) -> float:
        return self._ended_bytes + sum(event.total for event in self.running.values())

    def describe(self) -> str:
        """Return the bytes of all nodes, and the time left."""
        return describe_transfer(self.done, self.total, self._at - self.began, earlier=self._earlier_bytes)


class OnlyUploads:
    """A listener for quiet runs. It shows transfers, a phase from its first upload event on, and nothing else."""

    def __init__(self, make_listeners: Callable[[], Sequence[EventListener]]) -> None:
        self._make_listeners = make_listeners
        self._listeners: Sequence[EventListener] = ()
        self._withheld: list[Event] = []  # of the current phase
        self._shows_phase = False

    def take(self, event: Event) -> None:
        if event.kind == "phase-started":
            self.close()
        if is_transfer(event):
            self._show([event])
            return
        self._withheld.append(event)
        self._shows_phase |= is_upload(event)
        if self._shows_phase:
            events, self._withheld = self._withheld, []
            self._show(events)

    def _show(self, events: Sequence[Event]) -> None:
        self._listeners = self._listeners or self._make_listeners()
        for event in events:
            for listener in self._listeners:
                listener.take(event)

    def close(self) -> None:
        for listener in self._listeners:
            listener.close()
        self._listeners, self._withheld = (), []
        self._shows_phase = False
