"""Determines which disruption budgets keep pods on a node, and which workloads own those pods.

Sources: the reference of policy/v1 PodDisruptionBudget, and kubernetes.io, "API-initiated Eviction".
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from sloth.kube.resource import format_object_key
from sloth.kube.wire import Object
from sloth.kube.workloads.find_pod_workload import find_workload
from sloth.kube.workloads.object_relations import controller, selects
from sloth.kube.workloads.typed_view_base import part

OWN_WORKLOADS = ("deployments.apps", "statefulsets.apps")  # the kinds that `is_operator_managed` needs
_BUILT_IN = (None, "v1", "apps/v1", "batch/v1")  # API versions of owners


@dataclass(frozen=True, slots=True)
class BlockedPod:
    """A pod that a drain has not removed: its `owner` ("" if none), the `budgets` that block it, and any other reason."""

    pod: Object
    owner: str
    budgets: tuple[Object, ...]
    why: str
    operated: bool = False  # an operator keeps one of the budgets

    @property
    def line(self) -> str:
        """The pod, its owner and the reason as one line for an error's detail."""
        reason = "; ".join(map(_describe_budget, self.budgets)) or self.why
        return f"{format_object_key(self.pod)} ({self.owner or 'of nobody'}): {reason}"


def select_pods_to_delete(
    pods: Sequence[Object], budgets: Mapping[str, Sequence[Object]], given_up: Collection[str]
) -> list[Object]:
    """Return the pods that the server would not evict and that only the budgets in `given_up` (`namespace/name`) protect.

    A pod with more than one budget is never evicted, whatever they allow.
    """
    found = []
    for pod in pods:
        mine = budgets[pod["metadata"]["uid"]]
        keeping = [each for each in mine if not allowed(each)] if len(mine) == 1 else mine
        if keeping and all(format_object_key(each) in given_up for each in keeping):
            found.append(pod)
    return found


def allowed(budget: Object) -> int:
    """Return the number of pods that the budget allows to be evicted now."""
    return (budget.get("status") or {}).get("disruptionsAllowed") or 0


def selects_workload(budget: Object, workload: Object) -> bool:
    """Return whether the budget covers the pods of this workload."""
    labels = part(part(part(workload["spec"], "template"), "metadata"), "labels")
    is_near = budget["metadata"]["namespace"] == workload["metadata"]["namespace"]
    return is_near and selects(budget["spec"].get("selector"), dict(labels))


def is_operator_managed(budget: Object, workloads: Iterable[Object], pods: Sequence[Object] | None = None) -> bool:
    """Whether an operator may lift this budget during a drain, or move its pods itself. Loosening it is then unsafe or futile.

    `pods` are those that it selects, if they are known. Operators differ in what gives them away:
    - Longhorn's has no owner, but its pod belongs to an InstanceManager. It is deleted when the cordoned node's volumes are safe
      (longhorn-manager, controller/instance_manager_controller.go).
    - Zalando's selects a role label, which the operator moves off a cordoned node (postgres-operator, "Node readiness labels").
    - CloudNativePG, Strimzi and KubeVirt own theirs, or its pods. They switch over, roll or migrate during the drain.
    - Rook's come and go with the health of Ceph (rook, design/ceph/ceph-managed-disruptionbudgets.md), and it owns the workloads.
    """
    if budget["metadata"].get("ownerReferences"):
        return True
    if budget["spec"].get("selector") is None:  # it keeps no pod
        return False
    near = [each for each in workloads if each["metadata"]["namespace"] == budget["metadata"]["namespace"]]
    for workload in near:
        if selects_workload(budget, workload) and not workload["metadata"].get("ownerReferences"):
            return False  # the usual case: it covers all pods of a workload that people manage
    if pods is None:
        return True
    names = {each["metadata"]["name"] for each in near}
    return any(find_workload(pod).name in names or (controller(pod) or {}).get("apiVersion") not in _BUILT_IN for pod in pods)


def _describe_budget(budget: Object) -> str:
    status = budget.get("status") or {}
    have, need = status.get("currentHealthy") or 0, status.get("desiredHealthy") or 0
    return f"budget {format_object_key(budget)} lets none go: {have} healthy, {need} needed"


def ending(pod: Object) -> str:
    """Explain why a pod still exists although its eviction was accepted."""
    meta = pod["metadata"]
    if meta.get("finalizers"):
        return f"held by finalizers: {', '.join(meta['finalizers'])}"
    if meta.get("deletionTimestamp"):
        return f"asked to end, and has {meta.get('deletionGracePeriodSeconds', 0)} s for it; does its kubelet respond?"
    return "it is still there"
