"""Phase: renew certificates of control-plane nodes, one node at a time."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from sloth.certificates.abilities import Certificates, RenewsWorkers
from sloth.certificates.kubelets import RenewKubelets
from sloth.contracts.distribution import Distribution
from sloth.errors import KubernetesError, UsageError
from sloth.model.cluster import Cluster
from sloth.model.facts import Facts
from sloth.model.phase import Each, PhaseRun


def require_renewal(distribution: Distribution) -> Certificates:
    """Check that the distribution can renew certificates. Raises UsageError."""
    if isinstance(distribution, Certificates):
        return distribution
    raise UsageError(
        "certs/not-supported",
        f"distribution {distribution.name} does not support renewing its certificates",
        hint=f"renew them as described in the documentation of {distribution.name}",
    )


def refuse_absent(cluster: Cluster, what: str) -> None:
    """Control planes restart one at a time: with another one down, etcd could lose quorum."""
    leases = [lease.name for lease in cluster.record.leases if lease.role == "control-plane"]
    ill = [name for name in leases if not _well(cluster, name)]
    if ill:
        raise KubernetesError(
            "certs/servers-absent",
            f"{what} while control-plane nodes are unhealthy: {', '.join(ill)}",
            detail="each control plane restarts in turn, and the others must carry the cluster meanwhile",
            hint="sloth health",
        )


def refuse_silent(cluster: Cluster, what: str, *, detail: str, then: str) -> None:
    """Refuse a change that all nodes must get while one of them is unreachable."""
    away = [lease.name for lease in cluster.record.leases if cluster.fact(lease.name).get("kube.state") != "joined"]
    if away:
        raise KubernetesError(
            "certs/nodes-absent",
            f"{what} while nodes are unreachable: {', '.join(away)}",
            detail=detail,
            hint=f"bring them back with `sloth up`, or remove them with `sloth nodes remove {away[0]}`; then {then}",
        )


def is_server_down(fact: Facts) -> bool:
    """Whether the node has reported that its API server or etcd does not answer."""
    return "down" in (fact.get("kube.api"), fact.get("kube.etcd"))


def _well(cluster: Cluster, name: str) -> bool:
    fact = cluster.fact(name)
    return fact.get("kube.state") == "joined" and not is_server_down(fact)


@dataclass(frozen=True)
class RenewCertificates:
    """Renew all certificates of control-plane nodes except authorities, then those of workers that do not renew their own."""

    distribution: Distribution
    nodes: Sequence[str] = ()  # only these; none given = all
    expired: bool = False  # they do not work any more: nothing can get worse, so nobody else need be well
    title: str = "Renew certificates"

    def run(self, cluster: Cluster) -> PhaseRun:
        """One node after the other; each must be healthy before the next."""
        plugin = require_renewal(self.distribution)
        if not self.expired:
            refuse_absent(cluster, "cannot renew certificates")
        for node in cluster.control_plane:
            if not self.nodes or node.name in self.nodes:
                yield Each(title=f"renew certificates of {node.name}", scripts={node.name: plugin.renew(node, cluster)})
                cluster = replace(cluster, changed=cluster.changed | {node.name})
        if isinstance(plugin, RenewsWorkers) and not self.nodes:
            here = [node for node in cluster.workers if cluster.fact(node.name).get("kube.state") == "joined"]
            yield Each(
                title="renew certificates of workers", scripts={node.name: plugin.renew_worker(node, cluster) for node in here}
            )
            cluster = replace(cluster, changed=cluster.changed | {node.name for node in here})
        return (yield from RenewKubelets(self.distribution, self.nodes).run(cluster))
