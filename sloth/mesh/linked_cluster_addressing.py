"""Links to other clusters: their addresses and peers. Pure functions.

Two clusters may have the same ranges, so a link has *transit addresses*, from 240.0.0.0/4, which exist only inside the tunnel.
They follow from names, so that each side can work out the other's without asking:

- A node has two. It calls real addresses from the even one, and a transit range from the odd one.
- A cluster has a transit range as large as its Service range. Its nodes translate one into the other.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv4Network, ip_address

from sloth.errors import ConfigError
from sloth.mesh.addressing import free_ranges
from sloth.mesh.render_wireguard_config import KEEPALIVE
from sloth.mesh.routes import is_private, is_public
from sloth.model.linked_cluster import LinkedCluster, LinkedNode
from sloth.model.node import Machine, Node
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec, LinkSpec

TRANSIT_SERVICES = IPv4Network("240.0.0.0/5")
TRANSIT_NODES = IPv4Network("248.0.0.0/6")
CANDIDATES = 8  # nodes of the other cluster among which a node chooses its way to the Services
_DNS_OFFSET = 10  # the place of a cluster's DNS in its Service range


def _hash_to_int(*words: str) -> int:
    return int.from_bytes(hashlib.sha256("/".join(words).encode()).digest()[:8])


def _pick_subnet_by_hash(pool: IPv4Network, prefix: int, *words: str) -> IPv4Network:
    return IPv4Network((int(pool[0]) + (_hash_to_int(*words) % (1 << prefix - pool.prefixlen) << 32 - prefix), prefix))


def transit_pair(cluster: str, node: str) -> IPv4Network:
    return _pick_subnet_by_hash(TRANSIT_NODES, 31, cluster, node)


def transit_range(cluster: str, services: str) -> IPv4Network:
    return _pick_subnet_by_hash(TRANSIT_SERVICES, IPv4Network(services).prefixlen, cluster)


@dataclass(frozen=True)
class Link:
    """An entry of `spec.mesh.links`, with the description of the linked cluster."""

    spec: LinkSpec
    other: LinkedCluster

    @property
    def name(self) -> str:
        return self.spec.cluster

    @property
    def services(self) -> IPv4Network:
        """The other cluster's Service range as it is routed into the tunnel."""
        return transit_range(self.name, self.other.services) if self.spec.services_as else IPv4Network(self.other.services)

    @property
    def dns(self) -> IPv4Address:
        return self.services[_DNS_OFFSET]

    @property
    def ranges(self) -> list[IPv4Network]:
        """The ranges that the link occupies in this cluster's address space."""
        texts = [self.spec.services_as] if self.spec.services_as else [self.other.pods, self.other.services]
        return [IPv4Network(text) for text in texts]

    def aliases(self) -> dict[str, IPv4Address]:
        """Map each `NAME.NAMESPACE` to its address in `servicesAs`. Hashing means that a new Service rarely moves another."""
        found: dict[str, IPv4Address] = {}
        for service in self.spec.services:
            network = IPv4Network(self.spec.services_as)
            start, size = _hash_to_int(service), network.num_addresses - 2
            places = (network[1 + (start + step) % size] for step in range(size))
            found[".".join(reversed(service.split("/")))] = next(each for each in places if each not in found.values())
        return found

    def peers(self, node: Node) -> str:
        """Render a `wg` peer for each node of the other cluster. `node` itself assigns the Service range to one peer."""
        # The public address of an existing host may be that of its router.
        is_open = is_public(node.machine.address) and not node.machine.existing
        kept = "" if is_open else f"PersistentKeepalive = {KEEPALIVE}\n"
        return "".join(self._render_peer(peer) + kept for peer in self.other.nodes)

    def _render_peer(self, peer: LinkedNode) -> str:
        pods = "" if self.spec.services_as else f", {peer.pods}"
        endpoint = f"Endpoint = {peer.endpoint}\n" if peer.endpoint else ""
        return f"[Peer]\nPublicKey = {peer.public_key}\nAllowedIPs = {transit_pair(self.name, peer.name)}{pods}\n{endpoint}"

    def list_service_gateways(self, node: Node) -> list[IPv4Address]:
        """List the peers that may carry this node's traffic to Services.

        Peers with an endpoint come first, in a different order for each node.
        """
        ordered = sorted(self.other.nodes, key=lambda peer: (not peer.endpoint, _hash_to_int(node.name, peer.name)))
        return [transit_pair(self.name, peer.name)[0] for peer in ordered[:CANDIDATES]]


def read_linked_clusters(record: Record) -> dict[str, LinkedCluster]:
    return {each["name"]: LinkedCluster.from_dict(each) for each in record.links}


def list_active_links(spec: ClusterSpec, record: Record) -> list[Link]:
    """The links of the spec whose clusters are known and have nodes."""
    known = read_linked_clusters(record)
    return [Link(each, known[each.cluster]) for each in spec.mesh.links if each.cluster in known and known[each.cluster].nodes]


def check_links(
    spec: ClusterSpec, record: Record, links: Sequence[Link], networks: Iterable[str] = (), hosts: Iterable[Machine] = ()
) -> None:
    """Raise ConfigError if a link would use an address or a key that is already in use.

    `networks` are the providers' networks. `hosts` are the existing hosts with their real addresses, because the spec may name
    hosts by alias.
    """
    own = {"pods": spec.network.pods, "Services": spec.network.services, "mesh": spec.mesh.cidr}
    taken = {IPv4Network(text): f"the {what} of {spec.name}" for what, text in own.items()}
    taken |= {IPv4Network(address): f"the host {address}" for address in _list_private_addresses(hosts)}
    taken |= {IPv4Network(text, strict=False): f"the machines' network {text}" for text in networks}
    for link in links:
        for wanted in link.ranges:
            if clash := next((each for each in taken if each.overlaps(wanted)), None):
                raise _overlap_error(link, wanted, taken[clash], [*taken, *(each for other in links for each in other.ranges)])
        taken |= dict.fromkeys(link.ranges, f"the link to {link.name}")
    owners: dict[object, str] = {}
    for value, owner in _list_unique_values(spec, record, links):
        if owners.setdefault(value, owner) != owner:
            raise ConfigError(
                "mesh/link-conflict",
                f"{owners[value]} and {owner} have the same key or transit address",
                detail=str(value),
                where="spec.mesh.links",
                hint="remove one of the two; a node with another name gets another address and key",
            )


def _list_private_addresses(hosts: Iterable[Machine]) -> Iterator[str]:
    for address in (address for host in hosts for address in (host.address, host.private_address)):
        if is_private(address) and ip_address(address).version == 4:
            yield address


def _list_unique_values(spec: ClusterSpec, record: Record, links: Sequence[Link]) -> Iterator[tuple[object, str]]:
    """Yield the keys, transit addresses and Service ranges that must be unique, each with its owner."""
    own = {lease.name: record.node(lease.name).mesh_public_key for lease in record.leases}
    for cluster, keys in [(spec.name, own), *((link.name, link.other.keys) for link in links)]:
        for name, key in keys.items():
            yield from ((value, f"node {name} of {cluster}") for value in (key, transit_pair(cluster, name)) if value)
    yield from ((client.public_key, f"client {client.name}") for client in spec.mesh.clients)
    for link in links:
        first = next(each.services for each in links if each.services.overlaps(link.services))
        yield first, f"cluster {link.name}"


def _overlap_error(link: Link, wanted: IPv4Network, owner: str, taken: Sequence[IPv4Network]) -> ConfigError:
    free = next(free_ranges(taken), "a free range")
    more = "" if link.spec.services else ", and list the Services to reach, as in `services: [shop/db]`"
    return ConfigError(
        "mesh/link-overlap",
        f"the link to {link.name} needs {wanted}, which overlaps {owner}",
        detail="" if link.spec.services_as else "with `servicesAs`, a link reaches listed Services whatever the ranges are",
        where="spec.mesh.links",
        hint=f"set `servicesAs: {free}` in this link{more}",
    )
