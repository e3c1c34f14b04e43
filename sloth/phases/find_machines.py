"""Finds the existing machines, without changing anything."""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Lease, Machine, Node
from sloth.model.phase_and_request_types import PhaseRun, SurveyMachines, Together
from sloth.phases.hosts.uninstall import recall_only_server
from sloth.phases.machines.create import build_node


@dataclass(frozen=True)
class Survey:
    """A phase that sets the cluster's nodes to the nodes in the state that have a running machine."""

    title: str = "Find machines"
    # Keep stopped nodes, for workflows that write peer information to the nodes. `Inspect` treats them as unreachable.
    keeps_stopped: bool = False

    def run(self, cluster: Cluster) -> PhaseRun:
        """Survey each provider that appears in the spec or the state."""
        surveys = yield Together(orders=tuple(SurveyMachines(provider=provider) for provider in list_provider_names(cluster)))
        machines: dict[str, Machine] = {machine.name: machine for survey in surveys for machine in survey}
        machines |= recall_only_server(cluster.record, machines)
        nodes: tuple[Node, ...] = tuple(
            build_node(lease, machines[lease.name], cluster.spec)
            for lease in cluster.record.leases
            if lease.name in machines and (machines[lease.name].running or self.keeps_stopped)
        )
        stopped = frozenset(name for name, machine in machines.items() if not machine.running)
        return replace(cluster, nodes=nodes, stopped=stopped)


def list_stopped_or_lost_nodes(cluster: Cluster) -> list[Lease]:
    """List the joined nodes that `Survey` omitted because their machine is stopped or gone."""
    found = {node.name for node in cluster.nodes}
    return [lease for lease in cluster.record.leases if lease.name not in found and cluster.record.node(lease.name).joined]


def list_provider_names(cluster: Cluster) -> list[str]:
    """List every provider in the spec or the state, in a stable order."""
    return list(dict.fromkeys([p.provider for p in cluster.spec.pools] + [x.provider for x in cluster.record.leases]))
