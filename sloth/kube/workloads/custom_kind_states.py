"""Determines the state of objects of popular custom kinds whose status departs from the Kubernetes conventions."""

from __future__ import annotations

from collections.abc import Callable

from sloth.kube.object_readiness import index_conditions
from sloth.kube.workloads.health_result_type import WORKING, State
from sloth.kube.workloads.status_conventions import (
    build_state_from_condition,
    is_paused,
    judge_by_conventions,
    judge_phase,
    list_maps,
    pick_worst_state,
)
from sloth.kube.workloads.typed_view_base import Map, part, text


def _judge_argo_application(item: Map) -> State:
    """Judge an Argo CD Application. Its conditions have no status and are listed while true. Being out of sync is no fault."""
    status = part(item, "status")
    states = [judge_by_conventions(item)]
    for condition in list_maps(status, "conditions"):
        if text(condition, "type").endswith("Error"):
            states.append(build_state_from_condition({**condition, "status": "True"}))
    operation = part(status, "operationState")
    if operation.get("phase") in ("Failed", "Error") and part(status, "sync").get("status") != "Synced":
        states.append(State("bad", "SyncFailed", "phase", "its last sync failed", (text(operation, "message"),)))
    health = text(part(status, "health"), "status")
    if health in ("Missing", "Unknown"):
        states.append(State("warning", health, "phase", f"its health is {health}"))
    return pick_worst_state(states)


def _judge_longhorn_volume(item: Map) -> State:
    """Judge a Longhorn volume. A degraded volume works with fewer replicas; a detached volume's robustness is `unknown`."""
    status = part(item, "status")
    robustness = text(status, "robustness")
    if robustness not in ("faulted", "degraded", "healthy"):
        return judge_by_conventions(item)
    state = judge_phase("robustness", robustness, status)
    return state._replace(tone="warning") if robustness == "degraded" else state


def _judge_postgres(item: Map) -> State:
    """Judge a CloudNativePG cluster, which stays Ready while its backups fail, and is not Ready while it hibernates."""
    found = index_conditions(item)
    if found.get("cnpg.io/hibernation", {}).get("status") == "True":
        return State("neutral", "Hibernated")
    return _judge_with_warnings(item, ContinuousArchiving="False", LastBackupSucceeded="False")


def _judge_with_warnings(item: Map, **unwanted: str) -> State:
    """Judge by the conventions, and warn of conditions with these values."""
    states = [judge_by_conventions(item)]
    for name, condition in index_conditions(item).items():
        if unwanted.get(name, "") == condition.get("status") and not is_paused(item):
            patience = WORKING if condition.get("reason") == "BackupStarted" else 0
            states.append(build_state_from_condition(condition, patience)._replace(tone="warning"))
    return pick_worst_state(states)


def _judge_snapshot(item: Map) -> State:
    status = part(item, "status")
    if status.get("readyToUse"):
        return State("good", "Ready", "ok")
    if status.get("error"):
        return State("bad", "Failed", "phase", "the snapshot failed", (text(part(status, "error"), "message"),))
    return State("warning", "Pending", "phase", "the snapshot is not ready", patience=WORKING)


def _judge_virtual_machine(item: Map) -> State:
    """Judge a KubeVirt virtual machine, which is reported as not Ready when it was switched off."""
    if part(item, "status").get("printableStatus") == "Stopped":
        return State("neutral", "Stopped")
    return judge_by_conventions(item)


def _judge_ceph(item: Map) -> State:
    """Judge a CephCluster by Ceph's health too, because Rook's phase describes only Rook's own work."""
    ceph = part(part(item, "status"), "ceph")
    return pick_worst_state([judge_by_conventions(item), judge_phase("health", text(ceph, "health"), ceph)])


def _judge_argo_rollout(item: Map) -> State:
    """Judge an Argo Rollout by its phase, which sums up its conditions. `Healthy` is false during every update."""
    status = part(item, "status")
    if status.get("phase"):
        return judge_phase("phase", text(status, "phase"), status)
    return judge_by_conventions(item)


RULES: dict[tuple[str, str], Callable[[Map], State]] = {
    ("argoproj.io", "Application"): _judge_argo_application,
    ("argoproj.io", "Rollout"): _judge_argo_rollout,
    ("ceph.rook.io", "CephCluster"): _judge_ceph,
    ("cert-manager.io", "Certificate"): lambda item: _judge_with_warnings(item, Issuing="False"),  # a renewal failed
    ("keda.sh", "ScaledObject"): lambda item: _judge_with_warnings(item, Fallback="True"),
    ("kubevirt.io", "VirtualMachine"): _judge_virtual_machine,
    ("longhorn.io", "Volume"): _judge_longhorn_volume,
    ("postgresql.cnpg.io", "Cluster"): _judge_postgres,
    ("snapshot.storage.k8s.io", "VolumeSnapshot"): _judge_snapshot,
}
