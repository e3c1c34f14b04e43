"""Drains nodes that will return to service. It evicts only the pods that fit elsewhere, and only if the drain can finish."""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import CORDONED_ANNOTATION, Node
from sloth.model.phase_and_request_types import PhaseRequest
from sloth.model.progress_event_types import Activity
from sloth.model.replicated_volumes import may_have_replicated_volumes
from sloth.model.text_formatting import format_short_list, make_printable
from sloth.model.timeout_factor import stretched
from sloth.phases.drain import CONTROL_PLANE_SECONDS, drain_nodes, raise_failures
from sloth.phases.find_control_plane_node import build_api_request

if TYPE_CHECKING:
    from sloth.analytics.drain_planner import DrainPlan, DrainPlanner
    from sloth.analytics.node_and_pod_model import Pod
    from sloth.kube import Client
    from sloth.kube.workloads.drain_rules import Rules, Say

_POLL_SECONDS = 5
_PLACING_SECONDS = 5  # a StatefulSet creates a replacement only after the old pod has terminated


@dataclass(frozen=True)
class TemporaryDrain:
    """A drain function for `build_drain_request` that evicts only the pods that fit on other nodes.

    `tell` receives a copy of each message about a Job that the drain terminates.
    """

    reboots: bool = False
    tell: Callable[[str], None] | None = None

    def __call__(self, nodes: Mapping[str, Rules], why: str, then: str, client: Client, say: Say) -> bool:
        """Drain the nodes, and raise the same errors as `drain_nodes`.

        A node that keeps some pods ends up uncordoned, but still has the annotation `why`.
        """
        from sloth.kube.threads import sleep

        if any(rules.dead for rules in nodes.values()):
            return drain_nodes(nodes, why, then, client, say)
        nodes = {name: replace(rules, turn="reboot" if self.reboots else "work") for name, rules in nodes.items()}
        client.maintenance.wait_for_api(stretched(CONTROL_PLANE_SECONDS))
        plan = self._wait_for_jobs_and_budgets(nodes, client, say)
        raise_failures(nodes, [_build_blocked_drain_error(name, rules, plan) for name, rules in nodes.items()], then)
        for pod in self._list_jobs(plan):
            waited = f"{nodes[pod.node].seconds:g} s"
            line = make_printable(
                f"After waiting {waited} for Jobs, the drain of {pod.node} ends the Job's pod {_format_pod_name(pod)}."
            )
            say(f"Warning: {line}")
            if self.tell:
                self.tell(line)
        kept = frozenset(map(_format_pod_name, plan.kept))
        drain_nodes({name: replace(rules, keep=kept) for name, rules in nodes.items()}, why, then, client, say)
        if plan.kept and plan.evicted:
            sleep(_PLACING_SECONDS)
        for name in {pod.node for pod in plan.kept}:
            _uncordon_keeping_annotation(client, name, why)
        return True

    def _wait_for_jobs_and_budgets(self, nodes: Mapping[str, Rules], client: Client, say: Say) -> DrainPlan:
        """Wait for running Jobs and exhausted disruption budgets, for no longer than the drain's timeout."""
        from sloth.kube.resource import format_object_key
        from sloth.kube.threads import sleep

        forced = {budget for rules in nodes.values() for budget in rules.budgets}
        seconds, spent, told = max(rules.seconds for rules in nodes.values()), 0, ""
        while True:
            plan = load_drain_planner(client).plan(nodes, forced)
            awaited = {f"the Job's pod {_format_pod_name(pod)}" for pod in self._list_jobs(plan)}
            awaited |= {f"the disruption budget {format_object_key(budget)}" for budget in plan.blocked.values()}
            if not awaited or spent >= seconds:
                return plan
            text = make_printable(f"waiting up to {seconds:g} s for {format_short_list(sorted(awaited))}")
            if text != told:
                say(Activity(text))
                told = text
            sleep(_POLL_SECONDS)
            spent += _POLL_SECONDS

    def _list_jobs(self, plan: DrainPlan) -> list[Pod]:
        """List the running Job pods that this batch would terminate."""
        ending = [*plan.evicted, *(plan.kept if self.reboots else ())]
        return [pod for pod in ending if pod.is_running_job]


def load_drain_planner(client: Client) -> DrainPlanner:
    """Read the cluster objects that drains depend on, and return a planner for them. Raises ApiError."""
    from sloth.analytics.drain_outages import KINDS, build_lean_snapshot  # slow to import
    from sloth.analytics.drain_planner import DrainPlanner
    from sloth.kube.workloads.disruption_budgets import OWN_WORKLOADS

    snapshot = build_lean_snapshot({kind: client.each(kind, "*") for kind in KINDS})
    workloads = [each for kind in OWN_WORKLOADS for each in client.each(kind, "*")] if snapshot.budgets else []
    return DrainPlanner(snapshot, workloads)


def find_idle_budgets(names: Collection[str], server: Node, cluster: Cluster) -> Generator[PhaseRequest, Any, set[str]]:
    """Return the given budgets that cannot delay a batch, because their pods are not evicted. Raises SlothError."""
    if not names:
        return set()
    work = partial(_list_idle_budgets, names)
    idle: set[str] = yield build_api_request("find the pods that fit nowhere else", server, cluster, work, changes=False)
    return idle


def find_missing_replicas(server: Node, cluster: Cluster) -> Generator[PhaseRequest, Any, tuple[str, ...]]:
    """Describe each group of replicated volumes that lacks a replica. Raises SlothError."""
    if not may_have_replicated_volumes(cluster.record.addons):
        return ()
    from sloth.phases.await_and_rebuild_volume_copies import list_incomplete_groups  # slow to import

    return tuple(
        map(str, (yield build_api_request("count the copies of volumes", server, cluster, list_incomplete_groups, changes=False)))
    )


def _list_idle_budgets(names: Collection[str], client: Client, _say: Say) -> set[str]:
    return load_drain_planner(client).list_unaffected_budgets(names)


def _build_blocked_drain_error(name: str, rules: Rules, plan: DrainPlan) -> Exception | None:
    """Return the error that the node's drain would fail with, or None if nothing blocks the drain."""
    from sloth.analytics.drain_outages import name_workload
    from sloth.kube.workloads.disruption_budgets import BlockedPod
    from sloth.kube.workloads.drain_rules import late

    held = [
        BlockedPod({"metadata": {"namespace": pod.namespace, "name": pod.name}}, name_workload(pod), (budget,), "")
        for pod, budget in plan.blocked.items()
        if pod.node == name
    ]
    return late(name, rules, held) if held else None


def _uncordon_keeping_annotation(client: Client, name: str, why: str) -> None:
    """Undo sloth's cordon, so that the pods that were not evicted restart after a reboot without sloth's help.

    The annotation and the load balancer label remain.
    """
    if (client.get("nodes", name)["metadata"].get("annotations") or {}).get(CORDONED_ANNOTATION) == why:
        client.patch("nodes", name, {"spec": {"unschedulable": None}})


def _format_pod_name(pod: Pod) -> str:
    return f"{pod.namespace}/{pod.name}"
