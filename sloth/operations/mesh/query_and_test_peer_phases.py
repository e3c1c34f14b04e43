"""Defines read-only phases that query and test the mesh peers of each node."""

from __future__ import annotations

from collections.abc import Callable, Generator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import combinations
from typing import Any

from sloth.errors import ConnectError, SlothError, UsageError
from sloth.health.mesh import PROBE
from sloth.mesh import client_and_link_setup_steps, trusted_network_tunnel_bypass
from sloth.mesh.pair_diagnosis import Report
from sloth.mesh.query_addresses_and_guests import SURVEY
from sloth.mesh.tailscale import node_steps as tailscale
from sloth.mesh.tailscale.parse_tailnet_status import read_peers
from sloth.mesh.wireguard_setup_steps import SCRIPT
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Ask, Script, run_step
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, Say
from sloth.phases.find_machines import list_stopped_or_lost_nodes
from sloth.phases.mesh.check import Reports, build_pair_error, list_failing_pairs, probe_peers
from sloth.phases.mesh.configure import build_mesh_view
from sloth.phases.mesh.join_or_leave_tailscale import is_on_tailnet
from sloth.phases.mesh.tailnet_check import probe_tailnet_peers, raise_tailnet_problems
from sloth.phases.unreachable import build_stopped_error


@dataclass(frozen=True)
class QueryPeers:
    """Collect the facts about the mesh from the nodes that respond."""

    title: str = "Ask nodes about their peers"

    def run(self, cluster: Cluster) -> PhaseRun:
        answers = yield Each(title=self.title, scripts={node.name: _query_mesh_facts() for node in cluster.nodes}, gather=True)
        for error in _list_node_errors(answers):
            yield Say(text=error.summary, warning=True)
        return replace(cluster, facts={name: answer for name, answer in answers.items() if isinstance(answer, Facts)})


def _query_mesh_facts() -> Script[Facts]:
    """Query a node's mesh facts. The last line of output distinguishes a node without a mesh from an unreachable node."""
    scripts = (SCRIPT, client_and_link_setup_steps.SCRIPT, tailscale.SCRIPT, trusted_network_tunnel_bypass.SCRIPT)
    states = "".join(f"test -x {script} && {script} state\n" for script in scripts)
    result = yield from run_step(Ask(title="ping the peers", run=f"{states}{PROBE}{SURVEY}echo asked=yes\n"))
    return Facts.parse(result.out)


def _list_node_errors(answers: Mapping[str, object]) -> list[SlothError]:
    """Return the errors of the nodes that did not respond. Any other exception is a defect, and is raised."""
    for answer in answers.values():
        if isinstance(answer, Exception) and not isinstance(answer, SlothError):
            raise answer
    return [answer for answer in answers.values() if isinstance(answer, SlothError)]


@dataclass(frozen=True)
class Checked:
    """A row for each pair, and an error for each pair or node that failed."""

    rows: Sequence[dict[str, Any]]
    errors: Sequence[SlothError]


@dataclass(frozen=True)
class CheckPairs:
    """Test all pairs of nodes, or only the pairs that include `node`, from both ends at once."""

    node: str
    on_checked: Callable[[Checked], None]
    title: str = "Test the mesh"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Test the pairs, and pass the result to `on_checked`. Raises UsageError if `node` is not a running node."""
        names = [node.name for node in cluster.nodes]
        if self.node and self.node not in names:
            raise UsageError(
                "usage/unknown-node",
                f"{cluster.spec.name} has no running node `{self.node}`",
                detail=f"running: {', '.join(names) or 'none'}",
                hint="sloth nodes list",
            )
        peers = {name: names if self.node in ("", name) else [self.node] for name in names}
        down = {lease.name: build_stopped_error(lease.name) for lease in list_stopped_or_lost_nodes(cluster)}
        wanted = [pair for pair in combinations(sorted([*names, *down]), 2) if not self.node or self.node in pair]
        check = _check_tailnet if is_on_tailnet(cluster) else _check_wireguard
        checked = yield from check(cluster, peers, wanted)
        self.on_checked(Checked(checked.rows, [*_list_node_errors(down), *checked.errors]))
        return cluster


def _check_wireguard(
    cluster: Cluster, peers: Mapping[str, list[str]], wanted: Sequence[tuple[str, str]]
) -> Generator[PhaseRequest, Any, Checked]:
    scripts = {name: probe_peers(name, set(each) - {name}, len(peers), asks=True) for name, each in peers.items()}
    answers = yield Each(title=CheckPairs.title, scripts=scripts, gather=True)
    reports = {name: answer for name, answer in answers.items() if isinstance(answer, Report)}
    view, failed = build_mesh_view(cluster), set(list_failing_pairs(reports))
    # A node without a report has an error of its own. The cause of its pairs would be a guess, and blame the firewall.
    errors = [build_pair_error(view, reports, *pair) for pair in wanted if pair in failed and reports.keys() >= set(pair)]
    return Checked([_build_pair_row(reports, *pair) for pair in wanted], [*_list_node_errors(answers), *errors])


def _check_tailnet(
    cluster: Cluster, peers: Mapping[str, list[str]], wanted: Sequence[tuple[str, str]]
) -> Generator[PhaseRequest, Any, Checked]:
    scripts = {name: probe_tailnet_peers(name, each, len(peers)) for name, each in peers.items()}
    answers = yield Each(title=CheckPairs.title, scripts=scripts, gather=True)
    facts, errors = {name: answer for name, answer in answers.items() if isinstance(answer, Facts)}, _list_node_errors(answers)
    try:
        raise_tailnet_problems(cluster, facts)
    except ConnectError as error:
        errors.append(error)
    seen, rows = {name: read_peers(fact) for name, fact in facts.items()}, []
    for one, other in wanted:
        ends = [seen[a][b] for a, b in ((one, other), (other, one)) if b in seen.get(a, ())]
        result = ("ok" if all(end.verdict == "ok" for end in ends) else "silent") if ends else None
        relay = next((end.relay for end in ends if end.relay and result == "ok"), None)
        rows.append({"nodes": [one, other], "result": result, "largest": None, "relay": relay})
    return Checked(rows, errors)


def _build_pair_row(reports: Reports, one: str, other: str) -> dict[str, Any]:
    ends = [(reports[a], b) for a, b in ((one, other), (other, one)) if a in reports and b in reports[a].peers]
    seen = [report.peers[peer] for report, peer in ends]
    result = next((verdict for verdict in ("silent", "small", "ok") if any(each.verdict == verdict for each in seen)), None)
    return {
        "nodes": [one, other],
        "result": result,
        "largest": min((each.largest for each in seen if each.verdict == "small"), default=None),
        "relay": next((report.relays[peer] for report, peer in ends if peer in report.relays and result != "silent"), None),
    }
