"""Events of a run. Emitted from any thread into one queue with one consumer."""

from __future__ import annotations

import time
from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Literal, Protocol

Kind = Literal[
    "run-started",
    "phase-started",
    "phase-finished",
    "phase-skipped",
    "script-started",  # one node's work in a phase; `total` = steps known so far
    "script-finished",
    "step-started",  # of a `Wait`, `total` = its time limit in seconds; a plan has none for nodes that it cannot ask
    "step-finished",
    "machine",  # progress of one machine or artifact: detail says what
    "progress",  # done/total of something long (a build, an upload)
    "note",
    "warning",
    "failure",
    "run-finished",
]
UPLOAD = "upload"  # title of a node's `progress` in bytes; `total` = what the node lacks of its current batch
TRANSFER = "Transfer"  # `phase` of a `progress` in bytes that is shown whether a phase runs or not


@dataclass(frozen=True, kw_only=True, slots=True)
class HeldPod:
    """A pod that blocks a drain, or that blocked it earlier."""

    pod: str  # namespace/name
    why: str = ""  # masked; empty once it is gone
    budget: str = ""  # the disruption budget that refuses its eviction
    is_gone: bool = False


class Activity(str):
    """A temporary progress note, which disappears from a terminal. Other notes are results or announcements, and stay.

    The class is a `str`, so that every function that accepts text also accepts an Activity.
    """

    __slots__ = ()


class NodeErrorWarning(str):
    """A warning that summarizes a node's error. Users see the warning only if the command does not end with that error."""

    __slots__ = ()


class PodNote(Activity):
    """A drain's progress note about a pod. It is a `str`, because callers of `drain` pass any function that takes a string."""

    __slots__ = ("held",)
    held: HeldPod

    @classmethod
    def about(cls, held: HeldPod, text: str) -> PodNote:
        note = cls(text)
        note.held = held
        return note


@dataclass(frozen=True, kw_only=True, slots=True)
class Event:
    """One event of a run, such as the start of a phase or a warning."""

    kind: Kind
    phase: str = ""
    node: str = ""
    title: str = ""
    detail: str = ""  # masked
    changed: bool = False
    predicted: bool = False
    ok: bool = True
    done: float = 0
    total: float = 0
    at: float = field(default_factory=time.time)  # Unix seconds
    held: HeldPod | None = None  # of a drain's note


class EventListener(Protocol):
    """Receives events: a view, a log file or a recorder."""

    def take(self, event: Event) -> None:
        """Receive one event. Called from one thread only, in order."""

    def close(self) -> None:
        """Called after the last event."""


class BatchListener(ABC):
    """A listener for which many events at once are cheaper than one by one."""

    @abstractmethod
    def take_all(self, events: Sequence[Event]) -> None:
        """Process the events that were waiting, in order. None is held back to fill a batch."""

    def take(self, event: Event) -> None:
        self.take_all([event])
