# Written by `make sync` from sloth/kube/_async/wait.py: change that file.
"""Waits until objects are ready, meet a condition, or are deleted. `seconds` always counts the pauses between polls."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, TypeAlias

from sloth.kube.object_readiness import Health, health
from sloth.kube.resource import Resource
from sloth.kube.selectors_patches_and_pages import format_label_selector
from sloth.kube.threads import sleep
from sloth.kube.wire import Object
from sloth.kube.workloads.deleting import Target, build_not_deleted_error
from sloth.kube.workloads.wait_conditions import Until, condition_not_met_error, holds, is_failed_job, not_ready_error

if TYPE_CHECKING:
    from sloth.kube._sync.core import Core

EVERY = 1.0  # seconds between two looks
Place: TypeAlias = tuple[Resource, str, str]  # namespace, name
_MAX_DETAIL_LINES = 20  # lines of a failure after which pods are not read any more
_SHOWN = 10  # pods
_KINDS = {"Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "Job"}


def _polls(seconds: float, every: float) -> range:
    return range(max(1, round(seconds / every) + 1))


def wait(
    client: Core,
    kind: str | Resource,
    names: Sequence[str],
    namespace: str | None = None,
    *,
    until: Until = "",
    seconds: float = 300.0,
    every: float = EVERY,
) -> list[Object]:
    """Wait until all named objects meet `until`, and return their current state. Deleted objects are left out.

    Raises KubernetesError with the state of each that is not, ApiError.
    """
    resource = client.resource(kind)
    place = client.place(resource, namespace)
    return wait_many(client, [(resource, place, name) for name in names], until, seconds, every)


def wait_many(client: Core, targets: Sequence[Place], until: Until, seconds: float, every: float) -> list[Object]:
    """Wait like `wait`, for objects of any kinds and namespaces."""
    if until == "delete":
        existing = client.look_up(targets)
        gone = [Target(*each, item["metadata"]["uid"]) for each, item in zip(targets, existing, strict=True) if item]
        wait_gone(client, gone, seconds, every)
        return []
    if until == "":
        return wait_current(client, targets, seconds)
    return until_so(client, targets, until, seconds, every)


def until_so(client: Core, targets: Sequence[Place], until: Until, seconds: float, every: float) -> list[Object]:
    """Wait for a condition other than `delete`. Raises KubernetesError, ApiError."""
    met = holds(until)
    for poll in (polls := _polls(seconds, every)):
        items = client.look_up(targets)
        left = [(target, item) for target, item in zip(targets, items, strict=True) if item is None or not met(item)]
        if not left:
            break
        if poll == polls[-1] or (not callable(until) and any(is_failed_job(item) for _, item in left)):
            raise condition_not_met_error(left, until, seconds)
        sleep(every)
    return [item for item in items if item]


def wait_current(client: Core, targets: Sequence[Place], seconds: float) -> list[Object]:
    """Wait until all targets are ready by the rules of kstatus, and return them. A failed object ends the wait at once.

    Raises KubernetesError with the state and the pods of each unready target. Also raises ApiError.
    """
    left, seen = list(targets), dict[tuple[str, str, str], Object]()
    for poll in (polls := _polls(seconds, EVERY)):
        items = client.look_up(left)
        seen |= {(kind.full_name, place, name): item for (kind, place, name), item in zip(left, items, strict=True) if item}
        states = [
            (each, health(item) if item else Health("InProgress", "not found"), item)
            for each, item in zip(left, items, strict=True)
        ]
        states = [each for each in states if each[1].word != "Current"]
        if not states:
            break
        failed = any(state.word == "Failed" for _, state, _ in states)
        if failed or poll == polls[-1]:
            raise not_ready_error(_lines(client, states), states[0][0], len(states), 0 if failed else seconds)
        left = [each for each, _, _ in states]
        sleep(EVERY)
    return [seen[kind.full_name, place, name] for kind, place, name in targets]


def _lines(client: Core, states: Sequence[tuple[Place, Health, Object | None]]) -> list[str]:
    lines: list[str] = []
    for (resource, namespace, name), state, item in states:
        lines.append(f"{resource.kind} {'/'.join(part for part in (namespace, name) if part)}: {state.word}: {state.why}")
        if item and len(lines) < _MAX_DETAIL_LINES:
            lines += [f"  {line}" for line in unready(client, item)]
    return lines


def unready(client: Core, item: Object) -> list[str]:
    """Return one line for each pod of a workload that is not ready, or no lines for other kinds. Raises ApiError."""
    selector = (item.get("spec") or {}).get("selector")
    if item.get("kind") not in _KINDS or not selector:
        return []
    pods = client.list("pods", item["metadata"]["namespace"], labels=format_label_selector(selector))
    states = [(pod["metadata"]["name"], health(pod)) for pod in pods]
    lines = [f"pod {name}: {found.why}" for name, found in states if found.word != "Current"]
    return [*lines[:_SHOWN], *([f"and {len(lines) - _SHOWN} more"] if len(lines) > _SHOWN else [])]


def wait_gone(client: Core, targets: Sequence[Target], seconds: float, every: float = EVERY) -> None:
    """Wait until the targets are deleted. A new object with the same name is ignored.

    Raises KubernetesError, which says what blocks the deletion of each remaining target. Also raises ApiError.
    """
    left = list(targets)
    for poll in (polls := _polls(seconds, every)):
        items = client.look_up((each.resource, each.namespace, each.name) for each in left)
        existing = [(each, item) for each, item in zip(left, items, strict=True) if item is not None and each.is_it(item)]
        if not existing:
            return
        if poll == polls[-1]:
            raise build_not_deleted_error(existing, seconds)
        left = [each for each, _ in existing]
        sleep(every)
