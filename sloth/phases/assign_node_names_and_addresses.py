"""Assigns names, addresses and secrets, and saves them in the state before anything is created."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace

from sloth import registry
from sloth.contracts.kube_proxy_and_worker_protocols import HasKubeProxyMode
from sloth.mesh.interface_name_and_paths import OWN
from sloth.model.cluster_id import ensure_cluster_identity
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.host_requirements import get_host_needs
from sloth.model.phase_and_request_types import PhaseRun, UpdateRecord
from sloth.model.plan import Plan
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret

MakeKey = Callable[[str], tuple[Secret, str]]  # comment -> (private key in OpenSSH format, public key line)
MakeSeed = Callable[[], Secret]  # 256 random bits


@dataclass(frozen=True)
class Leases:
    """A phase that allocates names and addresses. `make_key` and `make_seed` are injected, because phases use no randomness."""

    make_key: MakeKey
    make_seed: MakeSeed
    title: str = "Assign names and addresses"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Save any missing addresses, cluster ID, SSH key and mesh seed, and mark the leaving nodes."""
        wanted = self._with_missing_allocations(cluster.record, cluster)
        if wanted != cluster.record:
            cluster = replace(cluster, record=(yield UpdateRecord(change=lambda _: wanted)))
        return cluster

    def _with_missing_allocations(self, record: Record, cluster: Cluster) -> Record:
        if record.ssh_key is None:
            private, public = self.make_key(f"sloth-{cluster.spec.name}")
            record = replace(record, ssh_key=private, ssh_public_key=public)
        if record.mesh_seed is None:
            record = replace(record, mesh_seed=self.make_seed())
        if not record.founded and not any(node.mesh_public_key for node in record.nodes.values()):
            record = replace(record, mesh_interface=OWN.interface, kube_proxy_mode=_choose_kube_proxy_mode(cluster))
            # Reserve memory for the system only in a new cluster, because adding the reserve to a full node would kill pods.
            record = replace(record, reserves_memory=True)
            record = replace(record, evicts_for_memory=get_host_needs(cluster.spec.kubernetes.distribution).lacks_memory_eviction)
        record = ensure_cluster_identity(record, self.make_seed)
        record = _with_removals(record, cluster.plan)
        if not record.founded:
            record = replace(record, kubernetes_version=cluster.version)
            record = record.with_components(cluster.version, cluster.delivery.components)
        return replace(record, leases=(*cluster.plan.leases, *cluster.plan.remove))


def _with_removals(record: Record, plan: Plan) -> Record:
    """Mark in the state the nodes that the plan removes now.

    A node that waits for its replacements to join is not marked yet, so the user can still keep it by undoing the spec edit.
    """
    changes: dict[str, dict[str, object]] = {
        lease.name: {"successors": ()} for lease in plan.leases if record.node(lease.name).successors
    }
    for lease in plan.remove:
        changes[lease.name] = {"successors": plan.successors} if lease.name in plan.later else {"leaving": True}
    return record.with_nodes(changes) if changes else record


def _choose_kube_proxy_mode(cluster: Cluster) -> str:
    distribution = registry.distribution(cluster.spec.kubernetes.distribution)
    return distribution.default_kube_proxy_mode() if isinstance(distribution, HasKubeProxyMode) else "nftables"
