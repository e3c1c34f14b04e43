"""Determines the progress of a rollout from the workload object alone.

What counts as done: kubernetes.io, "Deployments" (complete, failed), "StatefulSets" (update strategies, partitions),
"Perform a Rolling Update on a DaemonSet".
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from sloth.errors import KubernetesError, UsageError
from sloth.kube.object_readiness import index_conditions

Item = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class Progress:
    """The progress of a rollout. `text` says what the rollout waits for; `failed` means that it will not finish by itself."""

    done: bool
    text: str
    failed: bool = False


def progress(item: Item) -> Progress:
    """Return the rollout progress of a Deployment, StatefulSet or DaemonSet.

    Raises UsageError if the update strategy only updates pods when they are deleted.
    """
    spec, status = item.get("spec") or {}, item.get("status") or {}
    strategy = (spec.get("updateStrategy") or {}).get("type", "RollingUpdate")
    if item.get("kind") != "Deployment" and strategy != "RollingUpdate":
        raise UsageError(
            "kube/on-delete",
            f"{item['metadata']['name']} has the strategy {strategy}: its pods are updated when you delete them",
            hint="delete its pods, one after the other",
        )
    if (status.get("observedGeneration") or 0) < (item["metadata"].get("generation") or 0):
        return Progress(False, "its controller has not seen the last change")
    return _RULES[str(item["kind"])](spec, status, item)


def _read_deployment_progress(spec: Item, status: Item, item: Item) -> Progress:
    found = index_conditions(item).get("Progressing") or {}
    if found.get("reason") == "ProgressDeadlineExceeded":
        return Progress(False, f"past its deadline: {found.get('message', '')}", failed=True)
    wanted, have = _read_int(spec, "replicas", 1), _read_int(status, "replicas")
    updated, available = _read_int(status, "updatedReplicas"), _read_int(status, "availableReplicas")
    if updated < wanted:
        return Progress(False, f"{updated} of {wanted} new replicas have been made")
    if have > updated:
        return Progress(False, f"{have - updated} old replicas are still going")
    if available < updated:
        return Progress(False, f"{available} of {updated} new replicas are available")
    return Progress(True, "rolled out")


def _read_stateful_set_progress(spec: Item, status: Item, item: Item) -> Progress:
    wanted, ready = _read_int(spec, "replicas", 1), _read_int(status, "readyReplicas")
    if ready < wanted:
        return Progress(False, f"{ready} of {wanted} replicas are ready")
    partition = _read_int((spec.get("updateStrategy") or {}).get("rollingUpdate") or {}, "partition")
    updated = _read_int(status, "updatedReplicas")
    if partition:
        if updated < wanted - partition:
            return Progress(False, f"{updated} of {wanted - partition} replicas above the partition are new")
        return Progress(True, f"rolled out as far as its partition lets it: {updated} new replicas")
    if status.get("updateRevision") != status.get("currentRevision"):
        return Progress(False, f"{updated} of {wanted} replicas are new")
    return Progress(True, "rolled out")


def _read_daemon_set_progress(spec: Item, status: Item, item: Item) -> Progress:
    wanted = _read_int(status, "desiredNumberScheduled")
    updated, available = _read_int(status, "updatedNumberScheduled"), _read_int(status, "numberAvailable")
    if updated < wanted:
        return Progress(False, f"{updated} of {wanted} nodes have a new pod")
    if available < wanted:
        return Progress(False, f"{available} of {wanted} new pods are available")
    return Progress(True, "rolled out")


_RULES: dict[str, Callable[[Item, Item, Item], Progress]] = {
    "Deployment": _read_deployment_progress,
    "StatefulSet": _read_stateful_set_progress,
    "DaemonSet": _read_daemon_set_progress,
}


def _read_int(where: Item, name: str, default: int = 0) -> int:
    found = where.get(name)
    return default if found is None else int(found)


def format_status_line(item: Item, state: Progress) -> str:
    """Return the line of `kubectl rollout status`, which scripts look for. The reason for waiting is in sloth's wording."""
    name, status = item["metadata"]["name"], item.get("status") or {}
    kind = {"Deployment": "deployment", "DaemonSet": "daemon set", "StatefulSet": "statefulset"}[item["kind"]]
    if not state.done:
        return f'Waiting for {kind} "{name}" rollout to finish: {state.text}...'
    if kind != "statefulset":
        return f'{kind} "{name}" successfully rolled out'
    if (item["spec"].get("updateStrategy") or {}).get("rollingUpdate") is not None:
        return f"partitioned roll out complete: {_read_int(status, 'updatedReplicas')} new pods have been updated..."
    pods = _read_int(status, "currentReplicas")
    return f"statefulset rolling update complete {pods} pods at revision {status.get('currentRevision', '')}..."


def unfinished_rollout_error(item: Item, state: Progress, seconds: float, pods: Sequence[str]) -> KubernetesError:
    """Return the error for a rollout that failed, or is unfinished after `seconds`. `pods` describes the unready pods."""
    meta = item["metadata"]
    word = f"{item['kind'].lower()}/{meta['name']}"
    return KubernetesError(
        "kube/rollout-failed" if state.failed else "kube/rollout-slow",
        f"{word} is {state.text}" if state.failed else f"{word} is not rolled out after {seconds:g} s: {state.text}",
        detail="\n".join(pods),
        hint=f"sloth kube describe {word} --namespace {meta['namespace']}",
    )
