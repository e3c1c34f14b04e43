# Written by `make sync` from sloth/kube/_async/events.py: change that file.
"""The events of a namespace, or of one object."""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING

from sloth.errors import UsageError
from sloth.kube.resource import EVERYWHERE, Resource
from sloth.kube.wire import Object
from sloth.kube.workloads.filter_and_format_events import EventSubject, sort_by_last_seen, wanted

if TYPE_CHECKING:
    from sloth.kube._sync.core import Core


def events(
    client: Core, namespace: str | None = None, *, about: EventSubject | None = None, types: Collection[str] = ()
) -> list[Object]:
    """List events, oldest first, optionally only those of the given `types` (`Normal`, `Warning`). Raises ApiError.

    Events about an object without a namespace may be in any namespace.
    """
    place = EVERYWHERE if about and not about.resource.namespaced else namespace
    found = client.list("events", place, fields=about.fields() if about else "")
    return sort_by_last_seen(each for each in found if wanted(each, types))


def events_of(
    client: Core, namespace: str | None, kind: str | Resource, name: str, *, uid: str = "", types: Collection[str] = ()
) -> list[Object]:
    """List the events of a namespace, or of one object given by kind and name. Raises UsageError, ApiError."""
    if bool(kind) != bool(name):
        raise UsageError(
            "kube/which-events", "the events of one object need its kind and its name", hint='events(kind="pod", name="web-0")'
        )
    about = EventSubject(client.resource(kind), name, uid) if kind else None
    return events(client, namespace, about=about, types=types)
