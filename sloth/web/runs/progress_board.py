"""Aggregates a run's events for the run's page: the phases, the nodes with their steps, and the pods that block a drain."""

from __future__ import annotations

import re
from collections import deque
from dataclasses import dataclass, field
from typing import Any

import msgspec

from sloth.files.msgspec_thread_safety import prepare
from sloth.model.progress_event_types import Event
from sloth.terminal.progress_model import Phase, Progress

_KEPT_NOTES = 50


def parse_event_line(line: bytes) -> Event:
    """Parse a line of a run's output as an event. A line that is not an event, such as a traceback line, becomes a note."""
    try:
        return msgspec.json.decode(line, type=prepare(Event))
    except (msgspec.DecodeError, UnicodeDecodeError):
        return Event(kind="note", title=line.decode(errors="replace").rstrip(), at=0)


@dataclass
class _Node:
    state: str = "working"
    changed_in: str = ""  # the last phase that changed it
    step: str = ""
    since: float = 0
    waits: dict[str, float] = field(default_factory=dict)  # title -> seconds at most


class ProgressBoard:
    """The progress of one run, built from all the run's events in order."""

    def __init__(self) -> None:
        self._progress = Progress()
        self._finished: list[dict[str, Any]] = []
        self._nodes: dict[str, _Node] = {}
        self._held: dict[str, dict[str, str]] = {}  # by pod
        self._notes: deque[dict[str, str]] = deque(maxlen=_KEPT_NOTES)

    def fold(self, event: Event) -> None:
        phase = self._progress.fold(event)
        if event.kind == "run-finished" and event.title == "plan" and event.ok:
            self._finished, self._nodes = [], {}  # a saved plan is rehearsed before it is applied, with the same phases
        elif event.kind in ("note", "warning", "failure"):
            self._apply_note_event(event)
        elif phase and event.kind == "phase-finished":
            state = "done" if event.ok else "failed"
            self._finished.append(
                {**_describe_phase(phase, changed=event.changed), "state": state, "ended": event.at, "items": []}
            )
        elif phase and event.node in phase.nodes and event.kind.startswith(("script-", "step-")):
            self._apply_step_event(event, phase)

    def _apply_step_event(self, event: Event, phase: Phase) -> None:
        node, work = self._nodes.setdefault(event.node, _Node()), phase.nodes[event.node]
        node.step, node.since = work.title, event.at
        node.changed_in = phase.title if event.changed else node.changed_in
        node.state = "working" if not work.over else "done" if work.ok else "failed"
        if event.kind == "step-started" and event.total:
            node.waits[event.title] = event.total
        node.waits = {title: limit for title, limit in node.waits.items() if title in work.pending}
        if event.kind == "script-finished" and event.ok:
            self._held = {pod: each for pod, each in self._held.items() if each["node"] != event.node}

    def _apply_note_event(self, event: Event) -> None:
        held = event.held
        if held and held.is_gone:
            self._held.pop(held.pod, None)
        elif held:
            self._held[held.pod] = {"node": event.node, "pod": held.pod, "why": held.why, "budget": held.budget}
        elif event.title and "Ctrl-C" not in event.title:  # the page has buttons for that
            self._notes.append({"kind": event.kind, "node": event.node, "text": event.title})

    def describe(self) -> dict[str, Any]:
        """Return the phases, nodes, blocking pods and notes as JSON values."""
        running = [{**_describe_phase(phase), "state": "working"} for phase in self._progress.list_shown()]
        nodes = [
            {"name": name, **vars(node), "waits": dict(node.waits)}
            for name, node in sorted(self._nodes.items(), key=_natural_sort_key)
        ]
        return {"phases": self._finished + running, "nodes": nodes, "held": list(self._held.values()), "notes": list(self._notes)}


def _natural_sort_key(item: tuple[str, _Node]) -> list[str]:
    """Return a key that sorts node names naturally, such as work-2 before work-10."""
    return [part.zfill(9) if part.isdecimal() else part for part in re.split(r"([0-9]+)", item[0])]


def _describe_phase(phase: Phase, *, changed: bool = False) -> dict[str, Any]:
    items = [{"name": x.name, "detail": x.detail, "done": x.done, "total": x.total} for x in phase.items.values() if not x.over]
    return {"title": phase.title, "began": phase.began, "about": phase.in_words(changed=changed), "items": items}
