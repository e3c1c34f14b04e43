"""Tests that every pair of nodes can exchange full-size packets, before Kubernetes is installed.

Each node with an untested pair needs one round trip. The node tests all those peers at once and records the successes under /run,
so the test is repeated after a reboot. A new node is tested with all other nodes in both directions. The inspection pings every
peer once, or a random sample of 50 peers, and any pair that did not respond is tested again here.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Iterable, Mapping, Sequence
from shlex import quote
from typing import Any

from sloth.errors import SlothError, StepError, raise_all
from sloth.mesh.pair_diagnosis import PairEnd, Report, parse_check_report, unreachable_pair_error
from sloth.mesh.render_wireguard_config import MeshView, pair_name
from sloth.mesh.routes import explain_no_direct_route, list_direct_endpoints, relays_between
from sloth.mesh.wireguard_setup_steps import SCRIPT
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Script, run_step, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, Say
from sloth.model.text_formatting import pluralize
from sloth.model.timeout_factor import SHELL_FACTOR

PAIR_TIMEOUT = 20  # seconds for a pair to respond, plus 15 after a handshake (templates/mesh/sloth-mesh)
RETRY_TIMEOUT = 12  # seconds for the retry from both ends
LEAST_MTU = 576  # bytes; every IPv4 host must accept packets of this size (RFC 791)
_PASSED = "/run/sloth/mesh.passed"  # templates/mesh/sloth-mesh
_PARALLEL_PEERS = 64  # peers that a node tries at once (templates/mesh/sloth-mesh)

Reports = Mapping[str, Report]  # by node
Matters = Callable[[tuple[str, str]], bool]


def check_mesh_pairs(
    cluster: Cluster, nodes: Sequence[Node], view: MeshView, grown: Collection[str], matters: Matters
) -> Generator[PhaseRequest, Any, Reports]:
    """Test the pairs of `nodes` that are new, or that failed during the inspection.

    `grown` lists the nodes that just got a new peer.
    """
    names = frozenset(node.name for node in view.nodes)
    answering = names - cluster.silent.keys()
    scripts = {}
    for node in nodes if len(names) > 1 else ():
        fact = cluster.fact(node.name)
        doubtful = answering & {*fact.below("mesh.silent."), *fact.below("mesh.narrow.")}
        if doubtful or node.name in grown or fact.get("mesh.passed") != "ok":
            scripts[node.name] = probe_peers(node.name, doubtful, len(names))
    if cluster.silent:
        yield Each(
            title="skip unreachable peers",
            scripts={name: script_from_steps(_build_skip_peers_step(cluster.silent, view)) for name in scripts},
        )
    reports: Reports = yield Each(title="test the mesh", scripts=scripts)
    unreachable = _group_peers_by_node(each for each in list_failing_pairs(reports, ("silent",)) if matters(each))
    if not unreachable:
        return reports
    # Retry from both ends at the same time, which also reveals the cause.
    again = {name: probe_peers(name, peers, len(names), reset=True) for name, peers in unreachable.items()}
    return {**reports, **(yield Each(title="reset unreachable pairs", scripts=again))}


def _build_skip_peers_step(unreachable: Iterable[str], view: MeshView) -> Do:
    """Return the step that marks unreachable peers as having passed the mesh test, so that no test waits for these peers.

    When such a peer returns, the peer tests its new pairs itself.
    """
    files = " ".join(f"{view.layout.peers}/{name}.conf" for name in sorted(unreachable))
    merge = f"LC_ALL=C sort -u -o {_PASSED} - {_PASSED}"
    return Do(title="skip unreachable peers", run=f"touch {_PASSED} && sha256sum {files} 2>/dev/null | {merge}")


def find_small_mtu_paths(reports: Reports) -> dict[str, int]:
    """Map each pair whose MTU is too small to the largest packet size that it carries.

    Direct paths are handled first, because relayed paths run inside them.
    """
    found: dict[bool, dict[str, int]] = {False: {}, True: {}}
    for node, report in reports.items():
        for peer, seen in report.peers.items():
            if seen.verdict == "small" and seen.largest >= LEAST_MTU:
                sizes, name = found[peer in report.relays], pair_name(node, peer)
                sizes[name] = min(seen.largest, sizes.get(name, seen.largest))
    return found[False] or found[True]


def require_connected(view: MeshView, reports: Reports, matters: Matters) -> None:
    """Raise ConnectError for each failed pair that `matters`."""
    errors = [build_pair_error(view, reports, *each) for each in list_failing_pairs(reports) if matters(each)]
    raise_all("nodes cannot reach each other in the mesh", errors)


def report_relayed_pairs(view: MeshView, reports: Reports) -> Generator[PhaseRequest, Any, None]:
    """Report the tested pairs that are connected through a relay."""
    ends = ((node, peer) for node, report in reports.items() for peer in report.relays if peer in report.peers)
    relayed = sorted({(min(each), max(each)) for each in ends})
    if relayed:
        yield Say(text=f"no direct way yet for {pluralize(len(relayed), 'pair')} of nodes: see `sloth mesh status`")
    servers = {node.name for node in view.nodes if node.is_control_plane}
    for one, other in filter(servers.issuperset, relayed):
        yield Say(text=f"etcd between {one} and {other} runs through a relay, and pauses for seconds if that fails", warning=True)


def probe_peers(node: str, names: Iterable[str], nodes: int, *, reset: bool = False, asks: bool = False) -> Script[Report]:
    """Test the named peers, and any peers that have not passed yet. With `asks`, the test does not count as a change."""
    waves, patience = nodes // _PARALLEL_PEERS + 1, RETRY_TIMEOUT if reset else PAIR_TIMEOUT
    words = " ".join(["--reset"] * reset + [quote(name) for name in sorted(names)])
    title, run = "test mesh peers", f"PATIENCE=$(({patience} * {SHELL_FACTOR})) {SCRIPT} check {words}".strip()
    timeout, hint = waves * (patience + 40.0) + 15.0, f"sloth ssh {node} -- {SCRIPT} check"
    result = yield from run_step(
        Ask(title=title, run=f"test -x {SCRIPT} && {run}", timeout=timeout, check=False)
        if asks
        else Do(title=title, run=run, timeout=timeout, hint=hint)
    )
    report = parse_check_report(result.out)
    if not report.whole and not result.predicted:
        raise StepError(
            "mesh/no-report",
            f"{node}: the mesh test ended without a result",
            detail=f"{result.out}\n{result.err}".strip(),
            where=node,
            hint="sloth up" if "is not up" in result.err else hint,
        )
    return report


def list_failing_pairs(reports: Reports, verdicts: Collection[str] = ("silent", "small")) -> list[tuple[str, str]]:
    """List the distinct pairs in which at least one end received no full-size reply."""
    pairs = {
        (min(node, peer), max(node, peer))
        for node, report in reports.items()
        for peer, seen in report.peers.items()
        if seen.verdict in verdicts
    }
    return sorted(pairs)


def _group_peers_by_node(pairs: Iterable[tuple[str, str]]) -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    for one, other in pairs:
        found.setdefault(one, []).append(other)
        found.setdefault(other, []).append(one)
    return found


def build_pair_error(view: MeshView, reports: Reports, one: str, other: str) -> SlothError:
    nodes = {node.name: node for node in view.nodes if node.name in (one, other)}
    ends = [_describe_pair_end(nodes[name], nodes[peer], view, reports) for name, peer in ((one, other), (other, one))]
    relays, why = relays_between(one, other, view.relays), explain_no_direct_route(nodes[one], nodes[other])
    if relays:
        note = f"no relay passed their packets on: {', '.join(relays)}"
    else:
        note = why and f"if {why}, they need a relay, which is a node with a public address, or spec.mesh.kind: tailscale"
    return unreachable_pair_error(*ends, port=view.port, note=note)


def _describe_pair_end(node: Node, peer: Node, view: MeshView, reports: Reports) -> PairEnd:
    report = reports.get(node.name) or Report()
    return PairEnd(
        name=node.name,
        key=view.keys[node.name],
        reachable=next(iter(list_direct_endpoints(node, seen_from=peer, port=view.port)), "").rpartition(":")[0],
        report=report,
        seen=report.peers.get(peer.name),
    )
