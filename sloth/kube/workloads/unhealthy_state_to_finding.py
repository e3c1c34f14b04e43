"""Turns an object's unhealthy state into a finding, once the state has lasted longer than is normal."""

from __future__ import annotations

from datetime import datetime

from sloth.kube.workloads.health_result_type import FOREVER, State, Tone
from sloth.kube.workloads.object_health import is_sick, read_state
from sloth.kube.workloads.status_conventions import list_maps
from sloth.kube.workloads.times import when
from sloth.kube.workloads.typed_view_base import Map, part, parts, text
from sloth.model.finding import Finding, create_evidence
from sloth.model.redaction import redact
from sloth.model.severity import Severity

SEVERITIES: dict[Tone, Severity] = {
    "good": Severity.HEALTHY,
    "neutral": Severity.HEALTHY,
    "warning": Severity.WARNING,
    "bad": Severity.CRITICAL,
}


def find_problem(item: Map, now: datetime) -> Finding | None:
    """Return the finding for an unhealthy object. Return None if the object is healthy, has no state, or is in progress."""
    state = read_state(item, now)
    return state_to_finding(item, state) if is_problem(item, state, now) else None


def is_problem(item: Map, state: State, now: datetime) -> bool:
    """Return whether the state is unhealthy and has lasted longer than is normal."""
    if not is_sick(state.tone) or state.patience == FOREVER:
        return False
    return not state.patience or measure_time_in_state(item, state, now) > state.patience


def measure_time_in_state(item: Map, state: State, now: datetime) -> float:
    """Return for how many seconds the object has been in this state, at least."""
    since = when(state.since)
    if since is None:
        meta = part(item, "metadata")
        times = [meta.get("creationTimestamp")]
        times += [entry.get("time") for entry in parts(meta, "managedFields")]
        times += [condition.get("lastTransitionTime") for condition in list_maps(part(item, "status"), "conditions")]
        since = max(filter(None, map(when, times)), default=now)
    return (now - since).total_seconds()


def state_to_finding(item: Map, state: State) -> Finding:
    """Return the state as a finding, with redacted texts."""
    meta = part(item, "metadata")
    return Finding(
        code=state.code or "ok",
        severity=SEVERITIES[state.tone],
        subject=f"{text(meta, 'namespace')}/{text(meta, 'name')}".lstrip("/"),
        summary=redact(state.summary or state.words),
        evidence=create_evidence("status", *state.messages),
    )
