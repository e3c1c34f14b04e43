"""Translates Pulumi's events to sloth's events, and collects the resource changes."""

from __future__ import annotations

import json
import re
import threading
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from sloth.model.progress_event_types import Event

Emit = Callable[[Event], None]
CHANGES = ("create", "update", "delete", "replace", "import")
_REPLACING = ("create-replacement", "delete-replaced", "replace")
_ACTION_LABELS = {"create": "create", "update": "update", "delete": "delete", "replace": "replace", "import": "import"}
SECRET_KEY = "4dabf18193072939515e22adb298388d"  # noqa: S105  marks a secret (pulumi/pulumi, sdk/go/common/resource/sig)
_PENDING = re.compile(r"pending (operation|create)", re.IGNORECASE)


@dataclass(frozen=True, kw_only=True)
class Change:
    """One resource that Pulumi changed or would change."""

    token: str  # `hcloud:index/server:Server`
    name: str  # logical name
    action: str  # one of CHANGES; `keep` for drift that stays
    causes: tuple[str, ...] = ()  # properties that make it so
    urn: str = ""
    inputs: Mapping[str, Any] = field(default_factory=dict)  # of what is created, secrets masked
    diffs: tuple[str, ...] = field(default=(), compare=False)  # all properties that differ, also those that force no replacement


@dataclass(kw_only=True)
class ResourceReading:
    """One resource that Pulumi has read from the cloud. It may contain user data, so never store or print all of it."""

    token: str
    name: str  # logical name
    id: str
    live: Mapping[str, Any] | None = field(repr=False)  # its properties at the cloud; None = deleted
    stored: Mapping[str, Any] = field(default_factory=dict, repr=False)  # its inputs in the state
    declared: Mapping[str, Any] = field(default_factory=dict, repr=False)  # its inputs in the program
    known: Mapping[str, Any] = field(default_factory=dict, repr=False)  # its outputs in the state
    stale: bool = False  # the state differs from the cloud


UNKNOWN = "04da6b54-80e4-46f7-96ec-b56ff0331ba9"  # in inputs: what is not known before something else is there


@dataclass
class Report:
    """The results of one Pulumi operation. The event thread fills the report, so read it afterwards or under the lock."""

    changes: dict[str, Change] = field(default_factory=dict)  # URN -> change; `replace` wins over its parts
    errors: list[str] = field(default_factory=list)  # texts of error diagnostics
    failed: dict[str, str] = field(default_factory=dict)  # logical name -> what went wrong with it
    kept: set[str] = field(default_factory=set)  # logical names of what stays as it is, and is in the state
    pending: bool = False  # an earlier operation was cut off: something may exist that the state does not know
    readings: dict[str, ResourceReading] = field(default_factory=dict)  # by URN, if the operation has read the cloud
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def take(self, event: Any) -> None:
        """Process one event of `pulumi.automation`. Must not raise: the SDK would drop the event with a warning."""
        with self._lock:
            if event.resource_pre_event:
                self._record_step_start(event.resource_pre_event.metadata)
            elif event.res_outputs_event:
                self._record_reading(event.res_outputs_event.metadata)
            elif event.diagnostic_event:
                self._say(event.diagnostic_event)

    def _record_step_start(self, meta: Any) -> None:
        action = _normalize_action(str(getattr(meta.op, "value", meta.op)))
        if meta.urn in self.readings and meta.new:
            self.readings[meta.urn].declared = meta.new.inputs or {}
        if action == "same":
            self.kept.add(get_logical_name(meta.urn))
        if action not in CHANGES or meta.type.startswith("pulumi:"):
            return
        known = self.changes.get(meta.urn)
        # A replacement that deletes first names its causes only in its later steps.
        if known is None or known.action != "replace" or (action == "replace" and not known.causes):
            causes = tuple(meta.keys or meta.diffs or ())
            inputs = (meta.new.inputs or {}) if action == "create" and meta.new else {}
            change = Change(
                token=meta.type, name=get_logical_name(meta.urn), action=action, causes=causes, urn=meta.urn, inputs=inputs
            )
            self.changes[meta.urn] = replace(change, diffs=tuple(meta.diffs or ()))

    def _record_reading(self, meta: Any) -> None:
        if getattr(meta.op, "value", meta.op) not in ("refresh", "read", "import") or meta.type.startswith("pulumi:"):
            return
        old = meta.old or meta.new
        live = (meta.new.outputs or {}) if meta.new else None
        self.readings[meta.urn] = ResourceReading(
            token=meta.type,
            name=get_logical_name(meta.urn),
            id=old.id,
            live=live,
            stored=old.inputs or {},
            known=old.outputs or {},
            stale=live is None or live != old.outputs or meta.new.inputs != old.inputs,
        )

    def _say(self, diagnostic: Any) -> None:
        text = strip_color_markup(diagnostic.message)
        if _PENDING.search(text):
            self.pending = True
        if diagnostic.severity == "error":
            self.errors.append(text)
            if diagnostic.urn:
                self.failed[get_logical_name(diagnostic.urn)] = text


def contains_secret(value: Any) -> bool:
    """Return whether a value from a Pulumi event contains a masked secret."""
    return SECRET_KEY in json.dumps(value)


def _normalize_action(op: str) -> str:
    return "replace" if op in _REPLACING else op


def get_logical_name(urn: str) -> str:
    """Return the logical name at the end of a URN (`urn:pulumi:STACK::PROJECT::TYPE::NAME`)."""
    return urn.rpartition("::")[2]


def strip_color_markup(text: str) -> str:
    """Remove Pulumi's colour markup (`<{%reset%}>`)."""
    return re.sub(r"<\{%[^%]*%\}>", "", text).strip()


class Progress:
    """Reports the start and end of each resource's change in a stack, and the number of finished resources.

    The total is shown only if it was known in advance, and a `total` of 0 means unknown. Pulumi discovers resources while
    creating other resources, so Pulumi's own total would always look almost complete.
    """

    def __init__(self, emit: Emit, stack: str, total: int = 0) -> None:
        self._emit, self._title, self._total = emit, f"{stack}: resources", total
        self._done = 0
        self._lock = threading.Lock()

    def take(self, event: Any) -> None:
        """Process one event of `pulumi.automation`."""
        with self._lock:
            if event.resource_pre_event:
                self._step(event.resource_pre_event.metadata, begun=True)
            elif event.res_outputs_event:
                self._step(event.res_outputs_event.metadata, begun=False)

    def end(self) -> None:
        """Report that all work is complete."""
        with self._lock:
            if self._done:
                self._say(f"{self._done} done", self._done)

    def _step(self, meta: Any, *, begun: bool) -> None:
        action = _normalize_action(str(getattr(meta.op, "value", meta.op)))
        if action not in CHANGES or meta.type.startswith("pulumi:"):
            return
        self._done += not begun
        total = self._total if self._done < self._total else 0  # only the end is the end, and there may be more than planned
        so_far = f", {self._done} so far" if self._done and not total else ""
        detail = f"{_ACTION_LABELS[action]} {meta.type.rpartition(':')[2]} {get_logical_name(meta.urn)}"
        self._say(f"{detail}{'' if begun else ': done'}{so_far}", total)

    def _say(self, detail: str, total: int) -> None:
        self._emit(Event(kind="progress", title=self._title, detail=detail, done=self._done, total=total))
