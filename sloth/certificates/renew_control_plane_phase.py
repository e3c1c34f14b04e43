"""Phase: renew certificates of control-plane nodes, one node at a time."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from sloth.certificates.check_node_clocks import require_issuer_clocks
from sloth.certificates.distribution_protocols import Certificates, RenewsWorkers
from sloth.certificates.sign_kubelet_certificates import RenewKubelets
from sloth.contracts.distribution import Distribution
from sloth.errors import KubernetesError, UsageError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.phase_and_request_types import Each, PhaseRun


def require_renewal_support(distribution: Distribution) -> Certificates:
    """Check that the distribution can renew certificates. Raises UsageError."""
    if isinstance(distribution, Certificates):
        return distribution
    raise UsageError(
        "certs/not-supported",
        f"distribution {distribution.name} does not support renewing its certificates",
        hint=f"renew them as described in the documentation of {distribution.name}",
    )


def require_healthy_control_plane(cluster: Cluster, what: str, *, spares: bool = False) -> None:
    """Raise KubernetesError if a control-plane node is unhealthy.

    These nodes restart one at a time, and etcd could lose quorum if another node is down during a restart. With `spares`,
    unreachable nodes are accepted if etcd keeps quorum without these nodes and the restarting node.
    """
    leases = [lease.name for lease in cluster.record.leases if lease.role == "control-plane"]
    ill = [name for name in leases if not _is_healthy(cluster, name)]
    can_spare = spares and set(ill) <= set(cluster.silent) and len(leases) - len(ill) - 1 > len(leases) // 2
    if ill and not can_spare:
        unreachable = [name for name in ill if name in cluster.silent]
        way_out = f"\nif it cannot come back soon, remove it with `sloth nodes remove {unreachable[0]}`" if unreachable else ""
        raise KubernetesError(
            "certs/servers-absent",
            f"{what} while control-plane nodes are unhealthy: {', '.join(ill)}",
            detail=f"each control plane restarts in turn, and the others must carry the cluster meanwhile{way_out}",
            hint="sloth health",
        )


def require_all_nodes_reachable(cluster: Cluster, what: str, *, detail: str, then: str) -> None:
    """Raise KubernetesError if a node is unreachable, for a change that all nodes must receive."""
    away = [lease.name for lease in cluster.record.leases if cluster.fact(lease.name).get("kube.state") != "joined"]
    if away:
        raise KubernetesError(
            "certs/nodes-absent",
            f"{what} while nodes are unreachable: {', '.join(away)}",
            detail=f"{detail}\nbring them back, or remove them with `sloth nodes remove {away[0]}`; then {then}",
            hint="sloth health",
        )


def is_server_down(fact: Facts) -> bool:
    """Whether the node has reported that its API server or etcd does not answer."""
    return "down" in (fact.get("kube.api"), fact.get("kube.etcd"))


def _is_healthy(cluster: Cluster, name: str) -> bool:
    fact = cluster.fact(name)
    return fact.get("kube.state") == "joined" and not is_server_down(fact)


@dataclass(frozen=True)
class RenewCertificates:
    """A phase that renews all non-CA certificates of control-plane nodes, then of workers that do not renew their own."""

    distribution: Distribution
    nodes: Sequence[str] = ()  # only these; none given = all
    expired: bool = False  # they do not work any more: nothing can get worse, so nobody else need be well
    title: str = "Renew certificates"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Renew the certificates one node at a time. Each node must be healthy before the next node begins."""
        require_renewal_support(self.distribution)
        if not self.expired:
            require_healthy_control_plane(cluster, "cannot renew certificates", spares=True)
        workers = [node for node in cluster.workers if cluster.fact(node.name).get("kube.state") == "joined"]
        members = [*cluster.answering_control_plane, *workers]
        return (yield from self.renew([node for node in members if not self.nodes or node.name in self.nodes], cluster))

    def renew(self, nodes: Sequence[Node], cluster: Cluster) -> PhaseRun:
        """Renew the certificates of exactly these nodes, without checking the other nodes."""
        plugin = require_renewal_support(self.distribution)
        if not self.expired:
            require_issuer_clocks(nodes, cluster)
        for node in nodes:
            if node.is_control_plane:
                yield Each(title=f"renew certificates of {node.name}", scripts={node.name: plugin.renew(node, cluster)})
                cluster = replace(cluster, changed=cluster.changed | {node.name})
        if isinstance(plugin, RenewsWorkers) and (self.expired or not self.nodes):
            scripts = {node.name: plugin.renew_worker(node, cluster) for node in nodes if not node.is_control_plane}
            yield Each(title="renew certificates of workers", scripts=scripts)
            cluster = replace(cluster, changed=cluster.changed | frozenset(scripts))
        return (yield from RenewKubelets(self.distribution, [node.name for node in nodes]).run(cluster)) if nodes else cluster
