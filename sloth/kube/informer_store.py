"""Holds an informer's objects by key, their indexes, and subscriber queues that never block the informer."""

from __future__ import annotations

import threading
import time
from collections import OrderedDict
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import TypeAlias

from sloth.errors import ConnectError, InternalError, SlothError
from sloth.kube.resource import Resource, format_object_key
from sloth.kube.watch import Event
from sloth.kube.wire import Object

Indexer: TypeAlias = Callable[[Object], Iterable[str]]
"""The values under which an object is found, such as the node of a pod."""


class Store:
    """Objects by `namespace/name`. Thread-safe; objects are shared, so readers do not change them."""

    def __init__(self, indexers: Mapping[str, Indexer] | None = None) -> None:
        self._indexers = dict(indexers or {})
        self._lock = threading.Lock()
        self._objects: dict[str, Object] = {}
        self._indexes: dict[str, dict[str, set[str]]] = {name: {} for name in self._indexers}

    def apply(self, event: Event) -> None:
        """Apply one watch event to the store and its indexes."""
        key = format_object_key(event.object)
        with self._lock:
            old = self._objects.pop(key, None)
            if old is not None:
                self._unindex(key, old)
            if event.type != "DELETED":
                self._objects[key] = event.object
                for name, indexer in self._indexers.items():
                    for value in indexer(event.object):
                        self._indexes[name].setdefault(value, set()).add(key)

    def _unindex(self, key: str, old: Object) -> None:
        for name, indexer in self._indexers.items():
            index = self._indexes[name]
            for value in indexer(old):
                keys = index.get(value, set())
                keys.discard(key)
                if not keys:
                    index.pop(value, None)

    def get(self, key: str) -> Object | None:
        """One object by `namespace/name`, or the name alone for kinds of the whole cluster."""
        with self._lock:
            return self._objects.get(key)

    def all(self) -> list[Object]:
        """Every object."""
        with self._lock:
            return list(self._objects.values())

    def by(self, index: str, value: str) -> list[Object]:
        """Return the objects that `index` lists under `value`. Raises KeyError if the index was not configured."""
        with self._lock:
            return [self._objects[key] for key in sorted(self._indexes[index].get(value, ()))]

    def __len__(self) -> int:
        with self._lock:
            return len(self._objects)


# Waking a thread costs more than an event: one who was woken is not woken again for so many seconds, and looks again by itself.
_MIN_WAKE_INTERVAL, _LINGER = 0.01, 0.02


class Subscription:
    """One subscriber's queue of changes, which holds only the latest pending change of each object.

    If more than `limit` objects have changed, the queue is emptied and `lagged` is incremented. The reader must then read the
    store again.
    """

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._ready = threading.Condition()
        self._waiting: OrderedDict[str, Event] = OrderedDict()  # a dict finds its first item ever later
        self._closed = False
        self._lagging = False
        self._last_wake = 0.0
        self.lagged = 0
        self.merged = 0

    def put(self, event: Event) -> None:
        """Queue a change without blocking."""
        key = format_object_key(event.object)
        with self._ready:
            before = self._waiting.pop(key, None)
            self.merged += before is not None
            after = _merge_events(before, event)
            if after is not None:
                self._waiting[key] = after
            if len(self._waiting) > self._limit:
                self._waiting.clear()
                self._lagging = True
                self.lagged += 1
            now = time.monotonic()
            if now - self._last_wake >= _MIN_WAKE_INTERVAL:
                self._last_wake = now
                self._ready.notify()

    def close(self) -> None:
        """Close the queue. The reader still receives the queued changes."""
        with self._ready:
            self._closed = True
            self._ready.notify_all()

    def take(self, timeout: float | None = None) -> Event | None:
        """Return the next change, or None if the queue is closed, overflowed (see `behind`) or timed out. For one thread."""
        end = None if timeout is None else time.monotonic() + timeout
        with self._ready:
            while not self._has_events():
                now = time.monotonic()
                left = None if end is None else end - now
                if left is not None and left <= 0:
                    break
                again = self._last_wake + _LINGER - now  # until then something may be put without a word
                self._ready.wait(left if again <= 0 else again if left is None else min(again, left))
            if self._lagging or not self._waiting:
                return None
            return self._waiting.popitem(last=False)[1]

    def _has_events(self) -> bool:
        return bool(self._waiting) or self._closed or self._lagging

    def over(self) -> bool:
        """Return whether `take` has nothing to wait for, because the queue is closed and empty, or has overflowed."""
        with self._ready:
            return self._lagging or (self._closed and not self._waiting)

    def behind(self) -> bool:
        """Return whether changes were dropped since the last call. If so, read the store again and then continue."""
        with self._ready:
            lagging, self._lagging = self._lagging, False
            return lagging

    def __iter__(self) -> Iterator[Event]:
        """Yield changes until the queue is closed or overflows. Call `behind` to detect an overflow."""
        while (event := self.take()) is not None:
            yield event


def _merge_events(before: Event | None, event: Event) -> Event | None:
    """Merge two events of one object. Return None if the object was created and deleted before the reader saw it."""
    if before is None:
        return event
    if before.type == "ADDED":
        return None if event.type == "DELETED" else Event("ADDED", event.object)
    if before.type == "DELETED" and event.type == "ADDED":
        return Event("MODIFIED", event.object)
    return event


def build_informer_error(kind: str | Resource, error: BaseException) -> SlothError:
    """Return the error that ended an informer. A failing indexer also ends it, so that the store never goes stale silently."""
    if isinstance(error, SlothError):
        return error
    return InternalError(
        "kube/informer-failed",
        f"the informer of {kind} ended",
        detail=f"{type(error).__name__}: {error}",
        hint="correct the indexer that the error names",
    )


def build_not_synced_error(kind: object, seconds: float) -> ConnectError:
    """Build the error for an informer whose first list did not arrive in time."""
    return ConnectError(
        "kube/not-synced", f"timed out after {seconds:g} s: the list of {kind} has not arrived", hint="sloth status"
    )
