"""Removes the external addresses that `nodePortAddresses` gave to nodes.

The supervisor copies `node-external-ip` to an annotation, and leaves it there when the key goes (k3s-io/k3s pkg/agent/run.go,
updateAddressAnnotations). Ingresses would go on showing that address.
"""

from __future__ import annotations

from sloth.k3s_family.variant import K3sVariant
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Ask, Do, Retry, Script, run_step
from sloth.node_setup.kube_proxy import find_lan_address

_API_RETRY = Retry(attempts=5, delay=3.0, reason="the API server may have just started")


def remove_stale_addresses(cluster: Cluster, variant: K3sVariant) -> Script[None]:
    """Delete a node's external-ip annotation if it has the machine's address, unless the spec or an owner's file sets it."""
    kubectl = f"kubectl {variant.admin.quick}"
    prefix = rf".metadata.annotations.{variant.name}\.io"
    row = rf'{{.metadata.name}}={{{prefix}/external-ip}} {{{prefix}/node-args}}{{"\n"}}'
    read = f"{kubectl} get nodes -o jsonpath='{{range .items[*]}}{row}{{end}}'"
    result = yield from run_step(Ask(title="read the nodes' external addresses", run=read, retry=_API_RETRY))
    without_key = {line.partition(" ")[0] for line in result.out.splitlines() if "--node-external-ip" not in line}
    for node in cluster.nodes:
        # The facts still have a `privateAddress` that has left the spec.
        seen = cluster.fact(node.name).below("ip.").values() if node.machine.existing else ()
        own = {f"{node.name}={address}" for address in (node.machine.address, node.machine.private_address, *seen) if address}
        if own & without_key and not find_lan_address(node, cluster):
            remove = f"{kubectl} annotate node {node.name} {variant.name}.io/external-ip- >/dev/null"
            yield Do(title=f"remove the external address of {node.name}", run=remove, retry=_API_RETRY, hint="sloth up")
