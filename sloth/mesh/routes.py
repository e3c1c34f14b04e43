"""Finds the routes from one node to another: through the peer's own endpoints, or through relays. Pure functions."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from functools import cache
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network

from sloth.model.node import EMPTY, Machine, Node
from sloth.model.node_inspection_facts import Facts

AUTO_RELAY_COUNT = 3  # that `auto` chooses
_FIRST_PORT, _PORTS = 20000, 1 << 14
# Addresses that mean something else in every network: RFC 1918, RFC 6598, RFC 4193. (`is_private` counts more as private.)
_PRIVATE = tuple(map(ip_network, ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7")))
_BOTH_IP_VERSIONS = frozenset((4, 6))


def find_peer_address(peer: Node, *, seen_from: Node) -> str:
    """The address of `peer` as seen from `seen_from`; "" if there is none (`peer` is behind NAT).

    Private addresses work on a common network. If a provider names no network (existing hosts), they are tried.
    """
    here, there = seen_from.machine, peer.machine
    common = _is_same_network(here, there)
    if common and there.private_address:
        return bracket_ipv6(there.private_address)
    if is_private(there.address) and there.address == here.address and not common:  # two homes: it would call itself
        return ""
    foreign = bool(there.network) and not common
    return "" if (foreign and is_private(there.address)) or is_local(there.address) else bracket_ipv6(there.address)


def has_private_address(machine: Machine) -> bool:
    """Return whether the machine is an existing host with a `privateAddress`.

    No provider guarantees who else is on that network.
    """
    return machine.existing and bool(machine.private_address) and not machine.network


def private_endpoint(peer: Node, *, seen_from: Node, port: int) -> str:
    """Return `HOST:PORT` of `peer` on the private network that the two hosts may share; "" if they cannot share one."""
    here, there = seen_from.machine, peer.machine
    if not has_private_address(here) or not has_private_address(there):
        return ""
    if _address_ip_versions(here.private_address) != _address_ip_versions(there.private_address):
        return ""
    if here.private_address == there.private_address:  # at two sites: the packets would not leave the host
        return ""
    return f"{bracket_ipv6(there.private_address)}:{port}"


def list_direct_endpoints(peer: Node, *, seen_from: Node, port: int) -> list[str]:
    """`HOST:PORT` of all endpoints of `peer`, the most promising first."""
    private = private_endpoint(peer, seen_from=seen_from, port=port)
    others = _list_other_endpoints(peer, seen_from, port)
    # The others stay: two sites may have the same private range, and a private network may fail.
    return list(dict.fromkeys([private, *others])) if private else others


def _list_other_endpoints(peer: Node, seen_from: Node, port: int) -> list[str]:
    host, here = find_peer_address(peer, seen_from=seen_from), seen_from.machine
    ways = [f"{host}:{port}"] if host else []
    if not peer.machine.endpoints:
        return ways
    at_home = is_private(here.address) and not here.network

    def doubts(way: str) -> tuple[bool, bool]:
        return not has_ip_version_for(here, way), is_private(host_of(way)) and not at_home

    return sorted(dict.fromkeys([*ways, *peer.machine.endpoints]), key=doubts)


def has_ip_version_for(machine: Machine, way: str) -> bool:
    """Whether the machine is known to have the IP version of that endpoint."""
    return bool(_machine_ip_versions(machine) & _address_ip_versions(host_of(way)))


def is_dns_endpoint(way: str) -> bool:
    return _parse_ip(host_of(way)) is None


def is_surely_reachable(node: Node, peer: Node) -> bool:
    """Return whether `peer` can certainly reach `node`.

    A DNS name may be behind NAT, and so may a private address outside a network that both are known to share.
    """
    here = node.machine
    return bool(find_peer_address(node, seen_from=peer)) if here.network else is_public(here.address)


def sends_keepalives(node: Node, peer: Node) -> bool:
    """Return whether the node sends keepalives because it may be behind NAT.

    The address of an existing host proves nothing: it may be the router's.
    """
    return node.machine.existing or not is_surely_reachable(node, peer)


def explain_no_direct_route(one: Node, other: Node) -> str:
    """Explain why a pair may have no direct route, or return "" if it should have one."""
    if not _machine_ip_versions(one.machine) & _machine_ip_versions(other.machine):
        return "they have no IP version in common"
    if one.machine.endpoints or other.machine.endpoints:
        return ""
    if is_public(one.machine.address) and one.machine.address == other.machine.address:
        return "both are behind one router"
    if is_surely_reachable(one, other) or is_surely_reachable(other, one):
        return ""
    return "both are behind NAT"


def relays_between(one: str, other: str, relays: Sequence[str]) -> Sequence[str]:
    """Return the relays that a pair may use: only those listed before both ends, or a route could lead through itself."""
    return relays[: min((relays.index(name) for name in (one, other) if name in relays), default=len(relays))]


def relay_ports(nodes: Iterable[Node], port: int) -> dict[str, int]:
    """Map each node to the port that represents it at relays, inside the mesh.

    The port is derived from the mesh address, so it is stable.
    """
    taken, ports = {port}, {}
    for number, name in sorted((int(IPv4Address(node.mesh_address)), node.name) for node in nodes):
        own = _FIRST_PORT + number % _PORTS
        while own in taken:
            own += 1
        taken.add(own)
        ports[name] = own
    return ports


def choose_relays(
    nodes: Sequence[Node], wanted: Sequence[str] | None, before: Sequence[str], facts: Mapping[str, Facts] = EMPTY
) -> tuple[str, ...]:
    """Choose the relays. `wanted` is `spec.mesh.relays`: pool and node names, or None for `auto`, which keeps `before`."""
    if len(nodes) < 3:
        return ()
    if wanted is not None:
        return tuple(dict.fromkeys(node.name for name in wanted for node in nodes if name in (node.name, node.lease.pool)))
    if not _needs_relays([node.machine for node in nodes]):
        return ()
    # A name may be public. One that is not does no harm: nodes use a relay only while it answers.
    left = [node for node in nodes if _has_public_endpoint(node.machine)] or [
        node for node in nodes if _has_dns_address(node.machine)
    ]
    chosen: list[Node] = []

    sharing = Counter(node.machine.address for node in nodes)
    doubts = {node.name: _count_signs_of_nat(node.machine, facts.get(node.name)) for node in left}

    def rank(node: Node) -> tuple[bool, int, int, int, bool, bool]:
        machine = node.machine
        is_routers = sharing[machine.address] > 1 and not machine.endpoints
        age = before.index(node.name) if node.name in before else len(before)
        is_near = _failure_domain(node) in map(_failure_domain, chosen)
        return is_routers, -len(_machine_ip_versions(machine)), age, doubts[node.name], is_near, not node.is_control_plane

    while left and len(chosen) < AUTO_RELAY_COUNT:
        chosen.append(min(left, key=rank))
        left.remove(chosen[-1])
    return tuple(node.name for node in chosen)


def _count_signs_of_nat(machine: Machine, facts: Facts | None) -> int:
    """Count the signs that only the SSH port is forwarded to the machine. All other nodes must reach the first relay."""
    if not machine.existing or machine.endpoints:
        return 0
    has_address = facts is not None and machine.address in facts.below("ip.").values()
    return 0 if has_address else 1 + (machine.port != 22)


def _needs_relays(machines: Sequence[Machine]) -> bool:
    if any(each.existing for each in machines):
        return True
    if all(_is_same_network(machines[0], each) for each in machines):
        return False
    return not all(is_public(each.address) for each in machines) or not _BOTH_IP_VERSIONS.intersection(
        *map(_machine_ip_versions, machines)
    )


def _failure_domain(node: Node) -> tuple[str, str, str]:
    return node.lease.provider, node.machine.network, node.labels.get("topology.kubernetes.io/zone", "")


def _is_same_network(one: Machine, other: Machine) -> bool:
    return bool(one.network) and one.network == other.network


def _has_public_endpoint(machine: Machine) -> bool:
    return is_public(machine.address) or any(not is_private(host_of(way)) for way in machine.endpoints)


def _has_dns_address(machine: Machine) -> bool:
    return bool(machine.address) and _parse_ip(machine.address) is None


def _machine_ip_versions(machine: Machine) -> frozenset[int]:
    return _address_ip_versions(machine.address).union(*(_address_ip_versions(host_of(way)) for way in machine.endpoints))


def _address_ip_versions(address: str) -> frozenset[int]:
    known = _parse_ip(address)
    return _BOTH_IP_VERSIONS if known is None else frozenset((known.version,))


def host_of(way: str) -> str:
    """Return the name or address of `HOST:PORT`."""
    return way.rpartition(":")[0].strip("[]")


@cache
def _parse_ip(address: str) -> IPv4Address | IPv6Address | None:
    """The address, or None for a DNS name, which wg resolves itself (and for a machine that does not exist yet)."""
    try:
        return ip_address(address)
    except ValueError:
        return None


@cache
def is_local(address: str) -> bool:
    """Return whether only this machine can use the address, such as the loopback address of a published port."""
    known = _parse_ip(address)
    return known is not None and (known.is_loopback or known.is_unspecified or known.is_link_local)


@cache
def is_private(address: str) -> bool:
    known = _parse_ip(address)
    return known is not None and any(known in network for network in _PRIVATE)


def is_public(address: str) -> bool:
    return _parse_ip(address) is not None and not is_private(address) and not is_local(address)


@cache
def bracket_ipv6(address: str) -> str:
    known = _parse_ip(address)
    return f"[{known}]" if isinstance(known, IPv6Address) else address
