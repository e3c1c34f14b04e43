"""Health rules for links to other clusters. They check what the nodes report, and whether the states of both clusters agree."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import asdict, replace
from typing import Any

from sloth.errors import SlothError
from sloth.health.finding_constructors import UP, Repair, critical, healthy, unknown, warning
from sloth.health.rule_input_types import View
from sloth.mesh.link_health import NO_ROUTE_HINT, NOT_A_PEER, LinkState, evaluate_link, format_pairs, needs_all_pairs
from sloth.mesh.linked_cluster_addressing import read_linked_clusters
from sloth.model.finding import Finding
from sloth.model.saved_cluster_state import Record
from sloth.model.text_formatting import format_age, format_short_list, pluralize

AREA = "links"


def check_links(view: View) -> Iterator[Finding]:
    """Check the links to other clusters. An unreachable link is only a warning, because the cluster itself works."""
    missing: set[str] = set()
    for node in view.names:
        fact = view.fact(node)
        if fact.get("stamp.guests") and fact.get("guests.applied") != "ok":
            yield critical(AREA, node, "the service for links and clients does not run", UP, code="link-service-stopped")
        if fact.get("guests.bypassed"):
            summary = "clients with a limited `reach` are shut out, because Cilium there routes with eBPF against the spec"
            yield warning(AREA, node, summary, UP, code="client-shut-out")
        missing |= set(fact.below("guests.missing."))
    for state in _read_link_states(view):
        yield from _check_link(view, state)
    yield from _check_former_links(view)
    for name, service, namespace in sorted(each.split(".") for each in missing):
        summary = f"{name} has no Service {namespace}/{service} with a cluster IP"
        yield warning(
            AREA, name, summary, "create it there, or remove it from `services` of the link", code="link-service-missing"
        )


def list_links(view: View) -> list[dict[str, Any]]:
    """List a row for each link, with the link's failing node pairs. `handshake` is the seconds since the last handshake."""
    return [
        {
            "cluster": state.link.name,
            "handshake": state.handshake,
            "connected": state.connected,
            "untested": state.untested,
            "not_asked": list(state.not_asked),
            "failing": [{**asdict(pair), "why": pair.why or None} for pair in state.bad],
        }
        for state in _read_link_states(view)
    ]


def _read_link_states(view: View) -> list[LinkState]:
    machines = {node.name: node.machine for node in view.nodes}
    return [evaluate_link(link, machines, view.admitted) for link in view.guests.links]


def _check_link(view: View, state: LinkState) -> Iterator[Finding]:
    name = state.link.name
    to_services = {node: view.fact(node).get(f"guests.link.{name}") for node in view.names}
    problems = [*_check_reachability(state, to_services), *_check_path_mtu(state, to_services)]
    yield from problems
    if state.not_asked:
        untested = unknown(AREA, name, f"not tested from {format_short_list(state.not_asked)}", f"sloth ssh {state.not_asked[0]}")
        yield replace(untested, nodes=tuple(state.not_asked))
    elif not problems:
        yield healthy(AREA, name, _describe_link(state))


def _check_reachability(state: LinkState, to_services: Mapping[str, str]) -> Iterator[Finding]:
    """Report unreachable pairs of a link. `to_services` is each node's status of the peer that takes its calls to Services."""
    name = state.link.name
    cut_off = [node for node, verdict in to_services.items() if verdict == "silent"]
    if cut_off:
        yield warning(
            AREA, name, f"{name} does not respond to {_format_node_list(cut_off)}", _suggest_remote_up(name), code="link-silent"
        )
    by_cause: dict[str, list[tuple[str, str]]] = {}
    for pair in state.bad:
        matters = needs_all_pairs(state.link) or pair.node in cut_off or pair.why == NOT_A_PEER
        is_said = pair.node in cut_off and not pair.why
        if pair.verdict == "silent" and matters and not is_said:
            by_cause.setdefault(pair.why, []).append((pair.node, pair.peer))
    advice: dict[str, str | Repair] = {
        "": f"check that these nodes run and get UDP, then {_suggest_remote_up(name)}",
        NOT_A_PEER: UP,
    }
    for why, pairs in by_cause.items():
        summary = f"no traffic passes between {format_pairs(state.link, pairs)}" + (why and f": {why}")
        yield warning(AREA, name, summary, advice.get(why, NO_ROUTE_HINT), code="link-pair-silent")


def _check_path_mtu(state: LinkState, to_services: Mapping[str, str]) -> Iterator[Finding]:
    narrow = [node for node, verdict in to_services.items() if verdict == "narrow"]
    narrow += [pair.node for pair in state.bad if pair.verdict == "narrow"]
    if narrow:
        summary = f"only small packets pass between {state.link.name} and {_format_node_list(list(dict.fromkeys(narrow)))}"
        hint = "lower spec.mesh.mtu in both clusters, then run `sloth up` for each"
        yield warning(AREA, state.link.name, summary, hint, code="link-path-narrow")


def _describe_link(state: LinkState) -> str:
    parts = [f"{pluralize(state.connected, 'pair')} with {state.link.name} connected"]
    if state.bad:
        parts.append(f"{len(state.bad)} unreachable, which its Services do not need")
    if state.untested:
        parts.append(f"{state.untested} not tested this time")
    if state.handshake is not None:
        parts.append(f"last handshake {format_age(state.handshake)} ago")
    return "; ".join(parts)


def _check_former_links(view: View) -> Iterator[Finding]:
    """Find nodes that still have peers of a link that has left the spec, or nodes that have left a linked cluster."""
    wanted = {peer.public_key for link in view.guests.links for peer in link.other.nodes}
    nodes: dict[str, list[str]] = {}
    for node, admitted in view.admitted.items():
        strangers = admitted.linked.keys() - wanted if admitted else ()
        for name in sorted({view.guests.former_links.get(key, "") for key in strangers}):
            nodes.setdefault(name, []).append(node)
    for name, own in nodes.items():
        who = f"{name} is not linked in the spec, but its nodes" if name else "nodes that belong to no link of the spec"
        yield warning(AREA, name, f"{who} are still let in by {format_short_list(own)}", UP, code="link-not-removed")


def check_linked_states(view: View) -> Iterator[Finding]:
    """Compare the cluster's state with the states of linked clusters in the same store."""
    for name, other in view.linked_records.items():
        if isinstance(other, SlothError):
            yield unknown(AREA, name, f"its state cannot be read: {other.summary}", f"sloth status --cluster {name}")
        else:
            yield from compare_records(view.record, name, other)


def compare_records(own: Record, name: str, other: Record | None) -> Iterator[Finding]:
    """Report outdated links between two states. Each cluster knows the other's nodes as of its own last `up`."""
    if other is None:
        yield warning(
            AREA,
            name,
            f"there is no cluster {name}",
            f"create {name} or remove the link, then run `sloth up`",
            code="link-cluster-missing",
        )
        return
    if (known := _list_recorded_keys(own, name)) != _list_mesh_keys(other):
        what = f"the nodes of {name} have changed since" if known else f"{name} had no nodes at"
        yield warning(AREA, name, f"{what} the last `up` of {own.cluster}", UP, code="link-outdated")
    if (known := _list_recorded_keys(other, own.cluster)) != _list_mesh_keys(own):
        why = f"it does not know the present nodes of {own.cluster}" if known else f"it has no link to {own.cluster} yet"
        yield warning(AREA, name, f"{name} needs an `up`: {why}", _suggest_remote_up(name), code="link-outdated")


def _format_node_list(nodes: list[str]) -> str:
    return nodes[0] + (f" and {len(nodes) - 1} more" if nodes[1:] else "")


def _suggest_remote_up(name: str) -> str:
    return f"run `sloth up` with the spec of {name}, which must link to this cluster"


def _list_mesh_keys(record: Record) -> dict[str, str]:
    return {lease.name: key for lease in record.leases if (key := record.node(lease.name).mesh_public_key)}


def _list_recorded_keys(record: Record, name: str) -> dict[str, str]:
    known = read_linked_clusters(record).get(name)
    return known.keys if known else {}
