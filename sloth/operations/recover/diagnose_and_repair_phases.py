"""Phases of `sloth recover`: find problems, start stopped services, remove members with damaged data."""

from __future__ import annotations

import shlex
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace

from sloth.certificates.distribution_protocols import RenewsKubeletLogins, RenewsWorkers
from sloth.contracts.distribution import Distribution
from sloth.contracts.distribution_backup_protocol import require_backups
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Do, Script, run_step
from sloth.model.phase_and_request_types import Each, PhaseRun, SurveyMachines, Together
from sloth.operations.recover.diagnosis import DiagnosisInput, Problem, diagnose, list_stopped_units
from sloth.phases.check_state_has_encryption_keys import refuse_unknown_keys
from sloth.phases.collect_health_data import build_health_view
from sloth.phases.completion_marker import with_stamp
from sloth.phases.drain import drain_if_alive
from sloth.phases.fetch_running_etcd_version import without_baked_artifacts
from sloth.phases.find_control_plane_node import require_working_server
from sloth.phases.find_machines import list_provider_names
from sloth.phases.kubernetes.etcd_quorum_guard import guard_and_snapshot
from sloth.phases.mesh.configure import build_mesh_view, is_mesh_current, with_resolved_mtu
from sloth.phases.prepare_hosts_for_kubernetes import STAMP, list_managed_paths, with_inventory_steps


@dataclass(frozen=True)
class Diagnose:
    """A phase that passes all problems to `report`. It runs after `HealthProbe` and changes nothing."""

    distribution: Distribution
    report: Callable[[Sequence[Problem]], None]
    now: Callable[[], float] = field(default=time.time, repr=False)
    title: str = "Diagnose"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Query the providers again to find stopped machines, then diagnose the cluster and report the problems."""
        surveys = yield Together(orders=tuple(SurveyMachines(provider=provider) for provider in list_provider_names(cluster)))
        stopped = {machine.name for survey in surveys for machine in survey if not machine.running}
        names = {lease.name for lease in cluster.record.leases}
        joined = {name for name in names if cluster.record.node(name).joined}
        view = build_health_view(cluster, self.distribution, self.now())
        seen = DiagnosisInput(
            view=view,
            members=frozenset(joined),
            stopped=frozenset(stopped & names),
            moved=frozenset(_find_nodes_with_mesh_drift(cluster)),
            renews_kubelets=isinstance(self.distribution, (RenewsKubeletLogins, RenewsWorkers)),
        )
        self.report(diagnose(seen))
        return cluster


def _find_nodes_with_mesh_drift(cluster: Cluster) -> set[str]:
    """Return the nodes whose active mesh differs from the state. If a node is unreachable, its peers cannot be judged."""
    if len(cluster.nodes) < len(cluster.record.leases):
        return set()
    cluster = with_resolved_mtu(cluster)
    view = build_mesh_view(cluster)
    return {
        node.name
        for node in cluster.nodes
        if cluster.fact(node.name).get("mesh.public_key") and not is_mesh_current(node, view, cluster.fact(node.name))
    }


@dataclass(frozen=True)
class StartServices:
    """Start the stopped services of these nodes, and report each node on which a service does not keep running."""

    names: Sequence[str]
    report_broken: Callable[[str], None]
    title: str = "Start services"

    def run(self, cluster: Cluster) -> PhaseRun:
        scripts = {node.name: self._start(node, cluster) for node in cluster.nodes if node.name in self.names}
        yield Each(title=self.title, scripts=scripts)
        return replace(cluster, changed=cluster.changed | frozenset(scripts))

    def _start(self, node: Node, cluster: Cluster) -> Script[None]:
        units = list_stopped_units(cluster.fact(node.name))
        if not units:
            return
        listed = shlex.join(units)
        # A unit counts as active from its fork on, even if its program is missing.
        start = f"systemctl reset-failed {listed}; systemctl enable -q --now {listed} && sleep 3; systemctl is-active {listed}"
        states = yield from run_step(Do(title=f"start {', '.join(units)}", run=f"{start}; true", expected="active"))
        if set(states.out.split()) != {"active"}:
            self.report_broken(node.name)


@dataclass(frozen=True)
class PrepareAgain:
    """Prepare these nodes again, even if a node's stamps or machine image mark the preparation as done."""

    distribution: Distribution
    names: Sequence[str]
    title: str = "Prepare hosts"

    def run(self, cluster: Cluster) -> PhaseRun:
        scripts = {
            node.name: self._prepare_node(without_baked_artifacts(node), with_resolved_mtu(cluster))
            for node in cluster.nodes
            if node.name in self.names
        }
        yield Each(title=self.title, scripts=scripts)
        return replace(cluster, changed=cluster.changed | frozenset(scripts))

    def _prepare_node(self, node: Node, cluster: Cluster) -> Script[None]:
        steps = with_inventory_steps(
            self.distribution, node, cluster, list(self.distribution.prepare(node, cluster.at(node.name)))
        )
        yield with_stamp(STAMP, steps, list_managed_paths(steps))


@dataclass(frozen=True)
class RemoveDamagedMembers:
    """Remove control-plane nodes whose etcd is damaged, but keep their machines, so that `up` joins them again.

    Checks the quorum and saves a snapshot, as for any removal; moves the remaining data aside on the node. Skips parts that an
    earlier run completed.
    """

    distribution: Distribution
    names: Sequence[str]
    title: str = "Remove damaged members"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Remove the members one at a time. Raises KubernetesError `etcd/quorum`, StateError, UsageError."""
        refuse_unknown_keys(cluster)
        saves = require_backups(self.distribution)
        for node in [node for node in cluster.control_plane if node.name in self.names]:
            server = require_working_server(cluster, avoid=self.names)
            yield from guard_and_snapshot(self.distribution, server, [node.name], cluster)
            cut_off = cluster.fact(node.name).get("kube.api") == "down"  # its kubelet knows only its own API server
            yield from drain_if_alive(self.distribution, server, node.name, cluster, cut_off=cut_off)
            out = self.distribution.evict(server, node.name, cluster)
            yield Each(title=f"remove the member of {node.name}", scripts={server.name: out})
            yield Each(title=f"move the data of {node.name} aside", scripts={node.name: saves.halt(node, cluster)})
            cluster = replace(cluster, changed=cluster.changed | {node.name})
        return cluster
