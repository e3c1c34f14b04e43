"""Gives two linked local clusters a shared Docker network for WireGuard, because Docker isolates networks from each other."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AbstractContextManager
from ipaddress import IPv4Address

from sloth.api import ClusterSpec, hold_flock

from . import network
from .docker import Docker
from .image import cache_folder
from .labels import CLUSTER, Container

_PREFIX = "sloth-link."
_LABEL = "sloth.link."  # followed by the name of each of the two clusters
_ADDRESSES_PER_CLUSTER = 512  # addresses for each cluster


def _link_network_name(one: str, other: str) -> str:
    return _PREFIX + ".".join(sorted((one, other)))


def _get_linked_clusters(node: Container) -> set[str]:
    names = [each.removeprefix(_PREFIX) for each in node.networks.split(",") if each.startswith(_PREFIX)]
    return {cluster for name in names for cluster in name.split(".")} - {node.cluster}


def _build_label_filters(*clusters: str) -> list[str]:
    return [word for cluster in clusters for word in ("--filter", f"label={_LABEL}{cluster}")]


def _address(docker: Docker, node: Container, other: str) -> str:
    """Return the node's address in the network shared with `other`. The address is fixed, so it survives restarts."""
    offset = int(IPv4Address(node.address)) % _ADDRESSES_PER_CLUSTER + (_ADDRESSES_PER_CLUSTER if node.cluster > other else 0)
    return "".join(str(subnet[offset]) for subnet in network.subnets(docker, *_build_label_filters(node.cluster, other)))


def addresses(docker: Docker, node: Container) -> dict[str, str]:
    """Map each linked cluster to the node's address in the network shared with that cluster."""
    return {other: _address(docker, node, other) for other in sorted(_get_linked_clusters(node))}


def changes(docker: Docker, spec: ClusterSpec, nodes: Sequence[Container]) -> list[tuple[Container, str, bool]]:
    """List the pending link changes, each as the node, the other cluster, and whether the node joins or leaves their network."""
    wanted = {link.cluster for link in spec.mesh.links if not link.file}
    local = {name for name in wanted if docker.call("network", "ls", "--quiet", "--filter", f"label={CLUSTER}={name}").strip()}
    return [(node, other, other in local) for node in nodes for other in sorted(local ^ _get_linked_clusters(node))]


def follow(docker: Docker, spec: ClusterSpec, nodes: Sequence[Container]) -> bool:
    """Connect the nodes to the link networks in the spec, and disconnect them from the others. Returns whether a node changed."""
    todo = changes(docker, spec, nodes)
    if not todo:
        return False
    with _alone():
        _remove_unused_networks(docker, spec.name)  # nobody can join while two networks have one name
        for node, other, joins in todo:
            if joins:
                _connect_node(docker, spec, node, other)
            else:
                docker.call("network", "disconnect", _link_network_name(spec.name, other), node.id)
        _remove_unused_networks(docker, spec.name)
    return True


def _connect_node(docker: Docker, spec: ClusterSpec, node: Container, other: str) -> None:
    name = _link_network_name(spec.name, other)
    if not network.subnets(docker, *_build_label_filters(spec.name, other)):
        # Internal, so that a node's default route and published ports stay where they are.
        network.create(docker, spec, name, "--internal", "--label", _LABEL + spec.name, "--label", _LABEL + other)
    docker.call("network", "connect", "--ip", _address(docker, node, other), name, node.id)


def remove_unused_networks(docker: Docker, cluster: str) -> None:
    """Remove the cluster's unused link networks. Of two linked clusters, the last to leave removes their network."""
    with _alone():
        _remove_unused_networks(docker, cluster)


def _remove_unused_networks(docker: Docker, cluster: str) -> None:
    """Remove the link networks that no container uses. Docker itself would remove the network of a stopped container."""
    for line in docker.call("network", "ls", *_build_label_filters(cluster), "--format", "{{.ID}} {{.Name}}").splitlines():
        ident, name = line.split()
        if not docker.call("ps", "--all", "--quiet", "--filter", f"network={name}").strip():
            docker.attempt("network", "rm", ident)


def _alone() -> AbstractContextManager[None]:
    """Lock the link networks.

    Both clusters may run `up` at once, and Docker before 25 would create two networks with one name.
    """
    return hold_flock(cache_folder() / "links.lock")
