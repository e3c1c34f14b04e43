"""Selects the events that can explain a state. Events are kept for an hour, so many describe a problem that has ended."""

from __future__ import annotations

from collections.abc import Sequence

from sloth.kube.object_readiness import index_conditions
from sloth.kube.wire import Object
from sloth.kube.workloads.filter_and_format_events import get_last_seen_time
from sloth.kube.workloads.times import when
from sloth.kube.workloads.typed_view_base import Map, number, part

STOPPED = (0, 137, 143)  # usual exit codes of a program that the kubelet stops
_NEVER = float("inf")
_DELAY = 120  # seconds that a busy kubelet may take to act on a failed probe
_LATE = 5  # seconds by which an event may follow the end that it reports
_BURST = 25  # events of one type about an object; then a source sends one in five minutes (client-go, tools/record)


def count_event(event: Object) -> int:
    return number(part(event, "series"), "count") or number(event, "count") or 1


def select_events_at_exit(events: Sequence[Object], pod: Map, ended: Map) -> list[Object]:
    """Select the events from the last moments of a container's run. `ended` is its state `terminated`."""
    grace = number(part(pod, "spec"), "terminationGracePeriodSeconds", 30)
    start = max(_read_time(ended.get("startedAt"), 0), _read_time(ended.get("finishedAt"), 0) - grace - _DELAY)
    end = _read_time(ended.get("finishedAt"), _NEVER) + _LATE
    selected = _select_between(events, start, end)
    if ended.get("exitCode") in STOPPED:
        return selected
    # It looks like the program's own end, so an event that came before and after the run is not enough.
    return [event for event in selected if _read_time(get_last_seen_time(event), 0) <= end]


def select_events_while_unready(events: Sequence[Object], pod: Map, running: Map) -> list[Object]:
    """Select the events of a container's current run since its pod was last ready. `running` is the container's state."""
    unready = _read_time(index_conditions(pod).get("Ready", {}).get("lastTransitionTime"), 0)
    return _select_between(events, max(_read_time(running.get("startedAt"), 0), unready - _DELAY), _NEVER)


def are_throttled(events: Sequence[Object]) -> bool:
    """Tell whether an object has had so many warnings that newer ones may not have been sent."""
    return sum(count_event(event) for event in events if event.get("type") == "Warning") >= _BURST


def _select_between(events: Sequence[Object], start: float, end: float) -> list[Object]:
    """Select the events that overlap a time range, because a repeated event records only its first and last time."""

    def overlaps(event: Object) -> bool:
        first = event.get("firstTimestamp") or event.get("eventTime") or get_last_seen_time(event)
        return _read_time(first, 0) <= end and _read_time(get_last_seen_time(event), _NEVER) >= start

    return list(filter(overlaps, events))


def _read_time(written: object, default: float) -> float:
    time = when(written)
    return time.timestamp() if time else default
