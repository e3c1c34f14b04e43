"""Scans the nodes, with one round trip to each node. This part of a scan needs the state."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from sloth import registry
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import Scannable
from sloth.errors import ManyErrors, SlothError, flat
from sloth.model.cis_scan_distribution_layout import CisLayout
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import READING, Command
from sloth.model.common_command_options import Options
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Result, run_step
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.phases.discovery import connect_phases
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.run_context import run_context
from sloth.security.check_network_exposure import (
    check_bypassed_firewalls,
    check_cloud_firewall,
    check_open_ports,
    check_trusted_networks,
)
from sloth.security.evaluate_cis_controls import evaluate_nodes
from sloth.security.finding_types import NodeScan, NotChecked, ScanReport
from sloth.security.node_probe import NodeProbeResult, build_probe_script, parse_probe_output


def scan_nodes(options: Options) -> NodeScan:
    """Scan the nodes without taking a lock or writing a log. Anything unreadable is reported as not checked."""
    try:
        return _run_node_scan(replace(options, log_file=False))
    except (SlothError, ManyErrors) as error:
        why = f"the nodes cannot be read: {flat([error])[0].summary}"
        return NodeScan(ScanReport(not_checked=[NotChecked(area, why) for area in ("cis", "exposure")]))


def _run_node_scan(options: Options) -> NodeScan:
    loaded = load_selected_spec(options)
    if registry.managed(loaded.spec.kubernetes.distribution):
        gap = NotChecked("cis", "the cloud runs the nodes and the control plane of a managed cluster", failed=False)
        return NodeScan(ScanReport(findings=list(check_cloud_firewall(loaded.spec.access, {}, ssh=False)), not_checked=[gap]))
    with run_context(options, loaded, Command("scan", READING), lock=False, quiet=True) as context:
        phase = _ScanNodes(context.tools.distribution)
        cluster = context.run([*connect_phases(context.tools), phase], context.cluster(as_recorded=True))
    return evaluate_node_results(cluster, phase.layout, phase.results)


@dataclass(frozen=True)
class _ScanNodes:
    distribution: Distribution
    results: dict[str, Result | Exception] = field(default_factory=dict)
    title: str = "Scan nodes"

    @property
    def layout(self) -> CisLayout | None:
        return self.distribution.cis_layout() if isinstance(self.distribution, Scannable) else None

    def run(self, cluster: Cluster) -> PhaseRun:
        scripts = {node.name: run_step(self._ask(node)) for node in cluster.nodes}
        self.results.update((yield Each(title=self.title, scripts=scripts, gather=True)))
        return cluster

    def _ask(self, node: Node) -> Ask:
        text = build_probe_script(self.layout, self.distribution.kubelet_unit(node.role), control_plane=node.is_control_plane)
        return Ask(title="read settings, file modes and ports", run=text)


def evaluate_node_results(cluster: Cluster, layout: CisLayout | None, results: Mapping[str, Result | Exception]) -> NodeScan:
    """Turn the output of the scan script into findings. `results` holds the output of the running nodes."""
    leases = cluster.record.leases
    read = {lease.name: _parse_node_result(results.get(lease.name)) for lease in leases}
    answers = {name: each for name, each in read.items() if isinstance(each, NodeProbeResult)}
    if layout:
        roles = {lease.name: (answers.get(lease.name), lease.role == "control-plane") for lease in leases}
        report = evaluate_nodes(roles, layout, cluster.record.hardening)
    else:
        why = f"the distribution {cluster.spec.kubernetes.distribution} does not say where its files are"
        report = ScanReport(not_checked=[NotChecked("cis", why, failed=False)])
    report.add(NotChecked("cis", f"{name}: {why}") for name, why in read.items() if isinstance(why, str))
    at_clouds = {lease.name for lease in leases if isinstance(registry.provider(lease.provider), Cloud)}
    if at_clouds:
        report.add(check_cloud_firewall(cluster.spec.access, {name: each for name, each in answers.items() if name in at_clouds}))
    for node in cluster.nodes:
        if node.name in answers and node.name not in at_clouds:
            report.add(check_open_ports(node.name, answers[node.name], node.machine.address, cluster.spec.mesh.port))
    report.add(check_trusted_networks(answers))
    report.add(check_bypassed_firewalls(answers))
    return NodeScan(report, sorted({each.runc for each in answers.values() if each.runc}))


def _parse_node_result(result: Result | Exception | None) -> NodeProbeResult | str:
    """Return a node's parsed response, or a text that explains why the node gave no response."""
    if isinstance(result, Result):
        try:
            return parse_probe_output(result.out)
        except ValueError as error:
            return str(error)
    return "its machine is not running" if result is None else getattr(result, "summary", str(result))
