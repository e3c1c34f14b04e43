"""Registers joined nodes with Kubernetes again if their Node object was deleted."""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Do, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRun, Say
from sloth.model.unregistered_nodes import find_registering_unit, list_unregistered_nodes


@dataclass(frozen=True)
class RegisterNodes:
    """A phase that restarts the kubelet of each joined node that has no Node object, so that the node registers again.

    `ClusterServices` must follow, to restore the node's labels and taints.
    """

    title: str = "Register nodes"

    def run(self, cluster: Cluster) -> PhaseRun:
        unregistered = list_unregistered_nodes(cluster.record, cluster.facts)
        scripts = {}
        for node in cluster.answering:
            if node.name in unregistered and (unit := find_registering_unit(cluster.fact(node.name))):
                yield Say(text=f"{node.name}: its Node object was deleted, so its kubelet restarts to register it again")
                run = f"systemctl restart --no-block {unit}"
                scripts[node.name] = script_from_steps([Do(title=f"restart {unit}", run=run, hint=f"journalctl -u {unit} -n 50")])
        if scripts:
            yield Each(title=self.title, scripts=scripts)
        return replace(cluster, changed=cluster.changed | frozenset(scripts))
