"""Determines which cluster owns an existing host, and whether installing a node would damage anything on the host.

All functions are pure. The facts come from `node_setup/files/host-use.sh`.
"""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Network

from sloth.errors import HostTakenError, SlothError, StepError
from sloth.mesh.interface_name_and_paths import SHARED, layout_of
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_inspection_facts import Facts
from sloth.node_setup.file_templates import HOSTING
from sloth.node_setup.pod_network import CONF_DIR, get_cni_config_path
from sloth.node_setup.track_and_undo_host_changes import HAS_CONTAINERD, UNINSTALL, format_owner_line

# Maps each kind of conflict to a description and to advice.
_CONFLICT_TEXTS = {
    "kubernetes": ("Kubernetes of its own", "uninstall it with the tool that installed it, or use another host"),
    "etcd": ("data of an etcd of its own", "move that directory elsewhere, or use another host"),
    "cni": ("a container network of its own, which pods would get", "remove it, or rename its file to begin with `90-`"),
    "wireguard": ("a WireGuard interface or key where this cluster keeps its mesh", "give the host's own another name"),
}


def build_host_ownership_query(node: Node, cluster: Cluster) -> str:
    """Return the shell script that prints the `host.*` facts, or "" for a machine that sloth created."""
    if not node.machine.existing:
        return ""
    layout = layout_of(cluster.record)
    return HOSTING.text(
        "host-use.sh",
        CONTAINERD=HAS_CONTAINERD,
        ETCD="/var/lib/etcd/*/member" if node.is_control_plane else "",
        # The container runtime uses the first CNI file in alphabetical order. Other pod networks choose their own file names.
        CNI=get_cni_config_path() if cluster.spec.network.cni == "mesh" else f"{CONF_DIR}/11",
        INTERFACE=layout.interface,
        KEY=layout.private_key,
    )


def is_owned_by_this_cluster(node: Node, facts: Facts, cluster: Cluster) -> bool:
    """Return whether this cluster has made changes to the host."""
    if noted := facts.get("host.owner"):
        return noted == format_owner_line(node, cluster)
    # Older versions of sloth recorded only the node's name.
    return facts.get("host.unnoted") == node.name and layout_of(cluster.record) == SHARED


def describe_other_owner(node: Node, facts: Facts, cluster: Cluster) -> str:
    """Describe the other node that the host belongs to, or return "" if the host is unused or is this node."""
    if is_owned_by_this_cluster(node, facts, cluster):
        return ""
    if own_node := _read_marker_node_name(node, facts, cluster):
        return f"this cluster as node {own_node}"
    if noted := facts.get("host.owner").split():
        return f"another cluster, {noted[0]}, as node {' '.join(noted[1:2])}"
    return f"another cluster as node {other}" if (other := facts.get("host.unnoted")) else ""


def _read_marker_node_name(node: Node, facts: Facts, cluster: Cluster) -> str:
    """Return the node name in the host's ownership marker if the marker is from this cluster, or "" otherwise."""
    noted = facts.get("host.owner").split()
    return " ".join(noted[1:2]) if noted[2:] == format_owner_line(node, cluster).split()[2:] else ""


def find_host_conflicts(node: Node, facts: Facts, cluster: Cluster) -> Iterator[SlothError]:
    """Yield the reasons why the host cannot safely become this node."""
    if other := describe_other_owner(node, facts, cluster):
        by_hand = f"; if its state is lost, `sudo {UNINSTALL}` on the host deletes the node" if facts.get("host.owner") else ""
        error = HostTakenError(
            "node/other-owner",
            f"{node.name}: the host belongs to {other}",
            detail=f"nothing was changed; remove it from there first{by_hand}",
            where=node.name,
            hint="sloth state list",
        )
        error.own_node = _read_marker_node_name(node, facts, cluster)
        yield error
        return
    uses = facts.below("host.uses.")
    # Another Kubernetes installation explains all the other conflicts, so report only that.
    for kind, path in ({"kubernetes": uses["kubernetes"]} if "kubernetes" in uses else uses).items():
        what, advice = _CONFLICT_TEXTS[kind]
        yield StepError(
            "node/in-use",
            f"{node.name}: the host has {what}: {path}",
            detail=f"nothing of it was changed; {advice}",
            where=node.name,
            hint=f"sloth ssh {node.name} -- ls -ld {path}",
        )
    if "kubernetes" not in uses:
        yield from _find_network_overlaps(node, facts, cluster)


def _find_network_overlaps(node: Node, facts: Facts, cluster: Cluster) -> Iterator[SlothError]:
    """Yield an error for each host network that lies inside one of the cluster's ranges, because the cluster would take it over.

    A wider route is allowed, because it loses only the overlapping part.
    """
    spec = cluster.spec
    ranges = {
        "spec.mesh.cidr": spec.mesh.cidr,
        "spec.network.pods": spec.network.pods,
        "spec.network.services": spec.network.services,
    }
    for route, device in facts.below("host.route.").items():
        for field, cidr in ranges.items():
            if IPv4Network(route, strict=False).subnet_of(IPv4Network(cidr, strict=False)):
                yield StepError(
                    "node/network-overlap",
                    f"{node.name}: its network {route} on {device} lies in {field}, {cidr}",
                    detail=f"nothing was changed; choose another range for {field}, or change the host's network",
                    where=node.name,
                    hint=f"sloth ssh {node.name} -- ip -4 route",
                )
