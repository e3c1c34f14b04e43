"""Chooses the nodes whose addresses a site's DNS records should name, if no load balancer is in front of the nodes."""

from __future__ import annotations

from collections.abc import Mapping

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.spec import ClusterSpec, PoolSpec
from sloth.node_setup.labels_taints_kubelet_config import taints

_MAX_RECORDS = 10  # more add no safety, and a DNS response should fit into one packet


def rank_lifetime(pool: PoolSpec) -> tuple[bool, ...]:
    """Return a sort key that puts the pools with the longest-lived machines first."""
    return bool(pool.options.get("spot")), bool(pool.autoscale), bool(pool.autoscale and not pool.autoscale.min)


def choose_ingress_node(cluster: Cluster, selector: Mapping[str, str]) -> Node | None:
    """Return the best node that runs the ingress controller: public, without taints, and as long-lived as possible."""
    lifetimes = {pool.name: rank_lifetime(pool) for pool in cluster.spec.pools}

    def rank(node: Node) -> tuple[bool, ...]:
        reach = (not _is_selected(node, selector), node.is_control_plane, bool(node.taints), cluster.is_private(node))
        return _is_leaving_or_unaddressed(node, cluster), *reach, *lifetimes.get(node.lease.pool, (True, True, True))

    return min(cluster.nodes, key=rank, default=None)


def choose_ingress_nodes(cluster: Cluster, selector: Mapping[str, str]) -> list[Node]:
    """Return the best node, and the other lasting nodes that run the ingress controller and are as easy to reach."""
    best = choose_ingress_node(cluster, selector)
    if best is None:
        return []
    lasting = {pool.name for pool in cluster.spec.pools if not any(rank_lifetime(pool))}
    others = [node for node in cluster.nodes if node.name != best.name and node.lease.pool in lasting]
    serving = [node for node in others if _is_selected(node, selector) and not taints(node, cluster)]
    alike = [
        node
        for node in serving
        if not _is_leaving_or_unaddressed(node, cluster) and cluster.is_private(node) == cluster.is_private(best)
    ]
    return [best, *alike][:_MAX_RECORDS]


def _is_selected(node: Node, selector: Mapping[str, str]) -> bool:
    return selector.items() <= {**node.labels, "sloth.dev/pool": node.lease.pool}.items()


def _is_leaving_or_unaddressed(node: Node, cluster: Cluster) -> bool:
    return not node.machine.address or cluster.record.node(node.name).leaving


def count_permanent_nodes(spec: ClusterSpec, *, with_tainted: bool = False) -> int:
    """Count the nodes that can run ordinary pods. An autoscaled pool counts with its minimum size."""
    has_workers = any(pool.role == "worker" and pool.most for pool in spec.pools)
    count = 0
    for pool in spec.pools:
        takes_pods = pool.role == "worker" or pool.schedulable or not has_workers
        is_untainted = all(taint.endswith(":PreferNoSchedule") for taint in pool.taints)
        if with_tainted or (takes_pods and is_untainted):
            count += pool.autoscale.min if pool.autoscale else pool.count
    return count
