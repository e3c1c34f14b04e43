"""The nftables tables that limit and translate the traffic of linked clusters and clients. Pure functions."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from ipaddress import IPv4Network

from sloth.mesh.interface_name_and_paths import layout_of
from sloth.mesh.linked_cluster_addressing import TRANSIT_NODES, Link, transit_pair, transit_range
from sloth.mesh.wireguard_client_config import client_address, client_range
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.detect_node_local_dns import has_dns_cache
from sloth.model.node import Node
from sloth.node_setup.local_api_load_balancer import API_PORT

TABLE = "ip sloth_guests"
GUARD = "ip sloth_guard"
_MATCH_ODD_TRANSIT = (
    f"& {TRANSIT_NODES.netmask + 1} == {TRANSIT_NODES[1]}"  # matches the transit addresses that call transit ranges
)
_MATCH_NODE_ADDRESS = (
    "& 0.0.0.255 == { 0.0.0.0, 0.0.0.1, 0.0.0.255 }"  # a node's own address in its pod range, and the broadcasts
)


def render_guest_table(node: Node, cluster: Cluster, links: Sequence[Link]) -> str:
    """Render the input for `nft -f` that replaces the guest table in one transaction."""
    dev = f'"{layout_of(cluster.record).interface}"'
    services = IPv4Network(cluster.spec.network.services)
    transit = transit_range(cluster.spec.name, cluster.spec.network.services)
    # Without state, and outside of connection tracking: kube-proxy needs the connection's one translation for itself.
    inward = (
        f"iifname {dev} ip saddr {_MATCH_ODD_TRANSIT} ip daddr {transit} "
        f"ip daddr set ip daddr & {transit.hostmask} | {services[0]}"
    )
    outward = (
        f"oifname {dev} ip daddr {_MATCH_ODD_TRANSIT} ip saddr {services} "
        f"ip saddr set ip saddr & {transit.hostmask} | {transit[0]}"
    )
    own = transit_pair(cluster.spec.name, node.name)[0]
    to_alias = "dnat to ip daddr map @aliases"
    # An alias without a Service, or a pod of a node that is not linked yet: they would take the default route, in clear.
    refused = [f"ip daddr {_render_set(link.ranges)} oifname != {dev} reject" for link in links]
    if cluster.spec.mesh.clients:  # they only call
        refused.append(f"oifname {dev} ip daddr {client_range(cluster.spec.mesh.cidr)} ct direction original drop")
    chains = [
        _render_chain("translate", "filter hook prerouting priority raw", [inward]),
        _render_chain("translate_back", "filter hook postrouting priority 200", [outward]),
        _render_chain(
            "destination",
            "nat hook prerouting priority -101",
            [f"iifname {dev} ip daddr {own} icmp type echo-request dnat to {node.mesh_address}", f"iifname != {dev} {to_alias}"],
        ),
        _render_chain("own_destination", "nat hook output priority -101", [to_alias]),
        _render_chain("refuse", "filter hook forward priority -1", refused),
        _render_chain("own_refuse", "filter hook output priority -1", refused),
        _render_chain("source", "nat hook postrouting priority 99", _snat_rules(node, cluster, links)),
        _render_filter_chains(node, cluster, links),
    ]
    aliases = "  map aliases { typeof ip daddr : ip daddr; }\n"  # `type` can crash kube-proxy: see sloth-mesh-watch
    return f"table {TABLE} {{}}\ndelete table {TABLE}\ntable {TABLE} {{\n{aliases}{''.join(chains)}}}\n"


def render_flush_proof_filter(node: Node, cluster: Cluster, links: Sequence[Link]) -> str:
    """Render a second copy of the filter in a table owned by the process that loads it, which `nft flush ruleset` skips."""
    head = f"table {GUARD} {{\n  flags owner\n"
    return f"{head}}}\ndelete table {GUARD}\n{head}{_render_filter_chains(node, cluster, links)}}}\n"


def _render_filter_chains(node: Node, cluster: Cluster, links: Sequence[Link]) -> str:
    """Render the filter chains. They run after kube-proxy, so that the original and the final destination are both known."""
    arrive = (f'iifname "{layout_of(cluster.record).interface}" {each} goto guest' for each in _guest_source_matches(cluster))
    return _render_chain("guest", "", _guest_access_rules(node, cluster, links)) + _render_chain(
        "arrive", "filter hook prerouting priority -90", arrive
    )


def _render_chain(name: str, hook: str, lines: Iterable[str]) -> str:
    body = [*([f"type {hook};"] if hook else []), *lines]
    return f"  chain {name} {{\n" + "".join(f"    {line}\n" for line in body) + "  }\n"


def _render_set(values: Iterable[object]) -> str:
    return f"{{ {', '.join(map(str, values))} }}"


def _guest_source_matches(cluster: Cluster) -> Iterator[str]:
    """Yield matches for every source that is not a node or pod of this cluster.

    A peer that has just left the spec is thus never mistaken for a node or pod.
    """
    spec = cluster.spec
    yield f"ip saddr != {_render_set([spec.mesh.cidr, spec.network.pods])}"
    clients = client_range(spec.mesh.cidr)
    if not any(IPv4Network(lease.mesh_address).subnet_of(clients) for lease in cluster.plan.leases):
        yield f"ip saddr {clients}"


def _snat_rules(node: Node, cluster: Cluster, links: Sequence[Link]) -> Iterator[str]:
    """Yield the source NAT rules. They run before the pod network's masquerading, which skips translated connections."""
    own = transit_pair(cluster.spec.name, node.name)
    for link in links:
        if link.spec.services_as:
            yield f"ip daddr {link.services} snat to {own[1]}"
        else:
            yield f"ip daddr {link.other.pods} ip saddr {node.lease.pod_cidr} snat to ip saddr"
            yield f"ip daddr {_render_set(link.ranges)} snat to {own[0]}"
    yield f"ip daddr {TRANSIT_NODES} snat to {own[0]}"
    if cluster.spec.mesh.clients:  # only this node knows the way back
        yield f"ip saddr {client_range(cluster.spec.mesh.cidr)} snat to {node.mesh_address}"


def _guest_access_rules(node: Node, cluster: Cluster, links: Sequence[Link]) -> Iterator[str]:
    spec = cluster.spec

    def clients(reach: str) -> list[object]:
        return [client_address(spec.mesh.cidr, each.public_key) for each in spec.mesh.clients if reach in each.reach]

    def accept(sources: Sequence[object], condition: str) -> list[str]:
        return [f"ip saddr {_render_set(sources)} {condition} accept"] if sources else []

    called = "ct original ip daddr"
    nodes = [TRANSIT_NODES] if links else []
    pods = [link.other.pods for link in links if not link.spec.services_as]
    direct = [transit_pair(link.name, x.name)[0] for link in links if not link.spec.services_as for x in link.other.nodes]
    servers = _render_set(lease.mesh_address for lease in cluster.plan.leases if lease.role == "control-plane")
    yield "ct direction reply accept"
    yield from accept(nodes, f"{called} {transit_pair(spec.name, node.name)[0]} icmp type echo-request")
    yield from accept(clients("api"), f"ip daddr {servers} tcp dport {API_PORT}")
    yield from accept(clients("nodes"), f"{called} {spec.mesh.cidr} ip daddr != {client_range(spec.mesh.cidr)}")
    if has_dns_cache(spec, cluster.record.addons):  # it answers on the node, outside of connection tracking
        query = f"ip daddr {IPv4Network(spec.network.services)[10]} meta l4proto {{ tcp, udp }} th dport 53"
        yield from accept([*nodes, *clients("services")], query)
    # The rest must end in a pod. That excludes Services that lead to nodes, such as the API's, and ports of hosts.
    yield f"ip daddr != {spec.network.pods} drop"
    yield f"ip daddr {_MATCH_NODE_ADDRESS} drop"
    yield from accept([*nodes, *clients("services")], f"{called} {spec.network.services}")
    yield from accept([*direct, *pods, *clients("pods")], "ct status & dnat == 0")
    yield "drop"
