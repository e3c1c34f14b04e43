"""Warns during `up` about pairs of nodes in linked clusters that have no route to each other."""

from __future__ import annotations

from collections.abc import Generator, Sequence
from typing import Any

from sloth.mesh.link_health import NO_ROUTE_HINT, evaluate_link, explain_missing_route, format_pairs, needs_all_pairs
from sloth.mesh.linked_cluster_addressing import Link
from sloth.mesh.query_addresses_and_guests import SURVEY, ConfiguredGuests, read_configured_guests
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Ask, Script, run_step
from sloth.model.phase_and_request_types import Each, PhaseRequest, Say


def warn_about_unroutable_pairs(cluster: Cluster, links: Sequence[Link]) -> Generator[PhaseRequest, Any, None]:
    """Warn about pairs of a local and a linked node whose addresses offer no route, unless a test shows that they connect.

    Other failing pairs are not reported, because they may start working once `up` has run for the other cluster.
    """
    doubts = {link.name: _list_pairs_lacking_route(cluster, link) for link in links}
    nodes = {node for pairs in doubts.values() for node, _ in pairs if not cluster.fact(node).is_untouched}
    if not nodes:
        return
    answers = yield Each(title="test the links", scripts={node: _ping_linked_nodes() for node in sorted(nodes)}, gather=True)
    admitted = {node: answer for node, answer in answers.items() if isinstance(answer, ConfiguredGuests)}
    for link in links:
        state = evaluate_link(link, {}, admitted)
        unreachable = {(pair.node, pair.peer) for pair in state.bad if pair.verdict == "silent"}
        by_cause: dict[str, list[tuple[str, str]]] = {}
        for pair, why in doubts[link.name].items():
            is_planned = pair[0] in answers and answers[pair[0]] is None  # the node's mesh does not exist yet
            if pair in unreachable or is_planned:
                by_cause.setdefault(why, []).append(pair)
        for why, pairs in by_cause.items():
            text = f"no way is known between {format_pairs(link, pairs)}: {why}. Unless they share a network, {NO_ROUTE_HINT}"
            yield Say(text=text, warning=True)


def _list_pairs_lacking_route(cluster: Cluster, link: Link) -> dict[tuple[str, str], str]:
    """Map each pair that the link needs, and that may have no route, to the reason."""
    doubts = {}
    for node in cluster.answering:
        obstacles = {(node.name, peer.name): explain_missing_route(node.machine, link, peer) for peer in link.other.nodes}
        if needs_all_pairs(link) or all(obstacles.values()):
            doubts.update({pair: why for pair, why in obstacles.items() if why})
    return doubts


def _ping_linked_nodes() -> Script[ConfiguredGuests | None]:
    result = yield from run_step(Ask(title="ping the linked nodes", run=SURVEY, check=False))
    return read_configured_guests(Facts.parse(result.out))
