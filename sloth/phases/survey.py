"""Phase: find existing machines without changing anything."""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.model.cluster import Cluster
from sloth.model.node import Lease, Machine, Node
from sloth.model.phase import PhaseRun, SurveyMachines, Together
from sloth.phases.machines import node_of


@dataclass(frozen=True)
class Survey:
    """The cluster's nodes become the recorded nodes with a running machine."""

    title: str = "Find machines"
    keeps_stopped: bool = False  # for flows that write what nodes know of each other; `Inspect` takes these nodes for silent

    def run(self, cluster: Cluster) -> PhaseRun:
        """One survey per provider in the spec or the record."""
        surveys = yield Together(orders=tuple(SurveyMachines(provider=provider) for provider in providers(cluster)))
        machines: dict[str, Machine] = {machine.name: machine for survey in surveys for machine in survey}
        nodes: tuple[Node, ...] = tuple(
            node_of(lease, machines[lease.name], cluster.spec)
            for lease in cluster.record.leases
            if lease.name in machines and (machines[lease.name].running or self.keeps_stopped)
        )
        stopped = frozenset(name for name, machine in machines.items() if not machine.running)
        return replace(cluster, nodes=nodes, stopped=stopped)


def list_left_out(cluster: Cluster) -> list[Lease]:
    """List the members that `Survey` has left out, because their machine is stopped or gone."""
    found = {node.name for node in cluster.nodes}
    return [lease for lease in cluster.record.leases if lease.name not in found and cluster.record.node(lease.name).joined]


def providers(cluster: Cluster) -> list[str]:
    """Every provider in the spec or the record, in a stable order."""
    return list(dict.fromkeys([p.provider for p in cluster.spec.pools] + [x.provider for x in cluster.record.leases]))
