"""Implements a watch as a state machine without I/O: it chooses the next request, parses the stream, and recovers from gaps.

List, then watch from the list's version with bookmarks; a closed or broken stream is resumed from the last version seen; a
version that the server has forgotten (410, on a watch within an answer of 200) makes a new list, whose difference from what was
known becomes events, deletions among them. Source: kubernetes.io, "Kubernetes API Concepts" (efficient detection of changes,
resource versions).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Any, Literal

import msgspec

from sloth.errors import ConnectError, SlothError
from sloth.kube.faults import ApiError, build_error_from_status
from sloth.kube.resource import Resource, format_object_key
from sloth.kube.retry import DEFAULT, Policy
from sloth.kube.selectors_patches_and_pages import EVERY, Select
from sloth.kube.wire import JSON, Object, Pause, Request
from sloth.model.mask_guessable_secrets import note_object_names

SERVER_SECONDS = (240, 300)  # the server ends a watch after a time in this range, so that watches do not end all at once


class Event(msgspec.Struct, frozen=True):
    """One change. `object` is the whole object; of a deletion, its last known state."""

    type: Literal["ADDED", "MODIFIED", "DELETED"]
    object: Object


class _Frame(msgspec.Struct):
    type: str
    object: dict[str, Any]


class Relist(msgspec.Struct, frozen=True):
    """Tells the caller to list all objects and to pass the list to the watch."""


class Follow(msgspec.Struct, frozen=True):
    """Tells the caller to open `request`, pass the bytes to `Watch.feed`, and report the end of the stream, however it ends."""

    request: Request


class Watch:
    """The state of one watch. `plan` returns the next step, and the other methods receive that step's results."""

    def __init__(self, resource: Resource, namespace: str, select: Select = EVERY, policy: Policy = DEFAULT) -> None:
        self.resource, self.namespace, self.select, self._policy = resource, namespace, select, policy
        self._decoder = msgspec.json.Decoder(_Frame)
        self._pieces: list[bytes] = []
        self._wrong: SlothError | None = None
        self._failures = self._gone = 0
        self._waited, self._quiet = True, True
        self.version = ""
        self.known: dict[str, Object] = {}
        self.synced = False

    def plan(self) -> Relist | Follow | Pause:
        """Return the next step. After a failure, the next step is a pause."""
        if not self._waited:
            self._waited = True
            return Pause(self._policy.backoff(self._failures))
        if not self.version:
            return Relist()
        import random

        self._quiet = True
        query = [
            *self.select.query(),
            ("watch", "true"),
            ("allowWatchBookmarks", "true"),
            ("resourceVersion", self.version),
            ("timeoutSeconds", str(random.randint(*SERVER_SECONDS))),  # noqa: S311  no secret
        ]
        path = self.resource.path(self.namespace)
        return Follow(Request("GET", path, tuple(query), {"Accept": JSON}, what=self.resource.words("watch", self.namespace)))

    def listed(self, items: Iterable[Object], version: str) -> list[Event]:
        """Replace the known objects with a full list as of `version`, and return the differences as events."""
        before, self.known = self.known, {format_object_key(item): item for item in items}
        self.version, self.synced, self._pieces = version, True, []
        events = []
        for key, item in self.known.items():
            old = before.pop(key, None)
            if old is not None and _get_uid(old) != _get_uid(item):
                events.append(Event("DELETED", old))  # another one of the same name: the old one went in the gap
                old = None
            if old is None:
                events.append(Event("ADDED", item))
            elif _get_resource_version(old) != _get_resource_version(item):
                events.append(Event("MODIFIED", item))
        return [*(Event("DELETED", item) for item in before.values()), *events]

    def feed(self, data: bytes) -> list[Event]:
        """Parse any chunk of the stream into events. Raises ApiError (the server ends the watch), ConnectError (bad frame).

        The events before a bad frame are returned first, and the next `check` raises the error.
        """
        self.check()
        return self._events(self._lines(data))

    def _lines(self, data: bytes) -> Iterator[_Frame]:
        self._pieces.append(data)
        if b"\n" not in data:
            return  # put together once, however many pieces a large object comes in
        lines = b"".join(self._pieces).split(b"\n")
        last = lines.pop()
        self._pieces = [last] if last else []
        for line in lines:
            if line.strip():
                yield self._decode_frame(line)

    def _events(self, frames: Iterator[_Frame]) -> list[Event]:
        events: list[Event] = []
        while True:
            try:
                frame = next(frames, None)
                if frame is None:
                    return events
                event = self._take(frame)
            except SlothError as error:
                if not events:
                    raise
                self._wrong = error
                return events
            if event:
                events.append(event)

    def check(self) -> None:
        """Raise the error that followed the events of the last `feed`, if any. Call this after those events were passed on."""
        wrong, self._wrong = self._wrong, None
        if wrong:
            raise wrong

    def _decode_frame(self, line: bytes) -> _Frame:
        note_object_names(line)
        try:
            return self._decoder.decode(line)
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as wrong:
            raise _build_bad_event_error(str(wrong)) from wrong

    def _take(self, frame: _Frame) -> Event | None:
        try:
            if frame.type == "ERROR":
                error = build_error_from_status(frame.object, 500, self.resource.words("watch", self.namespace))
        except (ValueError, TypeError, AttributeError) as wrong:
            raise _build_bad_event_error(str(wrong)) from wrong
        if frame.type == "ERROR":
            raise error
        if not isinstance(frame.object.get("metadata"), dict):
            raise _build_bad_event_error(f"the object of {frame.type[:20]!r} has no metadata")
        version = _get_resource_version(frame.object)
        if version:
            self.version = version
        self._failures = self._gone = 0
        self._quiet = False
        if frame.type == "BOOKMARK":
            return None
        return self._change(frame)

    def _change(self, frame: _Frame) -> Event | None:
        key = format_object_key(frame.object)
        if frame.type == "DELETED":
            self.known.pop(key, None)
            return Event("DELETED", frame.object)
        if frame.type not in ("ADDED", "MODIFIED"):
            return None  # a type of a later version: its resource version is all that is understood
        known = key in self.known
        self.known[key] = frame.object
        # A watch that began at a version has no list to compare with.
        return Event("MODIFIED" if known or (frame.type == "MODIFIED" and not self.synced) else "ADDED", frame.object)

    def ended(self) -> None:
        """Handle the end of the stream. An unfinished line is dropped: the server sends that event again after `version`."""
        if self._pieces or self._quiet:
            self._again()  # cut off, or closed before it said anything: not at once again
        self._pieces = []

    def failed(self, error: SlothError) -> None:
        """Handle a failed list or stream. Raises `error` if retrying cannot help (forbidden, unknown kind)."""
        self._pieces = []
        if isinstance(error, ApiError):
            if error.status == 410 and (self.synced or not self.version):
                self.version = ""  # what is known stays: the new list is compared with it
                self._gone += 1
                if self._gone == 1:
                    return  # at once the first time
            elif 400 <= error.status < 500 and error.status not in (408, 429):
                raise error
        elif not isinstance(error, ConnectError):
            raise error
        self._again()

    def _again(self) -> None:
        self._failures += 1
        self._waited = False


class Deadline:
    """Ends a watch from outside, also while it waits for bytes. `ended` is an Event of threading or of asyncio."""

    def __init__(self, ended: Any) -> None:
        self.ended = ended
        self._shut: Callable[[], None] = lambda: None

    def opened(self, shut: Callable[[], None]) -> None:
        """Register `shut`, the function that ends the newly opened stream."""
        self._shut = shut
        if self.ended.is_set():
            shut()

    def end(self) -> None:
        self.ended.set()
        self._shut()


def _build_bad_event_error(why: str) -> ConnectError:
    return ConnectError("kube/watch-broken", "the watch sent something that is not an event", detail=why, hint="sloth status")


def _get_uid(item: Object) -> str:
    return str((item.get("metadata") or {}).get("uid", ""))


def _get_resource_version(item: Object) -> str:
    return str((item.get("metadata") or {}).get("resourceVersion", ""))
