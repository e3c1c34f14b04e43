"""Builds progress data from events: running phases, their nodes, and long operations such as builds. Draws nothing."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field

from sloth.model.progress_event_types import TRANSFER, Activity, Event
from sloth.model.text_formatting import format_short_list, pluralize, sort_node_names
from sloth.terminal.merge_similar_node_lines import MANY, strip_names_and_numbers
from sloth.terminal.upload_progress import Uploads, is_transfer, is_upload


@dataclass
class NodeProgress:
    """The progress of one node's scripts in one phase."""

    began: float
    pending: list[str] = field(default_factory=list)
    done: int = 0
    declared: float = 0  # steps, as its script said when it began
    changes: int = 0
    predicted: bool = False  # a rehearsal's guess is among them
    last: str = ""
    over: bool = False
    ok: bool = True
    at: float = 0.0

    @property
    def total(self) -> float:
        """Number of steps known so far."""
        return max(self.declared, self.done + len(self.pending))

    @property
    def title(self) -> str:
        """The title of the current step, or else the last. For a batch, whose results arrive together, its first and last."""
        return " … ".join([*self.pending[:1], *self.pending[1:][-1:]]) or self.last

    def fold(self, event: Event) -> None:
        """Process one event of this node."""
        self.at = event.at
        if event.kind == "script-started":
            self.declared, self.over, self.ok = self.done + event.total, False, True
            self.last = ""  # a failure is not that of an earlier script's step
        elif event.kind == "step-started":
            self.pending.append(event.title)
        elif event.kind == "step-finished":
            if event.title in self.pending:
                self.pending.remove(event.title)
            self.done += 1
            self.changes += event.changed
            self.predicted = self.predicted or event.predicted
            self.last, self.ok = event.title, event.ok
        elif event.kind == "script-finished":
            if self.pending and self.ok and not event.ok:  # it got no answer
                self.last = self.pending[0]
            self.pending.clear()
            self.over, self.ok = True, event.ok
            self.declared = self.done


@dataclass
class Item:
    """The progress of one machine, artifact or build."""

    name: str
    began: float
    detail: str = ""
    done: float = 0
    total: float = 0  # 0 = not known
    at: float = 0.0

    @property
    def over(self) -> bool:
        """Whether the item has reported its completion."""
        return self.total > 0 and self.done >= self.total

    def left(self, now: float) -> float:
        """Estimated remaining seconds; 0 if unknown."""
        passed = now - self.began
        if not 0 < self.done < self.total or passed < 2:
            return 0
        return passed * (self.total - self.done) / self.done


@dataclass
class Phase:
    """The progress of one phase."""

    title: str
    began: float
    nodes: dict[str, NodeProgress] = field(default_factory=dict)
    items: dict[tuple[str, str], Item] = field(default_factory=dict)
    uploads: Uploads = field(default_factory=Uploads)  # each is also among the items
    machines: dict[str, list[str]] = field(default_factory=dict)  # what providers reported, by node
    changed: set[str] = field(default_factory=set)  # names of nodes
    predicted: bool = False
    causes: Counter[str] = field(default_factory=Counter)  # of failed nodes
    unlisted: set[str] = field(default_factory=set)  # failed nodes without a line of their own
    is_repeated: bool = False  # the command has run it before, and so far it brings no news
    activity: str = ""  # the last note about how it goes

    def count_failure(self, event: Event) -> None:
        """Count the event if it tells why a node failed."""
        if cause := self._find_cause(event):
            self.causes[cause] += 1
            if event.kind == "script-finished" and self.is_repetition(event):
                self.unlisted.add(event.node)

    def is_repetition(self, event: Event) -> bool:
        """Return whether the event, already counted, only reports one more node that failed like many before it."""
        return self.causes[self._find_cause(event)] > MANY

    def _find_cause(self, event: Event) -> str:
        """Return what the event says about a failed node, without its name; empty for other events."""
        if event.kind not in ("script-finished", "warning"):
            return ""
        node = event.node or event.title.partition(": ")[0]
        work = self.nodes.get(node)
        if work is None or work.ok:
            return ""
        return strip_names_and_numbers(event.title if event.kind == "warning" else f"failed at: {work.last}", [node])

    def describe_unlisted(self) -> str:
        """Name the failed nodes that got no line of their own; empty if there are none."""
        return f"also failed: {format_short_list(sort_node_names(list(self.unlisted)), 'nodes')}" if self.unlisted else ""

    def fold(self, event: Event) -> None:
        """Process one event of this phase."""
        if is_upload(event):
            self.uploads.fold(event)
        if event.kind in ("machine", "progress"):
            self._item(event)
        elif event.node:
            if event.node not in self.nodes:
                self.nodes[event.node] = NodeProgress(began=event.at)
            self.nodes[event.node].fold(event)
        if event.kind == "machine" and event.node and event.ok:
            self.machines.setdefault(event.node, []).append(f"{event.title} {event.detail}".strip())
        self.predicted = self.predicted or event.predicted
        if event.changed and event.node:
            self.changed.add(event.node)

    def _item(self, event: Event) -> None:
        name = f"{event.node}: {event.title}" if event.node and event.title else event.node or event.title
        item = self.items.setdefault((event.node, event.title), Item(name=name, began=event.at))
        if event.done < item.done:  # restarted
            item.began = event.at
        item.detail, item.done, item.total, item.at = event.detail, event.done, event.total, event.at

    def in_words(self, *, changed: bool) -> str:
        """Describe how many nodes the phase has, and how many of them changed."""
        count = len(self.nodes) or len({node for node, _ in self.items if node})
        words = [pluralize(count, "node")] if count else []
        if self.changed:
            words.append(f"{len(self.changed)} {'would change' if self.predicted else 'changed'}")
        elif changed:
            words.append("changed")
        return ", ".join(words)


class Progress:
    """All running phases. Events without a phase belong to the one that started last."""

    def __init__(self) -> None:
        self.running: dict[str, Phase] = {}
        self._transfers = Phase(title=TRANSFER, began=0)

    def list_shown(self) -> list[Phase]:
        """List the running phases, and the running transfers as one more."""
        return [*self.running.values(), *([self._transfers] if self._transfers.items else [])]

    def _update_transfer(self, event: Event) -> None:
        if not self._transfers.items:
            self._transfers.began = event.at
        self._transfers.fold(event)
        if not event.ok or event.done == event.total or event.done > event.total > 0:
            del self._transfers.items[event.node, event.title]

    def fold(self, event: Event) -> Phase | None:
        """Process an event; return the phase that it belongs to."""
        if is_transfer(event):
            self._update_transfer(event)
            return None
        key = event.phase or (event.title if event.kind.startswith("phase-") else next(reversed(self.running), ""))
        if event.kind == "phase-started":
            self.running[key] = Phase(title=event.title or key, began=event.at)
        phase = self.running.get(key)
        if phase is None:
            return None
        if event.kind in ("phase-finished", "phase-skipped"):
            return self.running.pop(key)
        if not event.kind.startswith(("phase-", "run-")) and event.kind not in ("note", "warning", "failure"):
            phase.fold(event)
        if event.kind == "note" and isinstance(event.title, Activity):
            phase.activity = f"{event.node}: {event.title}" if event.node else event.title
        phase.count_failure(event)
        return phase


def format_duration(seconds: float) -> str:
    """Format a duration, as in `0.4 s`, `12.3 s`, `2 min 05 s` or `1 h 02 min`."""
    if seconds < 60:
        return f"{max(seconds, 0):.1f} s"
    minutes, rest = divmod(round(seconds), 60)
    return f"{minutes} min {rest:02} s" if minutes < 60 else f"{minutes // 60} h {minutes % 60:02} min"
