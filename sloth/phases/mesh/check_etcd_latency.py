"""Measures the latency between control-plane nodes before etcd is installed.

According to etcd's tuning guide (etcd.io/docs/v3.6/tuning), the election timeout should be at least ten times the round-trip time
between members, so the default of 1000 ms allows 100 ms. Each write waits for a round trip to a majority of the members.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from math import ceil
from shlex import quote

from sloth.errors import KubernetesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Script, run_step
from sloth.model.phase_and_request_types import Each, PhaseRun, Say

NOTICEABLE_LATENCY_MS = 10.0  # milliseconds; above this, API writes are noticeably slower. Latency within a region is lower.
ELECTION_TIMEOUT_MS = 1000.0  # milliseconds; etcd's default
HEARTBEAT_INTERVAL_MS = 100.0  # milliseconds; etcd's default
_ROUND_TRIPS_PER_ELECTION = 10  # round trips that must fit into the election timeout
_REGION, _ZONE = "topology.kubernetes.io/region", "topology.kubernetes.io/zone"

Measured = Mapping[tuple[str, str], float]  # pair of nodes -> average round trip, milliseconds


@dataclass(frozen=True)
class Latency:
    """A phase that measures the latency of new control-plane nodes, if the control plane spans more than one location."""

    title: str = "Latency"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Measure the round-trip times from the new members to all members. Raises KubernetesError if etcd could not work."""
        servers = cluster.answering_control_plane
        if len({get_node_location(node) for node in servers}) > 1:
            new = [node for node in servers if cluster.fact(node.name).get("kube.state") != "joined"]
            scripts = {node.name: _ping_peers(node, [peer for peer in servers if peer is not node]) for node in new}
            answers: Mapping[str, Mapping[str, float] | None] = yield Each(title="measure round trips", scripts=scripts)
            found = {(node, peer): time for node, times in answers.items() for peer, time in (times or {}).items()}
            for text in check_latencies(found, _read_etcd_flag_ms(cluster, "election-timeout", ELECTION_TIMEOUT_MS)):
                yield Say(text=text, warning=True)
        return cluster


def get_node_location(node: Node) -> tuple[str, str, str]:
    """Return a node's location as provider, region and zone."""
    return (node.lease.provider, node.labels.get(_REGION, ""), node.labels.get(_ZONE, ""))


def _read_etcd_flag_ms(cluster: Cluster, flag: str, default: float) -> float:
    given = cluster.spec.kubernetes.args.get("etcd", {}).get(flag, "")
    return float(given) if given.isdigit() else default


def _ping_peers(node: Node, peers: Sequence[Node]) -> Script[Mapping[str, float] | None]:
    """Return the average round-trip time to each peer, or None in a dry run."""
    words = " ".join(quote(f"{peer.name}={peer.mesh_address}") for peer in peers)
    result = yield from run_step(
        Ask(
            title="ping control-plane nodes",
            run=f"for peer in {words}; do "
            'echo "${peer%%=*} $(ping -n -q -c 3 -i 0.2 -w 5 "${peer#*=}" | tail -n 1)" & done; wait',
            check=False,
        )
    )
    return None if result.predicted else parse_ping_times(result.out)


def parse_ping_times(output: str) -> dict[str, float]:
    """Parse each peer's average round-trip time in ms from lines such as `cp-2 rtt min/avg/max/mdev = 0.1/0.2/0.3/0.0 ms`."""
    found = {}
    for line in output.splitlines():
        name, _, rest = line.partition(" ")
        words, _, values = rest.partition(" = ")
        if "min/avg/max" in words:
            found[name] = float(values.split("/")[1])
    return found


def check_latencies(measured: Measured, election: float) -> list[str]:
    """Return warnings about distant pairs, or raise KubernetesError if a pair is too slow for etcd.

    `election` is etcd's election timeout in milliseconds.
    """
    slow = sorted(
        ((time, pair) for pair, time in _merge_directions(measured).items() if time > NOTICEABLE_LATENCY_MS), reverse=True
    )
    lines = [f"{one} and {other}: {time:.0f} ms" for time, (one, other) in slow]
    if not slow:
        return []
    worst, (one, other) = slow[0]
    if worst * _ROUND_TRIPS_PER_ELECTION > election:
        beat = max(HEARTBEAT_INTERVAL_MS, ceil(worst / 50) * 50)
        raise KubernetesError(
            "etcd/latency",
            (
                f"{one} and {other} are {worst:.0f} ms apart; with its election timeout of {election:.0f} ms, etcd "
                f"tolerates {election / _ROUND_TRIPS_PER_ELECTION:.0f} ms"
            ),
            detail="\n".join(lines),
            where=f"{one} {other}",
            hint=(
                f"move the control-plane pools closer together, or set spec.kubernetes.etcd.args to {{heartbeat-interval: "
                f'"{beat:.0f}", election-timeout: "{beat * _ROUND_TRIPS_PER_ELECTION:.0f}"}}'
            ),
        )
    return [f"control-plane nodes are far apart, which slows down every change in the cluster: {'; '.join(lines)}"]


def _merge_directions(measured: Measured) -> dict[tuple[str, str], float]:
    """Merge the two directions of each pair, keeping the longer time."""
    found: dict[tuple[str, str], float] = {}
    for (one, other), time in measured.items():
        pair = (min(one, other), max(one, other))
        found[pair] = max(time, found.get(pair, 0.0))
    return found
