"""Plans which pods a drain leaves on a node that will return, and which disruption budgets the drain depends on."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace

from sloth.addon_manager.longhorn.read_replica_status import selects_instance_manager
from sloth.analytics.capacity import Stranded, reschedule_pods
from sloth.analytics.drain_outages import as_ready_node
from sloth.analytics.node_and_pod_model import Pod, Snapshot
from sloth.analytics.simulate_pod_scheduling import Scheduler
from sloth.kube.resource import format_object_key
from sloth.kube.wire import Object
from sloth.kube.workloads.disruption_budgets import allowed, is_operator_managed, selects_workload
from sloth.kube.workloads.object_relations import selects
from sloth.kube.workloads.typed_view_base import number, part
from sloth.model.match_affinity_and_taints import list_untolerated_taints

_DATABASE = "cnpg.io/cluster"  # CloudNativePG lifts its budget by a switchover, which needs a second instance


@dataclass(frozen=True, kw_only=True)
class DrainPlan:
    """The pods that a drain keeps and evicts. `blocked` maps evicted pods to the budget that would stop the drain now."""

    kept: Sequence[Pod]
    evicted: Sequence[Pod]
    blocked: Mapping[Pod, Object]


@dataclass(frozen=True)
class DrainPlanner:
    """Plans drains for one snapshot. `workloads` show which disruption budgets an operator manages."""

    snapshot: Snapshot
    workloads: Sequence[Object]

    def plan(self, names: Collection[str], forced: Collection[str] = ()) -> DrainPlan:
        """Plan the drain of the nodes in `names`.

        A pod that fits on no other node is not evicted, unless the pod's disruption budget can be met without the pod and is not
        in `forced`.
        """
        pods = [pod for name in names for pod in self.snapshot.by_node[name] if not pod.belongs_to_node]
        binding = [budget for budget in self.snapshot.budgets if format_object_key(budget) not in forced]
        budgets = {pod: budget for pod in pods for budget in binding if _budget_selects_pod(budget, pod)}
        storage = {pod for pod, budget in budgets.items() if selects_instance_manager(budget["spec"].get("selector") or {})}
        operated = {pod for pod, budget in budgets.items() if self._can_operator_lift_budget(budget, pod, names)}
        stranded = self._find_stranded_pods(self.snapshot, names)
        kept = []
        for pod in (pod for pod in pods if pod in stranded and pod not in operated):
            # A shutdown would end Longhorn together with its users, and it releases a node only when they have left.
            uses_storage = bool(storage and pod.spec.get("volumes") and stranded[pod].needs_room)
            if pod in storage or uses_storage:
                continue
            if pod not in budgets or self._can_ignore_budget(budgets[pod], pod.node):
                kept.append(pod)
        evicted = [pod for pod in pods if pod not in kept]
        guarded = {pod: budgets[pod] for pod in evicted if pod in budgets and pod not in operated}
        # A pod without a successor uses up its budget until the node returns.
        used = [budget for pod, budget in guarded.items() if pod.ready and pod in stranded]
        blocked = {pod: budget for pod, budget in guarded.items() if not _can_evict_now(budget, pod, used.count(budget))}
        return DrainPlan(kept=kept, evicted=evicted, blocked=blocked)

    def list_unaffected_budgets(self, names: Collection[str]) -> set[str]:
        """Return the budgets in `names` whose pods are all kept if nodes are drained one at a time."""
        idle = set()
        for budget in (each for each in self.snapshot.budgets if format_object_key(each) in names):
            pods = [pod for pod in self.snapshot.pods if pod.node and _budget_selects_pod(budget, pod)]
            kept = {pod for node in {pod.node for pod in pods} for pod in self.plan([node]).kept}
            if pods and kept.issuperset(pods):
                idle.add(format_object_key(budget))
        return idle

    def _find_stranded_pods(self, snapshot: Snapshot, names: Collection[str]) -> dict[Pod, Stranded]:
        scheduler = Scheduler(snapshot)
        stranded = reschedule_pods(scheduler, scheduler.drain_nodes(snapshot.nodes.keys() & set(names)))
        # A pod without a controller would not survive a reboot, so the drain must refuse it.
        return {pod: why for pod, why in stranded.items() if pod.owner}

    def _can_ignore_budget(self, budget: Object, name: str) -> bool:
        """Return whether the budget protects nothing, or forbids the drain even if all nodes work and no Job takes room."""
        nodes = {key: as_ready_node(node) for key, node in self.snapshot.nodes.items()}
        restored = replace(self.snapshot, nodes=nodes, pods=[pod for pod in self.snapshot.pods if pod.owner != "Job"])
        tied = sum(_budget_selects_pod(budget, pod) for pod in self._find_stranded_pods(restored, [name]))
        # With a fixed `minAvailable`, `expectedPods` counts the pods that exist, also those that a shutdown has ended.
        replicas = sum(number(each["spec"], "replicas") for each in self.workloads if selects_workload(budget, each))
        status = part(budget, "status")
        expected, desired = number(status, "expectedPods"), number(status, "desiredHealthy")
        return expected > 0 and (not desired or (replicas or expected) - tied < desired)  # without a status, it is unknown

    def _can_operator_lift_budget(self, budget: Object, pod: Pod, names: Collection[str]) -> bool:
        """Return whether an operator manages the budget and can move the pod's work elsewhere."""
        others = (as_ready_node(node) for name, node in self.snapshot.nodes.items() if name not in names)
        has_destination = any(not list_untolerated_taints(pod.spec, node.taints) for node in others)
        if database := pod.labels.get(_DATABASE):
            neighbours = (each for each in self.snapshot.pods if each.namespace == pod.namespace and each is not pod)
            has_destination = any(each.labels.get(_DATABASE) == database for each in neighbours)
        return has_destination and is_operator_managed(budget, self.workloads)


def _can_evict_now(budget: Object, pod: Pod, count: int) -> bool:
    """Return whether the pod can be evicted now, if `count` pods of its budget get no successor."""
    if pod.ready:
        return allowed(budget) >= max(1, count)
    # As in Kubernetes' pkg/registry/core/pod/storage/eviction.go.
    status = part(budget, "status")
    is_free = pod.status.get("phase") != "Running" or budget["spec"].get("unhealthyPodEvictionPolicy") == "AlwaysAllow"
    return is_free or allowed(budget) > 0 or 0 < number(status, "desiredHealthy") <= number(status, "currentHealthy")


def _budget_selects_pod(budget: Object, pod: Pod) -> bool:
    return budget["metadata"]["namespace"] == pod.namespace and selects(budget["spec"].get("selector"), dict(pod.labels))
