"""Releases the pod CIDRs that restored Nodes had at the time of the backup. A node that was added again may have another CIDR."""

from __future__ import annotations

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Ask, Do, Retry, Script, run_step

_RETRY = Retry(attempts=10, delay=3.0, reason="the API server has just started")
_COLUMNS = "'{range .items[*]}{.metadata.name}={.spec.podCIDR} {end}'"


def delete_nodes_with_old_cidr(kubectl: str, server: str, cluster: Cluster) -> Script[None]:
    """Delete the restored Node objects whose immutable pod CIDR is outdated. The nodes register again when they rejoin.

    The restored `server` is skipped: the distribution has already handled that Node, whose deletion may remove the only etcd
    member.
    """
    read = Ask(title="read the restored pod CIDRs", run=f"{kubectl} get nodes -o jsonpath={_COLUMNS}", retry=_RETRY)
    listed = yield from run_step(read)
    restored = dict(pair.split("=") for pair in listed.out.split())
    for node in cluster.nodes:
        if restored.get(node.name) in (None, node.lease.pod_cidr):
            continue
        if restored[node.name] and node.name != server:
            # It waits for finalizers: a kubelet that finds its Node does not create one.
            yield Do(
                title=f"delete the Node {node.name}, which has a former pod CIDR",
                run=f"{kubectl} delete node {node.name} --ignore-not-found --timeout=30s",
                retry=_RETRY,
                hint="sloth backup restore",
            )
        if cluster.spec.network.cni == "cilium":
            agent = f"-n kube-system -l k8s-app=cilium --field-selector spec.nodeName={node.name}"
            yield Do(
                title=f"restart Cilium on {node.name}, which may have read the former pod CIDR",
                run=f"{kubectl} delete pods {agent} --wait=false",
                retry=_RETRY,
                hint="sloth backup restore",
            )
