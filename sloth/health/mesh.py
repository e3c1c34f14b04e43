"""Rules for pairs of nodes in the mesh: pings, last handshakes and relays."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from itertools import combinations
from math import comb
from typing import Any

from sloth.health.direct_pod_route_checks import check_trusted_network, describe_pod_route
from sloth.health.finding_constructors import UP, critical, healthy, unknown, warning
from sloth.health.rule_input_types import View
from sloth.health.tailnet import check_tailnet, is_on_tailnet, iter_tailnet_pair_rows
from sloth.mesh.query_addresses_and_guests import PING_SAMPLE_SIZE, find_new_address, has_foreign_address
from sloth.mesh.routes import explain_no_direct_route, relays_between, sends_keepalives
from sloth.model.finding import Finding
from sloth.model.node import Node
from sloth.model.text_formatting import format_short_list, pluralize
from sloth.node_setup.private_address import lacks_private_address

MAX_HANDSHAKE_AGE = (
    180  # seconds: WireGuard begins a new session after two minutes of use and rejects one older than three (its paper, 6.1)
)
_UNREACHABLE_PREFIX = "mesh.silent."
_BLOCKED = "UDP between them is blocked, or an address is wrong"
_STALE = "an address in the spec is stale"
# Prints `mesh.seen.PEER=SECONDS` since the last handshake with that peer; -1 = never.
PROBE = r"""{
  wg show all latest-handshakes; grep -H ^PublicKey /etc/wireguard/sloth/peers.d/*.conf /etc/wireguard/peers.d/*.conf
} 2>/dev/null | awk -v now="$(date +%s)" '$2 != "=" { when[$2] = $3 } $2 == "=" && $3 in when {
  sub(/.*\//, "", $1); sub(/\.conf:.*/, "", $1); print "mesh.seen." $1 "=" (when[$3] ? now - when[$3] : -1) }'
"""
# With all peers, the answers of a cluster would grow with the square of its nodes.
SAMPLED_PROBE = f"{PROBE.rstrip()} | shuf -n {PING_SAMPLE_SIZE}\n"


def check_mesh(view: View) -> Iterator[Finding]:
    """Check that each node's active mesh configuration matches its files, and that all pairs of nodes are connected."""
    if is_on_tailnet(view):
        yield from check_tailnet(view)
        return
    for name in view.names:
        yield from _check_node(view, name)
    if len(view.names) > 1:
        yield from _check_addresses(view)
        yield from _check_pairs(view)
        yield from _check_keepalives(view)
        yield from _check_relays(view)
        yield from check_trusted_network(view)


def _check_node(view: View, name: str) -> Iterator[Finding]:
    fact = view.fact(name)
    if not view.answered(name):
        yield unknown("mesh", name, "not read: the node is unreachable", f"sloth ssh {name}")
    elif not fact.get("mesh.public_key"):
        yield critical("mesh", name, "it has no mesh interface or key", UP, code="mesh-down")
    elif fact.get("mesh.applied") != "ok":
        yield critical("mesh", name, "the active mesh configuration differs from its files", UP, code="mesh-down")
    elif fact.get("mesh.watcher") == "stopped":
        yield warning(
            "mesh", name, "its watcher is not running, so a way that fails is not replaced", UP, code="mesh-watcher-stopped"
        )


def _check_addresses(view: View) -> Iterator[Finding]:
    """Report wrong addresses.

    A stale address is reported only if a pair is affected, because an address that a host lacks may also be floating or
    forwarded.
    """
    troubled = {name for pair in list_reported_pairs(view, _UNREACHABLE_PREFIX, "mesh.relay.") for name in pair}
    for node in view.nodes:
        machine, fact = node.machine, view.fact(node.name)
        new = find_new_address(machine, fact) if node.name in troubled else ""
        if new:
            summary = f"its address in the spec, {machine.address}, is stale: the host now has {new}"
            hint = f"set `address: {new}` for the host of {node.name} in the spec, then `sloth up`"
            yield warning("mesh", node.name, summary, hint, code="mesh-address-stale")
        if lacks_private_address(node, view.spec, fact):
            summary = f"no interface has its private address, {machine.private_address}"
            yield critical("mesh", node.name, summary, UP, code="mesh-down")
        if fact.get("private_address") == "missing":
            summary = f"the host does not have its privateAddress, {machine.private_address}, so its pairs use their other ways"
            yield warning("mesh", node.name, summary, f"sloth ssh {node.name} -- ip -brief address", code="mesh-address-stale")


def _check_keepalives(view: View) -> Iterator[Finding]:
    """Report hosts behind NAT that send no keepalives. Pings cannot show this: the host's own pings would open the NAT."""
    nodes = {node.name: node for node in view.nodes}
    for name, node in nodes.items():
        fact = view.fact(name)
        is_behind_router = has_foreign_address(node.machine, fact) or ":" in node.machine.address  # routers filter IPv6 like NATs
        unkept = fact.get("mesh.no_keepalive").split() if is_behind_router else ()
        peers = [peer for peer in unkept if peer in nodes and sends_keepalives(node, nodes[peer])]
        if peers:
            summary = (
                f"it may be behind NAT and sends no keepalives, so {format_short_list(peers)} may not reach it after a pause"
            )
            yield warning("mesh", name, summary, UP, code="mesh-no-keepalive")


def list_reported_pairs(view: View, *prefixes: str) -> list[tuple[str, str]]:
    """List the pairs of which an end has a fact `PREFIX + PEER`, in the order of the nodes."""
    index = {name: number for number, name in enumerate(view.names)}
    found: set[tuple[int, int]] = set()
    for name, own in index.items():
        peers = (index[peer] for prefix in prefixes for peer in view.fact(name).below(prefix) if peer in index)
        found.update((min(own, peer), max(own, peer)) for peer in peers if peer != own)
    return [(view.names[one], view.names[other]) for one, other in sorted(found)]


def _check_pairs(view: View) -> Iterator[Finding]:
    """Check each pair once, using the reports of both nodes. A pair that neither node has tested recently is unknown."""
    faults = {pair: _find_pair_fault(view, *pair) for pair in list_reported_pairs(view, _UNREACHABLE_PREFIX, "mesh.narrow.")}
    yield from filter(None, faults.values())
    failed = {(min(pair), max(pair)) for pair, fault in faults.items() if fault}
    connected = len(_find_tested_pairs(view) - failed)
    untried = comb(len(view.names), 2) - connected - len(failed)
    if connected:
        rest = f"; {untried} not tested this time" if untried else ""
        pairs = "1 pair of nodes is" if connected == 1 else f"{connected} pairs of nodes are"
        yield healthy("mesh", "", f"{pairs} connected{rest}")
    elif untried:
        yield unknown("mesh", "", f"none of the {untried} pairs of nodes could be tested", "sloth health")


def _find_pair_fault(view: View, one: str, other: str) -> Finding | None:
    for node, peer in ((one, other), (other, one)):
        if view.fact(node).get("mesh.applied") == "ok" and view.fact(node).get(_UNREACHABLE_PREFIX + peer):
            summary = f"{peer} does not respond to {node} in the mesh{_describe_last_handshake(view, one, other)}"
            return critical("mesh", f"{one} {other}", summary, f"sloth mesh check {node}", code="mesh-pair-silent")
    if size := _get_fact_from_either_end(view, "mesh.narrow.", one, other):
        summary = f"between {one} and {other} only small packets arrive, not those of {size} bytes: TCP stalls"
        return critical("mesh", f"{one} {other}", summary, UP, code="mesh-path-narrow")
    return None


def _find_tested_pairs(view: View) -> set[tuple[str, str]]:
    """Return the pairs whose state an end knows, each in alphabetical order."""
    names = set(view.names)
    found: set[tuple[str, str]] = set()
    for node in names:
        fact = view.fact(node)
        if fact.get("mesh.applied") != "ok":
            continue
        peers = names if pings_all_peers(view) else names & {*fact.below("mesh.path."), *fact.below("mesh.seen.")}
        found.update((min(node, peer), max(node, peer)) for peer in peers if peer != node and _has_tested_peer(view, node, peer))
    return found


def pings_all_peers(view: View) -> bool:
    """Whether the cluster is so small that each node's sample is complete."""
    return len(view.names) - 1 <= PING_SAMPLE_SIZE


def _check_relays(view: View) -> Iterator[Finding]:
    """Report relayed pairs that should be direct, and pairs that depend on a single relay."""
    alone: Counter[str] = Counter()
    for (one, other), (relay, why) in find_relayed_pairs(view).items():
        if why == _BLOCKED:
            yield warning(
                "mesh",
                f"{one} {other}",
                f"{one} and {other} are relayed by {relay}: {why}",
                "sloth mesh status",
                code="mesh-relayed",
            )
        elif why != _STALE and len(relays_between(one, other, view.relays)) == 1:
            alone[relay] += 1
    for relay, count in alone.items():
        summary = f"{pluralize(count, 'pair')} of nodes depend{'s' * (count == 1)} on the only relay, {relay}"
        yield warning("mesh", relay, summary, "add a node with a public address, then `sloth up`", code="mesh-relayed")


def find_relayed_pairs(view: View) -> dict[tuple[str, str], tuple[str, str]]:
    """Map each relayed pair, in node order, to its relay and the reason. Unreachable pairs only try a relay, and are omitted."""
    nodes, index, found = {node.name: node for node in view.nodes}, {name: n for n, name in enumerate(view.names)}, {}
    for name, node in nodes.items():
        for peer, relay in view.fact(name).below("mesh.relay.").items():
            if peer in nodes and not _get_fact_from_either_end(view, _UNREACHABLE_PREFIX, name, peer):
                pair = (name, peer) if index[name] < index[peer] else (peer, name)
                found[pair] = (relay, _explain_relay(view, node, nodes[peer]))
    return found


def _explain_relay(view: View, one: Node, other: Node) -> str:
    """Explain why two nodes need a relay. Neighbours find each other as long as one has the address that the other was given."""
    if any(lacks_private_address(node, view.spec, view.fact(node.name)) for node in (one, other)):
        return "a node lacks its private address"
    stale = [bool(find_new_address(node.machine, view.fact(node.name))) for node in (one, other)]
    if all(stale):
        return _STALE
    return explain_no_direct_route(one, other) or (_STALE if any(stale) else _BLOCKED)


def list_pair_rows(view: View) -> list[dict[str, Any]]:
    """Return the rows of `sloth mesh status`, one per pair; no rows unless every node pings all others."""
    return list(iter_pair_rows(view)) if pings_all_peers(view) else []


def iter_pair_rows(view: View) -> Iterator[dict[str, Any]]:
    """Yield a row per node pair. Unmeasured values are None; `handshake` is an age in seconds, `round_trip` in milliseconds."""
    if is_on_tailnet(view):
        yield from iter_tailnet_pair_rows(view)
        return
    relayed = find_relayed_pairs(view)
    for one, other in combinations(view.names, 2):
        ends = [(a, b) for a, b in ((one, other), (other, one)) if view.fact(a).get("mesh.applied") == "ok"]
        path, narrow = (
            _get_fact_from_either_end(view, "mesh.path.", one, other).split(),
            _get_fact_from_either_end(view, "mesh.narrow.", one, other),
        )
        unreachable = any(view.fact(a).get(_UNREACHABLE_PREFIX + b) for a, b in ends)
        answers = not unreachable if unreachable or path or narrow or any(_has_tested_peer(view, a, b) for a, b in ends) else None
        relay, why = relayed.get((one, other), (None, None))
        yield {
            "nodes": [one, other],
            "answers": answers,
            "handshake": min(_list_handshake_ages(view, one, other), default=None),
            "way": "relayed" if relay else "direct" if answers else None,
            "relay": relay,
            "why": why,
            "mtu": int(narrow or path[0]) if narrow or path else None,
            "narrow": bool(narrow),
            "round_trip": float(path[1]) if path[1:] else None,
            **describe_pod_route(view, one, other),
        }


def _get_fact_from_either_end(view: View, prefix: str, one: str, other: str) -> str:
    return view.fact(one).get(prefix + other) or view.fact(other).get(prefix + one)


def _list_handshake_ages(view: View, one: str, other: str) -> list[int]:
    """Seconds since the last handshake by either end; empty if there was none."""
    said = [view.fact(a).get(f"mesh.seen.{b}") for a, b in ((one, other), (other, one))]
    return [int(age) for age in said if age.isdigit()]


def _has_tested_peer(view: View, node: str, peer: str) -> bool:
    """Return whether `node` knows the state of `peer`, from a ping or a recent handshake."""
    if pings_all_peers(view) or view.fact(node).get(f"mesh.path.{peer}"):
        return True
    age = view.fact(node).get(f"mesh.seen.{peer}")
    return age.isdigit() and int(age) <= MAX_HANDSHAKE_AGE


def _describe_last_handshake(view: View, one: str, other: str) -> str:
    ages = _list_handshake_ages(view, one, other)
    if ages:
        return f"; last handshake {min(ages)} s ago"
    never = any(view.fact(a).get(f"mesh.seen.{b}") == "-1" for a, b in ((one, other), (other, one)))
    return "; no handshake yet" if never else ""
