"""Phases before a rotation that goes on without silent nodes: refuse where that is not safe, and note what they miss."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.certificates.renew import refuse_absent, require_renewal
from sloth.contracts.distribution import Distribution
from sloth.errors import KubernetesError
from sloth.mesh.ways import is_local, is_private, is_public
from sloth.model import missed
from sloth.model.cluster import Cluster
from sloth.model.node import Machine
from sloth.model.phase import PhaseRun
from sloth.phases.catch_up import note_missed


@dataclass(frozen=True)
class DeferRenewal:
    """Leave the certificates of silent members to the `up` after their return."""

    distribution: Distribution
    title: str = "Record unreachable nodes"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Raises UsageError, KubernetesError."""
        require_renewal(self.distribution)
        refuse_absent(cluster, "cannot renew certificates", spares=True)
        return (yield from note_missed(cluster, missed.CERTIFICATES))


@dataclass(frozen=True)
class DeferMeshKeys:
    """Leave the keys of silent nodes to the `up` after their return. Their old ones stop working with their peers' change."""

    title: str = "Record unreachable nodes"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Raises KubernetesError."""
        record = cluster.record
        if cluster.silent_servers or any(missed.is_shut_out(record, name) for name in record.nodes):
            refuse_absent(cluster, "cannot rotate the mesh keys", spares=True)
        reasons = {name: _find_harm(name, cluster) for name in cluster.silent_members}
        if harmed := [name for name, reason in reasons.items() if reason]:
            raise KubernetesError(
                "certs/nodes-absent",
                f"cannot rotate the mesh keys while nodes are unreachable: {', '.join(harmed)}",
                detail="\n".join(f"{name} would be cut off from the mesh, and {reasons[name]}" for name in harmed),
                hint="sloth health",
            )
        return (yield from note_missed(cluster, missed.MESH_KEY))


def _find_harm(name: str, cluster: Cluster) -> str:
    """Return why this silent member must not lose its peers; "" if it may."""
    if any(fact.get(f"mesh.path.{name}") for fact in cluster.facts.values()):
        return "it still works there"
    machine = cluster.node(name).machine
    return "that may be the only way to it" if machine.existing and _may_be_behind_nat(machine, cluster) else ""


def _may_be_behind_nat(machine: Machine, cluster: Cluster) -> bool:
    """A name may be public or not. So a host with one counts only beside a node whose address surely is."""
    others = [node.machine for node in cluster.nodes]
    if is_private(machine.address):
        return any(each.endpoints or not (is_private(each.address) or is_local(each.address)) for each in others)
    return not machine.address or (not is_public(machine.address) and any(is_public(each.address) for each in others))
