"""Phases before an update: wait for the nodes that an interrupted run has rebooted, and read the pending updates."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from sloth.contracts.distribution import Distribution
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Script, Wait, run_step
from sloth.model.os_updates import Updates
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.node_setup.os_updates import list_updates, refresh_package_lists
from sloth.phases.find_control_plane_node import get_kubectl_command, require_working_server
from sloth.phases.nodes.reboot import LoginFor, log_in_again, start_if_off
from sloth.phases.nodes.rolling.preflight_checks import list_unavailable_nodes
from sloth.phases.nodes.rolling.read_cluster_status import Overview, query_overview
from sloth.phases.nodes.temporary_drain import find_idle_budgets, find_missing_replicas

MAX_PARALLEL_DOWNLOADS = 16  # nodes that use the package mirror at once


@dataclass(frozen=True)
class AwaitInterrupted:
    """Wait until the nodes of an interrupted batch are up. They may be shutting down, off, or booting."""

    login_for: LoginFor
    names: Sequence[str]
    title: str = "Wait for interrupted nodes"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Start the nodes that are off, and wait for each node. Raises ConnectError for a node that stays unreachable."""
        running = {node.name: node for node in cluster.nodes}
        for lease in cluster.record.leases:
            if lease.name not in self.names:
                continue
            started = yield from start_if_off(lease, cluster)
            node = started or running.get(lease.name)
            if node:  # the checks name one whose machine is gone
                node, _ = yield from log_in_again(node, cluster, self.login_for, _wait_until_up)
                cluster = with_started_node(cluster, node)
        return cluster


def _wait_until_up() -> Script[str]:
    # The pause outlasts the timer of a reboot that was ordered just now.
    until = "sleep 2 && systemctl is-system-running | grep -Eqx 'starting|running|degraded'"
    wait = Wait(title="wait until the host is up", until=until, timeout=600.0, hint="systemctl list-jobs")
    return (yield from run_step(wait)).out


def with_started_node(cluster: Cluster, started: Node) -> Cluster:
    """Return the cluster with a node whose machine has started."""
    running = {node.name: node for node in (*cluster.nodes, started)}
    nodes = tuple(running[lease.name] for lease in cluster.record.leases if lease.name in running)
    return replace(cluster, nodes=nodes, stopped=cluster.stopped - {started.name})


@dataclass
class FindUpdates:
    """Read the pending updates of the named, reachable nodes into `updates`, and the cluster's status into `overview`."""

    distribution: Distribution
    names: Sequence[str]
    note: str  # of this update on the nodes that it cordons
    updates: dict[str, Updates] = field(default_factory=dict)
    overview: Overview = field(default_factory=Overview)
    title: str = "Find updates"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Refresh the package lists and read the updates. Nothing else changes. Raises StepError if a package source fails."""
        server = require_working_server(cluster)
        away = list_unavailable_nodes(cluster)
        scripts = {name: _refresh_and_list_updates() for name in self.names if name not in away}
        self.updates = yield Each(title=self.title, scripts=scripts, width=MAX_PARALLEL_DOWNLOADS)
        query = query_overview(
            get_kubectl_command(self.distribution), [node.mesh_address for node in cluster.control_plane], self.note
        )
        answers = yield Each(title="read nodes and workloads", scripts={server.name: query})
        idle = yield from find_idle_budgets(answers[server.name].exhausted, server, cluster)
        missing = yield from find_missing_replicas(server, cluster)
        self.overview = replace(answers[server.name], idle_budgets=frozenset(idle), missing_copies=missing)
        return cluster


def _refresh_and_list_updates() -> Script[Updates]:
    yield refresh_package_lists()
    return (yield from list_updates())
