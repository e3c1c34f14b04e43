"""Evaluates the connectivity of a link's node pairs, for `up`, `health` and `mesh status`. Pure functions."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from sloth.mesh.export_cluster_for_linking import external_endpoint
from sloth.mesh.linked_cluster_addressing import Link
from sloth.mesh.query_addresses_and_guests import ConfiguredGuests
from sloth.mesh.routes import has_ip_version_for, host_of, is_private
from sloth.model.linked_cluster import LinkedNode
from sloth.model.node import Machine
from sloth.model.text_formatting import pluralize

NO_ROUTE = "neither has a public address, and relays serve only their own cluster"
NO_COMMON_VERSION = "they have no IP version in common"
NOT_A_PEER = "the node does not have this peer yet"
NO_ROUTE_HINT = "forward a UDP port to one node of each pair and name it in that host's `endpoints`, then run `sloth up` for both"
_MAX_NAMED_PAIRS = 3  # pairs in a message


@dataclass(frozen=True, kw_only=True)
class BadPair:
    """A node and a node of the linked cluster that do not exchange full-size packets."""

    node: str
    peer: str
    verdict: str  # `silent`, or `narrow` if only small packets pass
    why: str  # "" = the addresses show no cause
    handshake: int | None  # seconds ago


@dataclass(frozen=True, kw_only=True)
class LinkState:
    """The connectivity of one link to another cluster, as reported by the nodes of this cluster."""

    link: Link
    connected: int  # pairs
    untested: int
    bad: Sequence[BadPair]
    not_asked: Sequence[str]  # nodes
    handshake: int | None  # seconds since the latest one of any pair


def explain_missing_route(machine: Machine, link: Link, peer: LinkedNode) -> str:
    """Explain why a pair may have no route, or return "". Only a test shows whether private networks are connected."""
    if link.name in machine.link_addresses:
        return ""
    if peer.endpoint and not has_ip_version_for(machine, peer.endpoint):
        return NO_COMMON_VERSION
    endpoints = (peer.endpoint, external_endpoint(machine, 1))
    return "" if any(way and not is_private(host_of(way)) for way in endpoints) else NO_ROUTE


def evaluate_link(link: Link, machines: Mapping[str, Machine], admitted: Mapping[str, ConfiguredGuests | None]) -> LinkState:
    """Summarize a link's connectivity. `admitted` maps every node of this cluster to its guests, or to None if not queried."""
    peers = {peer.public_key: peer for peer in link.other.nodes}
    connected = 0
    bad: list[BadPair] = []
    ages: list[int] = []
    for node, guests in admitted.items():
        if guests is None:
            continue
        tried = sorted(guests.linked.keys() & peers.keys(), key=lambda key: peers[key].name)
        for key in tried:
            guest, peer = guests.linked[key], peers[key]
            ages += [] if guest.handshake is None else [guest.handshake]
            if guest.verdict == "ok":
                connected += 1
            elif guest.verdict == "narrow":
                bad.append(BadPair(node=node, peer=peer.name, verdict="narrow", why="", handshake=guest.handshake))
            else:
                why = explain_missing_route(machines[node], link, peer) if node in machines else ""
                bad.append(BadPair(node=node, peer=peer.name, verdict="silent", why=why, handshake=guest.handshake))
        if guests.is_complete:
            missing = (peer for key, peer in peers.items() if key not in guests.linked)
            bad += [BadPair(node=node, peer=peer.name, verdict="silent", why=NOT_A_PEER, handshake=None) for peer in missing]
    return LinkState(
        link=link,
        connected=connected,
        untested=len(admitted) * len(peers) - connected - len(bad),
        bad=bad,
        not_asked=[node for node, guests in admitted.items() if guests is None],
        handshake=min(ages, default=None),
    )


def needs_all_pairs(link: Link) -> bool:
    """Return whether the link connects pods directly. With `servicesAs`, a node needs only one node of the other cluster."""
    return not link.spec.services_as


def format_pairs(link: Link, pairs: Sequence[tuple[str, str]]) -> str:
    """Format node pairs for a message, such as `a and west/b; a and west/c; 7 more pairs`."""
    names = [f"{node} and {link.name}/{peer}" for node, peer in pairs[:_MAX_NAMED_PAIRS]]
    if len(pairs) > _MAX_NAMED_PAIRS:
        names.append(pluralize(len(pairs) - _MAX_NAMED_PAIRS, "more pair"))
    return "; ".join(names)
