"""Translates `spec.network.kubeProxy` into settings and steps for a node, in every distribution."""

from __future__ import annotations

from ipaddress import IPv4Address, IPv4Network
from typing import Any

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Do, Step, Wait
from sloth.node_setup.file_templates import merged
from sloth.node_setup.labels_taints_kubelet_config import list_node_port_networks
from sloth.node_setup.network_cleanup import build_kube_proxy_cleanup
from sloth.node_setup.node_markers import read_mark

MARK = "kube-proxy"  # on nodes whose kube-proxy may have other settings than the default ones
_SEEN = "/run/sloth/rules.services"  # with this file, files/pod-network.sh takes a missing table for a loss


def has_kube_proxy_field(cluster: Cluster) -> bool:
    """Return whether the spec sets `kubeProxy`, or its removal is not finished."""
    is_marked = any(read_mark(MARK, cluster.fact(node.name)) for node in cluster.nodes)
    return is_marked or not cluster.spec.network.kube_proxy.is_default


def kube_proxy_settings(node: Node, cluster: Cluster) -> dict[str, Any]:
    """Return KubeProxyConfiguration fields, by precedence: spec, machine, record."""
    kube_proxy, mode = cluster.spec.network.kube_proxy, _find_mode(node, cluster)
    is_iptables_chosen = _is_iptables_chosen(node, cluster)
    networks = list_node_port_networks(cluster)
    if is_iptables_chosen and not networks:  # this mode would open NodePorts on every address, public ones too
        networks = [cluster.spec.mesh.cidr]
    ports = {"nodePortAddresses": networks} if networks else {}
    settings = merged({"mode": mode, **ports}, node.machine.profile.kube_proxy, {"mode": mode})
    if is_iptables_chosen or (mode == "iptables" and not kube_proxy.is_default):
        # Else 0.0.0.0/0 would turn on route_localnet, with which neighbours can address the node's loopback.
        return merged(settings, {"iptables": {"localhostNodePorts": False}})
    return settings


def may_have_kube_proxy_table(node: Node, cluster: Cluster) -> bool:
    """Return whether the node may have kube-proxy's nftables table."""
    return cluster.spec.network.kube_proxy.enabled and not _is_iptables_chosen(node, cluster)


def _find_mode(node: Node, cluster: Cluster) -> str:
    asked = cluster.spec.network.kube_proxy.mode
    if asked != "auto":
        return asked
    return str(node.machine.profile.kube_proxy.get("mode", cluster.record.kube_proxy_mode))


def _is_iptables_chosen(node: Node, cluster: Cluster) -> bool:
    """Whether the spec or the record asks for iptables. A machine whose kernel forces it keeps the settings that it has."""
    is_up_to_machine = cluster.spec.network.kube_proxy.mode == "auto" and "mode" in node.machine.profile.kube_proxy
    return _find_mode(node, cluster) == "iptables" and not is_up_to_machine


def find_lan_address(node: Node, cluster: Cluster) -> str:
    """Return the machine's address in one of `nodePortAddresses`; "" if none is known."""
    networks = [IPv4Network(text) for text in cluster.spec.network.kube_proxy.node_port_addresses]
    for text in (node.machine.address, node.machine.private_address):
        try:
            address = IPv4Address(text)
        except ValueError:  # a name, or IPv6
            continue
        if not address.is_loopback and any(address in network for network in networks):
            return text
    return ""


def remove_unused_rules(node: Node, cluster: Cluster) -> list[Step]:
    """Return the steps that delete an earlier kube-proxy's rules. A running kube-proxy deletes its other mode's rules itself."""
    kube_proxy = cluster.spec.network.kube_proxy
    if may_have_kube_proxy_table(node, cluster):
        return []
    forget = Do(title="stop watching kube-proxy's table", unless=f"[ ! -e {_SEEN} ]", run=f"rm -f {_SEEN}", hint="sloth up")
    if kube_proxy.enabled:
        return [forget]
    running = "pgrep --ns 1 --nslist net -ax kube-proxy"
    hint = f"sloth ssh {node.name} -- nft list tables"
    has_rules = "nft list tables | grep -q ' kube-proxy$' || iptables -w -t nat -S KUBE-SERVICES >/dev/null 2>&1"
    return [
        Wait(title="wait until kube-proxy has stopped", until=f"! {running}", timeout=120.0, diagnose=running, hint=hint),
        Do(title="delete kube-proxy's rules", unless=f"! {{ {has_rules}; }}", run=build_kube_proxy_cleanup(), hint=hint),
        forget,
    ]
