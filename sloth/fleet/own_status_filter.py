"""Distinguishes status changes that a controller's own `reconcile` wrote from status changes by other writers.

Field managers cannot make this distinction, because all programs that use this client have the same field manager by default.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from copy import deepcopy
from typing import Any

from sloth.kube.resource import format_object_key
from sloth.kube.watch import Event
from sloth.kube.wire import Object
from sloth.kube.write_listener import WRITE_LISTENER

_SET_BY_SERVER = ("resourceVersion", "managedFields", "generation")
_MAX_WRITES = 100  # remembered for one object until the watch brings them


class OwnStatusFilter:
    """Calls `wake` with the key of each changed object, unless the only change is a status that `reconcile` itself wrote."""

    def __init__(self, wake: Callable[[str], None]) -> None:
        self._wake = wake
        self._writes: dict[str, deque[tuple[str, Any]]] = {}  # by key: the answer's resourceVersion, and what was sent
        self._postponed: dict[str, list[tuple[Object | None, Event]]] = {}  # by the keys that are being reconciled

    def take(self, old: Object | None, event: Event) -> None:
        """Process one watch event.

        Events must not be merged, or the controller's own change would hide another writer's change.
        """
        new, key = event.object, format_object_key(event.object)
        if key in self._postponed:  # the watch can be quicker than the answer to the write
            self._postponed[key].append((old, event))
            return
        sent = self._pop_writes(key, new["metadata"]["resourceVersion"])
        if old is None or event.type == "DELETED":
            self._writes.pop(key, None)
        elif any(_changes_status(each, old) for each in sent) and _without_status(old) == _without_status(new):
            return
        self._wake(key)

    @contextmanager
    def record_writes(self, key: str, item: Object | None) -> Iterator[None]:
        """Remember what the block writes to this object."""
        is_open = True  # a task that the block starts keeps the listener

        def record(sent: Any, answer: Object) -> None:
            about = answer.get("metadata") or {}
            if is_open and item and about.get("uid") == item["metadata"]["uid"]:
                self._writes.setdefault(key, deque(maxlen=_MAX_WRITES)).append((about["resourceVersion"], deepcopy(sent)))

        self._postponed[key] = []
        token = WRITE_LISTENER.set(record)
        try:
            yield
        finally:
            is_open = False
            WRITE_LISTENER.reset(token)
            for old, event in self._postponed.pop(key):
                self.take(old, event)
            if item:  # writes that changed nothing, for which no event comes
                self._pop_writes(key, item["metadata"]["resourceVersion"])

    def _pop_writes(self, key: str, version: str) -> list[Any]:
        writes = self._writes.pop(key, ())
        if others := [each for each in writes if each[0] != version]:
            self._writes[key] = deque(others, _MAX_WRITES)
        return [sent for written, sent in writes if written == version]


def _without_status(item: Object) -> Object:
    return {**item, "status": None, "metadata": item["metadata"] | dict.fromkeys(_SET_BY_SERVER)}


def _changes_status(sent: Any, old: Object) -> bool:
    """Return whether a write requests a status that differs from `old`.

    For a write that changes nothing, the server responds with the previous writer's version.
    """
    if isinstance(sent, list):  # a JSON patch
        steps = [step for step in sent if step["op"] != "test" and step["path"].startswith("/status")]
        return any(_resolve_json_pointer(old, step["path"]) != step.get("value") for step in steps)
    return "status" in sent and not _is_superset(old.get("status"), sent["status"])


def _is_superset(whole: Any, part: Any) -> bool:
    if isinstance(whole, dict) and isinstance(part, dict):
        return all(_is_superset(whole.get(name), value) for name, value in part.items())
    if isinstance(whole, list) and isinstance(part, list):
        return all(any(_is_superset(each, wanted) for each in whole) for wanted in part)
    return bool(whole == part)


def _resolve_json_pointer(value: Any, pointer: str) -> Any:
    try:
        for name in pointer.split("/")[1:]:
            value = value[int(name) if isinstance(value, list) else name.replace("~1", "/").replace("~0", "~")]
    except (LookupError, TypeError, ValueError):
        return None
    return value
