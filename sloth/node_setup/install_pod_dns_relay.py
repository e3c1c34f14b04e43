"""Installs the relay through which a node's pods resolve names outside the cluster."""

from __future__ import annotations

from ipaddress import IPv4Network

from sloth.model.node import Node
from sloth.model.node_step_types import Put, Step
from sloth.model.spec import NetworkSpec
from sloth.node_setup.file_templates import HOSTING
from sloth.node_setup.labels_taints_kubelet_config import RESOLVER
from sloth.node_setup.systemd_unit import Unit

DNS_UNIT = "sloth-pod-dns"
RELAY_PORT = 6448
RELAY_SCRIPT = "/usr/local/lib/sloth/pod-dns"
RESOLVER_HEADER = "# Written by sloth-pod-dns."
# The relay creates this marker if pods on the node may still use another resolver. A reboot recreates those pods.
OUTDATED_MARK = "/run/sloth/dns.outdated"


def pod_dns_steps(node: Node, network: NetworkSpec) -> list[Step]:
    """Return the steps that write the relay with the settings of `spec.network.resolver`, and start the relay."""
    resolver = network.resolver
    script = HOSTING.text(
        "pod-dns.pl",
        ADDRESS=node.mesh_address,
        PORT=str(RELAY_PORT),
        PODS=network.pods,
        CLUSTER_DNS=str(IPv4Network(network.services, strict=False)[10]),
        SERVERS=" ".join(resolver.servers),
        ZONES=" ".join("=".join([zone, *servers]) for zone, servers in sorted(resolver.zones.items())),
        SEARCH="undef" if resolver.search is None else f"[qw({' '.join(resolver.search)})]",
        RESOLVER=RESOLVER,
        HEADER=RESOLVER_HEADER,
        OUTDATED=OUTDATED_MARK,
    )
    unit = Unit(name=DNS_UNIT, reads=[RELAY_SCRIPT], binary=RELAY_SCRIPT)
    return [Put(path=RELAY_SCRIPT, content=script, mode=0o755), *unit.steps()]
