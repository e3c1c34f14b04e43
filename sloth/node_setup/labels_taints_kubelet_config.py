"""A node's labels, taints and kubelet settings."""

from __future__ import annotations

from collections.abc import Mapping
from ipaddress import ip_network
from typing import Any

from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.node_setup.file_templates import merged
from sloth.node_setup.hardening import KUBELET_LEASE, hardened_kubelet
from sloth.node_setup.kubelet_defaults import (
    choose_disk_limits,
    choose_memory_eviction,
    choose_shutdown_periods,
    choose_system_reserved,
    has_reserve,
)

ROLE_LABEL = "node-role.kubernetes.io/control-plane"
CONTROL_PLANE_TAINT = {"key": ROLE_LABEL, "effect": "NoSchedule"}
RESOLVER = "/run/sloth/resolv.conf"  # made by sloth-pod-dns: which resolver pods get for names outside the cluster


def kubelet_settings(node: Node, cluster: Cluster, ours: Mapping[str, Any]) -> dict[str, Any]:
    """KubeletConfiguration fields of this node, by precedence: pool, cluster, machine, hardening, distribution, reserve."""
    # A leaving node may be of a pool that the spec no longer has. Its steps are only compared.
    of_pool = next((pool.kubelet for pool in cluster.spec.pools if pool.name == node.lease.pool), {})
    # The kubelet registers its node with it. Later it could be given once, but never changed.
    known = {"providerID": node.machine.provider_id} if node.machine.provider_id else {}
    defaults = merged(KUBELET_LEASE, ours, hardened_kubelet(cluster))
    given = merged(defaults, node.machine.profile.kubelet, cluster.spec.kubernetes.kubelet, of_pool, known)
    if not node.machine.profile.shared_kernel:  # a container shares its disk
        given = merged(choose_disk_limits(cluster.fact(node.name), given), given)
    if not has_reserve(node, cluster):
        return given
    memory = cluster.fact(node.name).get("memory")
    size = int(memory) if memory.isdecimal() else 0
    reserve = choose_system_reserved(cluster.spec, node.role, size, given, full=cluster.record.evicts_for_memory)
    return merged(reserve, choose_memory_eviction(cluster.record, given), choose_shutdown_periods(given), given)


def list_node_port_networks(cluster: Cluster) -> list[str]:
    """Return the networks on which NodePorts listen.

    These are the mesh, the clouds' private networks (for load balancers), and the networks in the spec. The list is empty if
    kube-proxy's default is equivalent: with nftables, the default is the node's mesh address. In iptables mode, or with Cilium in
    place of kube-proxy, the default would be every address.
    """
    private = [node.machine.private_address for node in cluster.nodes if node.machine.provider_id]
    # A network that is smaller is private all the same. The file must not change with each node.
    networks = sorted({str(ip_network(f"{address}/16", strict=False)) for address in private if address})
    kube_proxy = cluster.spec.network.kube_proxy
    if not networks and kube_proxy.is_default:
        return []
    return list(dict.fromkeys([cluster.spec.mesh.cidr, *networks, *kube_proxy.node_port_addresses]))


def kubelet_file(settings: Mapping[str, Any]) -> str:
    """Render a KubeletConfiguration with these fields as YAML."""
    return yaml_text({"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", **settings})


def parse_taint(text: str) -> dict[str, str]:
    """Convert `key=value:Effect` or `key:Effect` to the API's format."""
    rest, _, effect = text.rpartition(":")
    key, _, value = rest.partition("=")
    return {"key": key, **({"value": value} if value else {}), "effect": effect}


def format_taint(each: Mapping[str, str]) -> str:
    """Convert a taint to kubectl's format: `key=value:Effect`."""
    value = f"={each['value']}" if each.get("value") else ""
    return f"{each['key']}{value}:{each['effect']}"


def taints(node: Node, cluster: Cluster) -> list[dict[str, str]]:
    """Taints of this node."""
    own = [parse_taint(each) for each in node.taints]
    return own if accepts_ordinary_pods(node, cluster) else [*own, dict(CONTROL_PLANE_TAINT)]


def accepts_ordinary_pods(node: Node, cluster: Cluster) -> bool:
    """Return whether the node runs ordinary pods. A control-plane node does if its pool says so, or if there are no workers."""
    if not node.is_control_plane or not has_workers(cluster):
        return True
    return any(pool.schedulable for pool in cluster.spec.pools if pool.name == node.lease.pool)


def has_workers(cluster: Cluster) -> bool:
    """Return whether the cluster has workers. An autoscaled pool counts, because its nodes are created when a pod needs them."""
    return bool(cluster.workers) or any(pool.autoscale for pool in cluster.spec.pools)


def get_node_labels(node: Node, *, role: bool = True) -> dict[str, str]:
    """Return the node's labels. With `role` false, the role label is omitted, because the distribution sets it itself."""
    mark = {ROLE_LABEL: ""} if role and node.is_control_plane else {}
    return {**node.labels, **mark, "sloth.dev/pool": node.lease.pool}


def own_labels(node: Node) -> list[str]:
    """Return, as `key=value`, the labels that a kubelet may set itself (NodeRestriction). A later step sets the others."""
    return [f"{key}={value}" for key, value in sorted(get_node_labels(node).items()) if not _is_reserved_label(key)]


def _is_reserved_label(label: str) -> bool:
    domain = label.partition("/")[0]
    return "/" in label and (domain.endswith("kubernetes.io") or domain.endswith("k8s.io"))
