"""Finds free mesh addresses and pod networks, lowest first. Pure functions, linear in the number of nodes."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from ipaddress import IPv4Address, IPv4Network

POD_PREFIX = 24  # prefix length of one node's pod network


def free_mesh_addresses(cidr: str, taken: Iterable[str]) -> Iterator[str]:
    """Free host addresses of the mesh, lowest first."""
    used = set(taken)
    return (text for text in map(str, IPv4Network(cidr).hosts()) if text not in used)


def free_pod_cidrs(cidr: str, taken: Iterable[str]) -> Iterator[str]:
    """Free pod networks (/24), lowest first; none if the whole network is smaller."""
    network = IPv4Network(cidr)
    if network.prefixlen > POD_PREFIX:
        return iter(())
    used = set(taken)
    size = 1 << (32 - POD_PREFIX)
    first, last = int(network.network_address), int(network.broadcast_address)
    names = (f"{IPv4Address(start)}/{POD_PREFIX}" for start in range(first, last, size))
    return (text for text in names if text not in used)


def count_max_nodes(mesh: str, pods: str) -> tuple[int, int]:
    """Number of nodes that fit into the mesh network and the pod network."""
    room, pod_network = IPv4Network(mesh), IPv4Network(pods)
    hosts = room.num_addresses - 2 if room.prefixlen < 31 else room.num_addresses
    return hosts, 1 << (POD_PREFIX - pod_network.prefixlen) if pod_network.prefixlen <= POD_PREFIX else 0


def is_in_network(address: str, cidr: str) -> bool:
    """Whether an address or a network is inside a network."""
    return IPv4Network(address).subnet_of(IPv4Network(cidr))


def free_ranges(taken: Sequence[IPv4Network]) -> Iterator[IPv4Network]:
    """Yield the free /16 networks from 10.142.0.0 on, which are far from the defaults of sloth, Kubernetes and clouds."""
    networks = (IPv4Network(f"10.{number}.0.0/16") for number in range(142, 240))
    return (each for each in networks if not any(each.overlaps(other) for other in taken))
