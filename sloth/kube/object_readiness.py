"""Determines from an object alone whether the object has reached the state that its spec describes.

The rules and their order are those of kubernetes-sigs/cli-utils, pkg/kstatus (README.md, status/core.go). kstatus counts a
started Job as current. Here a Job is in progress until it completes, because a caller that waits for a Job wants the Job to end.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Literal

HealthState = Literal["Current", "InProgress", "Failed", "Terminating"]


@dataclass(frozen=True, slots=True)
class Health:
    """An object's state (`word`) and the reason (`why`). `Current` means done; `Failed` means that waiting will not help."""

    word: HealthState
    why: str = ""


CURRENT = Health("Current")
Item = Mapping[str, Any]


def health(item: Item) -> Health:
    """Return an object's health: check deletion, generation and standard conditions, then the kind's rules, then `Ready`."""
    meta, status = item.get("metadata") or {}, item.get("status") or {}
    if meta.get("deletionTimestamp"):
        return Health("Terminating", "it is being deleted")
    observed = status.get("observedGeneration")
    if observed is not None and observed != meta.get("generation"):
        return _report_in_progress("its controller has not seen the last change")
    found = index_conditions(item)
    if _has_condition(found, "Reconciling"):
        return _report_in_progress(_describe_condition(found["Reconciling"]))
    if _has_condition(found, "Stalled"):
        return Health("Failed", _describe_condition(found["Stalled"]))
    group = str(item.get("apiVersion", "")).rpartition("/")[0]
    rule = _RULES.get((group, str(item.get("kind", ""))))
    if rule:
        return rule(item, status, found)
    return (
        CURRENT
        if "Ready" not in found or _has_condition(found, "Ready")
        else _report_in_progress(_describe_condition(found["Ready"]))
    )


def index_conditions(item: Item) -> dict[str, Item]:
    """An object's conditions by their type."""
    listed = (item.get("status") or {}).get("conditions") or ()
    return {str(each.get("type")): each for each in listed if isinstance(each, Mapping)}


def has_ready_condition(item: Item) -> bool:
    """Tell whether the condition Ready of a pod or node is true."""
    return _has_condition(index_conditions(item), "Ready")


def _has_condition(found: Mapping[str, Item], name: str, value: str = "True") -> bool:
    return name in found and found[name].get("status") == value


def _describe_condition(condition: Item) -> str:
    return str(condition.get("message") or condition.get("reason") or condition.get("type", ""))


def _report_in_progress(why: str) -> Health:
    return Health("InProgress", why)


def _check_counters(wanted: int, status: Item, **names: str) -> Health | None:
    """Return `InProgress` for the first status counter that is below `wanted`, or None if no counter is."""
    for name, word in names.items():
        have = status.get(name) or 0
        if have < wanted:
            return _report_in_progress(f"{have} of {wanted} {word}")
    return None


def _get_desired_replicas(item: Item) -> int:
    found = (item.get("spec") or {}).get("replicas")
    return 1 if found is None else int(found)


def _assess_deployment(item: Item, status: Item, found: Mapping[str, Item]) -> Health:
    if found.get("Progressing", {}).get("reason") == "ProgressDeadlineExceeded":
        return Health("Failed", _describe_condition(found["Progressing"]))
    wanted = _get_desired_replicas(item)
    missing = _check_counters(wanted, status, replicas="made", updatedReplicas="updated")
    if missing:
        return missing
    if (status.get("replicas") or 0) > wanted:
        return _report_in_progress(f"{status['replicas'] - wanted} too many, still going")
    missing = _check_counters(wanted, status, availableReplicas="available", readyReplicas="ready")
    if missing:
        return missing
    return CURRENT if _has_condition(found, "Available") else _report_in_progress("it is not available yet")


def _assess_stateful_set(item: Item, status: Item, found: Mapping[str, Item]) -> Health:
    strategy = (item.get("spec") or {}).get("updateStrategy") or {}
    if strategy.get("type") == "OnDelete":
        return CURRENT
    wanted = _get_desired_replicas(item)
    missing = _check_counters(wanted, status, replicas="made", readyReplicas="ready")
    if missing:
        return missing
    if (status.get("replicas") or 0) > wanted:
        return _report_in_progress(f"{status['replicas'] - wanted} too many, still going")
    partition = (strategy.get("rollingUpdate") or {}).get("partition") or 0
    missing = (
        _check_counters(wanted - partition, status, updatedReplicas="updated")
        if partition
        else _check_counters(wanted, status, currentReplicas="current")
    )
    if missing:
        return missing
    if not partition and status.get("currentRevision") != status.get("updateRevision"):
        return _report_in_progress("the update is not finished")
    return CURRENT


def _assess_daemon_set(item: Item, status: Item, found: Mapping[str, Item]) -> Health:
    if "observedGeneration" not in status or "desiredNumberScheduled" not in status:
        return _report_in_progress("its controller has not seen it")
    names = {
        "currentNumberScheduled": "scheduled",
        "updatedNumberScheduled": "updated",
        "numberAvailable": "available",
        "numberReady": "ready",
    }
    return _check_counters(int(status["desiredNumberScheduled"]), status, **names) or CURRENT


def _assess_replica_set(item: Item, status: Item, found: Mapping[str, Item]) -> Health:
    if _has_condition(found, "ReplicaFailure"):
        return _report_in_progress(_describe_condition(found["ReplicaFailure"]))
    wanted = _get_desired_replicas(item)
    missing = _check_counters(
        wanted, status, fullyLabeledReplicas="labelled", availableReplicas="available", readyReplicas="ready"
    )
    if missing:
        return missing
    return _report_in_progress("some too many, still going") if (status.get("replicas") or 0) > wanted else CURRENT


def _assess_pod(item: Item, status: Item, found: Mapping[str, Item]) -> Health:
    phase = status.get("phase")
    if phase == "Succeeded":
        return CURRENT
    if phase == "Failed":
        return Health("Failed", str(status.get("message") or status.get("reason") or "its containers ended with a failure"))
    if phase == "Running" and _has_condition(found, "Ready"):
        return CURRENT
    waiting = [
        (each.get("state") or {}).get("waiting") or {}
        for each in (*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ()))
    ]
    if any(each.get("reason") == "CrashLoopBackOff" for each in waiting):
        return Health("Failed", "a container ends again and again (CrashLoopBackOff)")
    reason = next((": ".join(str(each[key]) for key in ("reason", "message") if each.get(key)) for each in waiting if each), "")
    unscheduled = _describe_condition(found["PodScheduled"]) if _has_condition(found, "PodScheduled", "False") else ""
    return _report_in_progress(unscheduled or reason or f"its phase is {phase or 'unknown'}")


def _assess_pvc(item: Item, status: Item, found: Mapping[str, Item]) -> Health:
    return CURRENT if status.get("phase") == "Bound" else _report_in_progress("it is not bound to a volume")


def _assess_job(item: Item, status: Item, found: Mapping[str, Item]) -> Health:
    if _has_condition(found, "Failed"):
        return Health("Failed", _describe_condition(found["Failed"]))
    return (
        CURRENT
        if _has_condition(found, "Complete")
        else _report_in_progress(f"{status.get('succeeded') or 0} pods done, {status.get('active') or 0} at work")
    )


def _assess_service(item: Item, status: Item, found: Mapping[str, Item]) -> Health:
    if (item.get("spec") or {}).get("type") != "LoadBalancer":
        return CURRENT
    return (
        CURRENT if (status.get("loadBalancer") or {}).get("ingress") else _report_in_progress("its load balancer has no address")
    )


def _assess_disruption_budget(item: Item, status: Item, found: Mapping[str, Item]) -> Health:
    return CURRENT if "observedGeneration" in status else _report_in_progress("its controller has not seen it")


def _assess_crd(item: Item, status: Item, found: Mapping[str, Item]) -> Health:
    if _has_condition(found, "NamesAccepted", "False"):
        return Health("Failed", _describe_condition(found["NamesAccepted"]))
    return CURRENT if _has_condition(found, "Established") else _report_in_progress("the API server does not serve it yet")


_RULES: dict[tuple[str, str], Callable[[Item, Item, Mapping[str, Item]], Health]] = {
    ("apps", "Deployment"): _assess_deployment,
    ("apps", "StatefulSet"): _assess_stateful_set,
    ("apps", "DaemonSet"): _assess_daemon_set,
    ("apps", "ReplicaSet"): _assess_replica_set,
    ("", "Pod"): _assess_pod,
    ("", "PersistentVolumeClaim"): _assess_pvc,
    ("batch", "Job"): _assess_job,
    ("", "Service"): _assess_service,
    ("policy", "PodDisruptionBudget"): _assess_disruption_budget,
    ("apiextensions.k8s.io", "CustomResourceDefinition"): _assess_crd,
}
