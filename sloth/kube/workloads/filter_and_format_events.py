"""Filters, sorts and formats the events of one object or of a namespace."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime

from sloth.kube.resource import Resource
from sloth.kube.wire import Object
from sloth.kube.workloads.times import format_age, when
from sloth.kube.workloads.typed_view_base import text

_LONG_AGO = datetime.min.replace(tzinfo=UTC)
_CONTAINER_STEPS = ("Pulling", "Pulled", "Created", "Started")  # the kubelet takes them after volumes and sandbox
_ENDED_BY = {
    "AllocationFailed": ("IPAllocated",),
    "FailedAttachVolume": ("SuccessfulAttachVolume", *_CONTAINER_STEPS),
    "FailedCreatePodSandBox": _CONTAINER_STEPS,
    "FailedMount": _CONTAINER_STEPS,
    "ProvisioningFailed": ("ProvisioningSucceeded",),
    "SyncLoadBalancerFailed": ("EnsuredLoadBalancer",),
}


@dataclass(frozen=True, slots=True)
class EventSubject:
    """The object whose events are requested. If `uid` is set, only the events of the object with that uid match."""

    resource: Resource
    name: str
    uid: str = ""

    def fields(self) -> str:
        """Return the field selector for the object's events."""
        words = [f"involvedObject.kind={self.resource.kind}", f"involvedObject.name={self.name}"]
        return ",".join([*words, f"involvedObject.uid={self.uid}"] if self.uid else words)


def wanted(event: Object, types: Collection[str]) -> bool:
    """Return whether the event has one of the `types`, ignoring case. Empty `types` match every event."""
    return not types or str(event.get("type", "")).lower() in {each.lower() for each in types}


def sort_by_last_seen(found: Iterable[Object]) -> list[Object]:
    """Sort events by the time at which they were last seen, oldest first."""
    return sorted(found, key=lambda each: when(get_last_seen_time(each)) or _LONG_AGO)


def drop_resolved_failures(events: Sequence[Object]) -> list[Object]:
    """Drop the failures after which the same step has succeeded. `events` are of one object, newest first."""
    latest = {text(event, "reason"): when(get_last_seen_time(event)) or _LONG_AGO for event in reversed(events)}

    def is_overcome(event: Object) -> bool:
        failed = when(get_last_seen_time(event))
        successes = _ENDED_BY.get(text(event, "reason"), ())
        return failed is not None and any(latest.get(reason, _LONG_AGO) > failed for reason in successes)

    return [event for event in events if not is_overcome(event)]


def get_last_seen_time(event: Object) -> str:
    """Return the time of the event's last occurrence, from its series or from the fields that older components write."""
    series = event.get("series") or {}
    made = event["metadata"].get("creationTimestamp")
    return str(
        series.get("lastObservedTime")
        or event.get("lastTimestamp")
        or event.get("eventTime")
        or event.get("firstTimestamp")
        or made
    )


def format_event_row(event: Object, now: datetime, *, namespaces: bool = False) -> list[str]:
    """Format an event as the cells LAST SEEN, TYPE, REASON, OBJECT and MESSAGE. With `namespaces`, the namespace comes first."""
    about = event.get("involvedObject") or {}
    subject = f"{str(about.get('kind', '')).lower()}/{about.get('name', '')}"
    cells = [
        _format_last_seen(event, now),
        str(event.get("type", "")),
        str(event.get("reason", "")),
        subject,
        str(event.get("message", "")),
    ]
    return [str(event["metadata"].get("namespace", "")), *cells] if namespaces else cells


def _format_last_seen(event: Object, now: datetime) -> str:
    count = (event.get("series") or {}).get("count") or event.get("count") or 1
    last = format_age(get_last_seen_time(event), now)
    if count < 2:
        return last
    first = event.get("firstTimestamp") or event.get("eventTime") or event["metadata"].get("creationTimestamp")
    return f"{last} (x{count} over {format_age(first, now)})"


EVENT_COLUMNS = ["LAST SEEN", "TYPE", "REASON", "OBJECT", "MESSAGE"]
