"""Simulates Deployments and ReplicaSets.

Follows kubernetes/kubernetes, pkg/controller/deployment (sync.go, rolling.go) and replicaset.
"""

from __future__ import annotations

import math
from collections.abc import Callable

from sloth.demo.kubernetes_object_store import Cluster, Object, digest, get_condition, parse_timestamp
from sloth.demo.pod_helpers_and_scheduler import add_template_labels, create_pod, delete_pod, is_ready, is_terminating
from sloth.kube.workloads.revisions import CAUSE, HASH, REVISION_ANNOTATION


def sync_replica_set(cluster: Cluster, replica_set: Object) -> None:
    """Create or delete pods to match the ReplicaSet's replica count. Pods that are not ready are deleted first."""
    pods = [each for each in cluster.find_children(replica_set, "Pod") if not is_terminating(each)]
    wanted = replica_set["spec"]["replicas"]
    for _ in range(len(pods), wanted):
        if not create_pod(cluster, replica_set, replica_set["spec"]["template"]):
            break
    for pod in sorted(pods, key=is_ready, reverse=True)[wanted:]:
        delete_pod(cluster, replica_set, pod)
    ready = sum(map(is_ready, pods))
    counts = {"replicas": len(pods), "fullyLabeledReplicas": len(pods), "readyReplicas": ready, "availableReplicas": ready}
    cluster.change(replica_set, status={**counts, "observedGeneration": replica_set["metadata"]["generation"]})


def sync_deployment(cluster: Cluster, deployment: Object) -> None:
    """Advance a Deployment's rollout by one step."""
    spec, owned = deployment["spec"], sorted(cluster.find_children(deployment, "ReplicaSet"), key=_get_revision)
    name = f"{deployment['metadata']['name']}-{digest(spec['template'])}"
    new = next((each for each in owned if each["metadata"]["name"] == name), None)
    old = [each for each in owned if each is not new]
    if spec.get("paused"):
        if len(active := [each for each in owned if each["spec"]["replicas"]] or owned[-1:]) == 1:
            _scale_replica_set(cluster, deployment, active[0], spec["replicas"])
    else:
        new = _promote_replica_set(cluster, deployment, new, old)
        _advance_rollout(cluster, deployment, new, old)
        for each in old[: max(0, len(old) - spec["revisionHistoryLimit"])]:
            if not each["spec"]["replicas"]:
                cluster.remove(each)
    _update_status(cluster, deployment, name, new or {}, old)


def _get_revision(replica_set: Object) -> int:
    return int(replica_set["metadata"]["annotations"][REVISION_ANNOTATION])


def _get_status_count(replica_set: Object, field: str) -> int:
    return int(replica_set.get("status", {}).get(field, 0))


def _promote_replica_set(cluster: Cluster, deployment: Object, new: Object | None, old: list[Object]) -> Object:
    """Give the highest revision to the ReplicaSet of the current template. A rollback reuses an old ReplicaSet."""
    meta, spec = deployment["metadata"], deployment["spec"]
    number = max(_get_revision(old[-1]) + 1 if old else 1, _get_revision(new) if new else 0)
    notes = {REVISION_ANNOTATION: str(number)} | {
        key: value for key, value in meta.get("annotations", {}).items() if key == CAUSE
    }
    cluster.change(deployment, metadata={"annotations": {REVISION_ANNOTATION: str(number)}})
    if new:
        return cluster.change(new, metadata={"annotations": notes})
    label = {HASH: digest(spec["template"])}
    template = add_template_labels(spec["template"], label)
    selector = {**spec["selector"], "matchLabels": {**spec["selector"].get("matchLabels", {}), **label}}
    head = {"name": f"{meta['name']}-{label[HASH]}", "labels": template["metadata"]["labels"], "annotations": notes}
    body = {"replicas": 0, "selector": selector, "template": template}
    return cluster.add({"apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": head, "spec": body}, deployment)


def _resolve_rollout_limits(spec: Object) -> tuple[int, int]:
    """Return how many extra pods and how many unavailable pods a rollout may have."""

    def resolve(field: str, rounding: Callable[[float], int]) -> int:
        value = spec["strategy"].get("rollingUpdate", {}).get(field, "25%")
        return rounding(int(value[:-1]) * spec["replicas"] / 100) if isinstance(value, str) else int(value)

    if spec["strategy"].get("type") == "Recreate":
        return 0, 0
    surge, unavailable = resolve("maxSurge", math.ceil), resolve("maxUnavailable", math.floor)
    return surge, unavailable if surge or unavailable else 1


def _advance_rollout(cluster: Cluster, deployment: Object, new: Object, old: list[Object]) -> None:
    wanted, (surge, unavailable) = deployment["spec"]["replicas"], _resolve_rollout_limits(deployment["spec"])
    if deployment["spec"]["strategy"].get("type") == "Recreate":
        for each in old:
            _scale_replica_set(cluster, deployment, each, 0)
        if not any(cluster.find_children(each, "Pod") for each in old):
            _scale_replica_set(cluster, deployment, new, wanted)
        return
    have, total = new["spec"]["replicas"], sum(each["spec"]["replicas"] for each in (new, *old))
    if (grown := min(wanted, have + max(0, wanted + surge - total))) != have:
        _scale_replica_set(cluster, deployment, new, grown)
        return
    spare = total - (wanted - unavailable) - max(0, have - _get_status_count(new, "readyReplicas"))
    # Old pods that are not ready go first: that costs no availability.
    for each in sorted(old, key=lambda one: _get_status_count(one, "readyReplicas") >= one["spec"]["replicas"]):
        size = each["spec"]["replicas"]
        sick = size - _get_status_count(each, "readyReplicas")
        if (fewer := min(spare, sick if sick > 0 else size)) > 0:
            _scale_replica_set(cluster, deployment, each, size - fewer)
            return


def _scale_replica_set(cluster: Cluster, deployment: Object, replica_set: Object, replicas: int) -> None:
    if (before := replica_set["spec"]["replicas"]) != replicas:
        cluster.change(replica_set, spec={"replicas": replicas})
        way, name = "up" if replicas > before else "down", replica_set["metadata"]["name"]
        message = f"Scaled {way} replica set {name} from {before} to {replicas}"
        cluster.report(deployment, "deployment-controller", "ScalingReplicaSet", message)


def _update_status(cluster: Cluster, deployment: Object, name: str, new: Object, old: list[Object]) -> None:
    spec = deployment["spec"]
    total, ready = (sum(_get_status_count(each, field) for each in (new, *old)) for field in ("replicas", "readyReplicas"))
    status: Object = {"observedGeneration": deployment["metadata"]["generation"], "replicas": total}
    status |= {"updatedReplicas": _get_status_count(new, "replicas"), "readyReplicas": ready, "availableReplicas": ready}
    status["unavailableReplicas"] = max(0, spec["replicas"] - ready)
    if ready >= spec["replicas"] - _resolve_rollout_limits(spec)[1]:
        available = True, "MinimumReplicasAvailable", "Deployment has minimum availability."
    else:
        available = False, "MinimumReplicasUnavailable", "Deployment does not have minimum availability."
    conditions = [
        cluster.describe_condition(deployment, "Available", *available),
        _build_progress_condition(cluster, deployment, name, status),
    ]
    cluster.change(deployment, status={**status, "conditions": conditions})


def _build_progress_condition(cluster: Cluster, deployment: Object, name: str, status: Object) -> Object:
    """Return the `Progressing` condition. As in progress.go, a finished rollout stays finished when a pod fails later."""
    spec, before = deployment["spec"], get_condition(deployment, "Progressing")
    same = f'"{name}"' in before.get("message", "")
    moved = not same or any(status[key] > deployment["status"].get(key, 0) for key in ("updatedReplicas", "readyReplicas"))
    all_new = status["replicas"] == status["updatedReplicas"]
    if spec.get("paused"):
        holds, reason, message = True, "DeploymentPaused", "Deployment is paused"
    elif all_new and (
        status["replicas"] == status["readyReplicas"] == spec["replicas"]
        or (same and before["reason"] == "NewReplicaSetAvailable")
    ):
        holds, reason, message = True, "NewReplicaSetAvailable", f'ReplicaSet "{name}" has successfully progressed.'
    elif moved:
        condition = cluster.describe_condition(
            deployment, "Progressing", True, "ReplicaSetUpdated", f'ReplicaSet "{name}" is progressing.'
        )
        return {**condition, "lastUpdateTime": cluster.stamp}
    elif before["status"] == "True" and cluster.has_passed(
        parse_timestamp(before["lastUpdateTime"]) + spec["progressDeadlineSeconds"]
    ):
        holds, reason, message = False, "ProgressDeadlineExceeded", f'ReplicaSet "{name}" has timed out progressing.'
    else:
        return before
    if before.get("message") == message:
        return before
    condition = cluster.describe_condition(deployment, "Progressing", holds, reason, message)
    return {**condition, "lastUpdateTime": cluster.stamp, **({"status": "Unknown"} if spec.get("paused") else {})}
