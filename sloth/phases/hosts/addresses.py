"""Validates the addresses that the spec gives to existing hosts, before anything changes. All functions are pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import combinations
from shlex import quote

from sloth.errors import ConnectError, SlothError, StepError
from sloth.mesh.interface_name_and_paths import layout_of
from sloth.mesh.pair_diagnosis import advise_endpoint
from sloth.mesh.routes import (
    choose_relays,
    has_private_address,
    host_of,
    is_dns_endpoint,
    is_local,
    list_direct_endpoints,
    relays_between,
)
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.text_formatting import format_short_list
from sloth.node_setup.file_templates import HOSTING
from sloth.phases.hosts.preflight import Verdict

_MAX_DNS_NAMES = 64  # the limit on DNS names that one node looks up in parallel; the mesh test covers the rest


def build_address_query(node: Node, cluster: Cluster) -> str:
    """Build the shell script that prints the facts for the address checks, and the node's private routes."""
    machine = node.machine
    names = _list_peer_dns_names(node, cluster)
    if not machine.existing and not names:
        return ""
    layout = layout_of(cluster.record)
    return HOSTING.text(
        "host-addresses.sh",
        ADDRESS=quote(machine.address),
        PRIVATE=quote(machine.private_address if has_private_address(machine) else ""),
        NAMES=" ".join(map(quote, names)),
        SSH_PORT=str(machine.port),
        SETTINGS=layout.settings,
        PEERS=layout.peers,
    )


def check_host_addresses(cluster: Cluster, facts: Mapping[str, Facts]) -> Verdict:
    """Find private addresses that their hosts do not have, and hostnames that other nodes cannot resolve."""
    if cluster.spec.mesh.kind == "tailscale":
        return Verdict()
    found = [*_check_private_addresses(cluster, facts), *_check_name_resolution(cluster, facts)]
    problems = tuple(finding for finding in found if isinstance(finding, SlothError))
    return Verdict(problems, tuple(finding for finding in found if isinstance(finding, str)))


def _list_peer_dns_names(node: Node, cluster: Cluster) -> list[str]:
    """List the DNS names of the node's peers. Pairs of nodes that have both joined are skipped, as they are known to work."""
    if cluster.spec.mesh.kind == "tailscale":
        return []
    is_member = cluster.record.node(node.name).joined
    names = []
    for peer in cluster.nodes:
        if not peer.machine.existing or peer.name == node.name or (is_member and cluster.record.node(peer.name).joined):
            continue
        names += [
            host_of(way)
            for way in list_direct_endpoints(peer, seen_from=node, port=cluster.spec.mesh.port)
            if is_dns_endpoint(way)
        ]
    return list(dict.fromkeys(names))[:_MAX_DNS_NAMES]


def _check_private_addresses(cluster: Cluster, facts: Mapping[str, Facts]) -> Iterator[SlothError | str]:
    for node in cluster.nodes:
        fact = facts.get(node.name, Facts())
        if fact.get("private_address") != "missing":
            continue
        address = node.machine.private_address
        summary = f"{node.name}: the host does not have its privateAddress, {address}"
        if fact.get("mesh.private_address") == address:  # a broken link must not block the commands that repair a cluster
            yield f"{summary}, so its pairs use their other ways"
            continue
        yield StepError(
            "node/private-address",
            summary,
            detail=f"nothing was changed; its IPv4 addresses are {', '.join(fact.below('ip.').values()) or 'unknown'}",
            where=node.name,
            hint=f"sloth ssh {node.name} -- ip -brief address",
        )


def _check_name_resolution(cluster: Cluster, facts: Mapping[str, Facts]) -> Iterator[SlothError | str]:
    """Refuse a host if its unresolvable name leaves a pair of nodes without any route.

    A pair can connect as long as one end can reach the other, or both can reach a relay.
    """
    unresolved = {name: fact.below("unresolved.") for name, fact in facts.items()}
    if not any(unresolved.values()):
        return
    port = cluster.spec.mesh.port
    nodes = {node.name: node for node in cluster.nodes}
    relays = choose_relays(cluster.nodes, cluster.spec.mesh.relays, cluster.record.mesh_relays, facts)

    def can_call(caller: str, peer: str) -> bool:
        ways = list_direct_endpoints(nodes[peer], seen_from=nodes[caller], port=port)
        return any(host_of(way) not in unresolved.get(caller, ()) for way in ways)

    def is_connected(one: str, other: str) -> bool:
        if can_call(one, other) or can_call(other, one):
            return True
        return any(is_connected(one, relay) and is_connected(other, relay) for relay in relays_between(one, other, relays))

    cut_off = {pair for pair in combinations(sorted(nodes), 2) if not is_connected(*pair)}
    for name, node in nodes.items():
        address = node.machine.address
        callers = [other for other in nodes if address in unresolved.get(other, ()) and not can_call(other, name)]
        if not callers:
            continue
        summary = f"{name}: its name {address} cannot be resolved on {format_short_list(callers)}"
        advice = advise_endpoint(name, _guess_address(facts.get(name, Facts())), port)
        if any((min(name, caller), max(name, caller)) in cut_off for caller in callers):
            detail = "nothing was changed; nodes look names up themselves, and do not have this machine's /etc/hosts or DNS"
            yield ConnectError("mesh/unknown-name", summary, detail=detail, where=name, hint=advice)
        else:
            yield f"{summary}; {advice}"


def _guess_address(facts: Facts) -> str:
    """Return the IP address at which the host's SSH server was reached, or else its first address, or "" if none is known."""
    candidates = [facts.get("ssh_address").strip("[]").removeprefix("::ffff:"), *facts.below("ip.").values()]
    return next((address for address in candidates if address and "%" not in address and not is_local(address)), "")
