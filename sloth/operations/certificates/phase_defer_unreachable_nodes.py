"""Phases: check that a rotation can safely skip unreachable nodes, and record the rotation that the nodes miss."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.certificates.renew_control_plane_phase import require_healthy_control_plane, require_renewal_support
from sloth.contracts.distribution import Distribution
from sloth.errors import KubernetesError
from sloth.mesh.routes import is_local, is_private, is_public
from sloth.model import missed_changes
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Machine
from sloth.model.phase_and_request_types import PhaseRun
from sloth.phases.nodes.apply_missed_changes import record_missed_change


@dataclass(frozen=True)
class DeferRenewal:
    """A phase that defers the renewal for unreachable members to the first `up` after their return."""

    distribution: Distribution
    title: str = "Record unreachable nodes"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Record the nodes that miss the renewal. Raises UsageError, KubernetesError."""
        require_renewal_support(self.distribution)
        require_healthy_control_plane(cluster, "cannot renew certificates", spares=True)
        return (yield from record_missed_change(cluster, missed_changes.CERTIFICATES))


@dataclass(frozen=True)
class DeferMeshKeys:
    """A phase that defers the new mesh keys of unreachable nodes to the first `up` after their return.

    Their old keys stop working when their peers' keys change.
    """

    title: str = "Record unreachable nodes"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Record the nodes that miss the rotation. Raises KubernetesError if skipping them is not safe."""
        record = cluster.record
        if cluster.silent_servers or any(missed_changes.is_excluded_from_mesh(record, name) for name in record.nodes):
            require_healthy_control_plane(cluster, "cannot rotate the mesh keys", spares=True)
        reasons = {name: _find_reason_to_keep_peers(name, cluster) for name in cluster.silent_members}
        if harmed := [name for name, reason in reasons.items() if reason]:
            raise KubernetesError(
                "certs/nodes-absent",
                f"cannot rotate the mesh keys while nodes are unreachable: {', '.join(harmed)}",
                detail="\n".join(f"{name} would be cut off from the mesh, and {reasons[name]}" for name in harmed),
                hint="sloth health",
            )
        return (yield from record_missed_change(cluster, missed_changes.MESH_KEY))


def _find_reason_to_keep_peers(name: str, cluster: Cluster) -> str:
    """Return why the unreachable node `name` must not lose its mesh connections, or "" if losing them is acceptable."""
    if any(fact.get(f"mesh.path.{name}") for fact in cluster.facts.values()):
        return "it still works there"
    machine = cluster.node(name).machine
    return "that may be the only way to it" if machine.existing and _may_be_behind_nat(machine, cluster) else ""


def _may_be_behind_nat(machine: Machine, cluster: Cluster) -> bool:
    """Return whether a machine may be behind NAT.

    A host name may be public or private, so a machine with a host name counts only if another node's address is certainly public.
    """
    others = [node.machine for node in cluster.nodes]
    if is_private(machine.address):
        return any(each.endpoints or not (is_private(each.address) or is_local(each.address)) for each in others)
    return not machine.address or (not is_public(machine.address) and any(is_public(each.address) for each in others))
