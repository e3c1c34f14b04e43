"""Finds the pods that a drain has left without a node."""

from __future__ import annotations

from collections.abc import Iterable

from sloth.analytics.node_and_pod_model import read_pod
from sloth.kube.object_readiness import index_conditions
from sloth.kube.resource import format_object_key
from sloth.kube.wire import Object
from sloth.model.predicted_outage_types import Outages, Pending

UNSCHEDULED = "spec.nodeName=,status.phase=Pending"  # a field selector
MAX_POLLS, POLL_INTERVAL = 6, 0.5  # controllers and the scheduler need a moment for the successors of evicted pods; seconds


def find_pending_pods(unscheduled: Iterable[Object], outages: Outages) -> tuple[Pending, bool]:
    """Return the pods in `unscheduled` that belong to evicted workloads, and whether this result is final.

    The result is not final while the scheduler has not yet evaluated a pod, or while a pod that was predicted to be unschedulable
    does not exist yet.
    """
    missing = {(each.namespace, each.name) for each in outages.lasting if each.kind != "Pod"}
    reasons = {}
    for pod in unscheduled:
        _, namespace, name = read_pod(pod, {}).workload
        if outages.unknown or (namespace, name) in outages.evicted:
            reasons[format_object_key(pod)] = index_conditions(pod).get("PodScheduled", {}).get("message", "")
            missing.discard((namespace, name))
    pending = Pending(pods={name: why or "it has no node yet" for name, why in sorted(reasons.items())})
    return pending, all(reasons.values()) and not missing
