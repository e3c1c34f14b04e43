"""Reads the facts of every node in one round trip, and stops the run if a host does not meet the requirements."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from functools import cache, partial
from importlib.resources import files
from shlex import quote

from sloth.certificates.distribution_protocols import Certificates
from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import HasContainerd
from sloth.errors import SlothError, is_silence, raise_all
from sloth.health import certificate_expiry
from sloth.mesh.interface_name_and_paths import layout_of
from sloth.mesh.tailscale import node_steps as tailscale
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.host_requirements import get_host_needs
from sloth.model.missed_changes import get_effective_facts
from sloth.model.node import Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Ask, Result, Script, run_step
from sloth.model.phase_and_request_types import Each, PhaseRun, Say
from sloth.model.progress_event_types import NodeErrorWarning
from sloth.node_setup.list_gc_pinned_images import build_pinned_images_query
from sloth.node_setup.maintenance.install_and_remove_steps import build_maintenance_query
from sloth.node_setup.migrations.migration_list import MIGRATIONS_QUESTION
from sloth.node_setup.virtual_ip import build_virtual_ip_query
from sloth.phases.check_state_has_encryption_keys import refuse_unknown_keys
from sloth.phases.completion_marker import FOLDER as STAMPS
from sloth.phases.completion_marker import VERIFY
from sloth.phases.host_ownership import build_host_ownership_query, find_host_conflicts
from sloth.phases.host_requirements import list_firewall_warnings, list_host_problems, list_member_warnings, list_required_ports
from sloth.phases.hosts.addresses import build_address_query, check_host_addresses
from sloth.phases.hosts.disk_space import build_disk_space_query, require_disk_space
from sloth.phases.hosts.preflight import build_preflight_query, check_new_host
from sloth.phases.machines.fetch_artifacts_for_cpu_arch import ensure_artifacts
from sloth.phases.mesh.configure import with_resolved_mtu
from sloth.phases.unreachable import build_stopped_error, continue_without_unreachable


@dataclass(frozen=True)
class Inspect:
    """A phase that collects each node's facts in one round trip, and checks them. By default, an unreachable node is an error.

    With `skips_silent`, the run continues without the unreachable nodes if that is safe. Those nodes are listed in
    `Cluster.silent`, and every later phase must work only on `Cluster.answering`. With `lenient`, which is for diagnostic
    commands, the run always continues, and every problem is only a warning.
    """

    distribution: Distribution
    lenient: bool = False
    now: Callable[[], float] = field(default=time.time, repr=False)
    title: str = "Inspect nodes"
    skips_silent: bool = False
    # Decides whether the run can continue without the unreachable nodes. The default is `continue_without_unreachable`.
    if_silent: Callable[[Cluster], PhaseRun] | None = None
    replaces_data: bool = False  # set if a restore replaces the cluster's data and encryption keys, so unknown keys do not matter
    reads_certificates: bool = False

    def run(self, cluster: Cluster) -> PhaseRun:
        """Collect the facts. Raises the problems of all nodes together."""
        cluster = cluster.with_silent(_find_stopped_machines(cluster))
        scripts = {node.name: self._ask(node, cluster) for node in cluster.answering}
        answers = yield Each(title=self.title, scripts=scripts, gather=True)
        facts = {name: answer for name, answer in answers.items() if isinstance(answer, Facts)}
        failures = {name: answer for name, answer in answers.items() if isinstance(answer, Exception)}
        counted = {name: get_effective_facts(cluster.record, name, fact) for name, fact in facts.items()}
        cluster = replace(cluster, facts=counted).with_silent(
            {name: error for name, error in failures.items() if _is_unreachable_or_hung(error)}
        )
        unreachable = [cluster.silent[node.name] for node in cluster.nodes if not cluster.answers(node.name)]
        failed = [error for name, error in failures.items() if cluster.answers(name)]
        answered = [(node, facts[node.name]) for node in cluster.nodes if node.name in facts]
        found = [
            each
            for node, fact in answered
            for each in (*find_host_conflicts(node, fact, cluster), *list_host_problems(node, fact))
        ]
        verdicts = [check_new_host(node, fact, cluster) for node, fact in answered]
        for verdict in (*verdicts, check_host_addresses(cluster, facts)):
            found += verdict.problems
            for warning in verdict.warnings:
                yield Say(text=warning, warning=True)
        of_members = [warning for node, fact in answered for warning in list_member_warnings(node, fact)]
        for warning in (*map(NodeErrorWarning, of_members), *list_firewall_warnings(cluster)):
            yield Say(text=warning, warning=True)
        if not self.lenient and (failed or found or not self.skips_silent):
            raise_all(
                "nodes do not meet the requirements", [*failed, *found] if self.skips_silent else [*unreachable, *failed, *found]
            )
        if not self.lenient and not self.replaces_data:
            refuse_unknown_keys(cluster)
        if self.skips_silent:
            cluster = yield from (self.if_silent or partial(continue_without_unreachable, self.distribution))(cluster)
            # Do not warn about the unreachable nodes that stay in the cluster, because the command reports them when it ends.
            unreachable = [
                error for error in unreachable if all(error is not cluster.silent[name] for name in cluster.silent_staying)
            ]
        for error in (*unreachable, *failed, *found):
            yield Say(text=NodeErrorWarning(error.summary if isinstance(error, SlothError) else error), warning=True)
        # In a dry run, a machine that does not exist yet reports no architecture, and keeps the one that its provider expects.
        seen = [name for name in cluster.facts if facts[name].get("arch") or not cluster.delivery.by_architecture]
        cluster = yield from ensure_artifacts(with_resolved_mtu(cluster), seen)
        if not self.lenient:  # check new hosts before anything changes on them; `Prepare` checks the joined nodes
            require_disk_space([node for node in cluster.answering if not cluster.record.node(node.name).joined], cluster)
        return cluster

    def _ask(self, node: Node, cluster: Cluster) -> Script[Facts]:
        more = ""
        if self.reads_certificates and isinstance(self.distribution, Certificates) and cluster.record.node(node.name).joined:
            more = certificate_expiry.build_certificate_query(
                self.distribution.certificates(), control_plane=node.is_control_plane
            )
        if cluster.delivery.artifacts and cluster.record.node(node.name).joined and isinstance(self.distribution, HasContainerd):
            more += build_pinned_images_query(self.distribution.ctr(), f"{STAMPS}/prepare")
        result = yield from run_step(
            Ask(title="inspect the node", run=build_inspection_script(node, cluster, self.distribution.probe(), more))
        )
        # The node reads its clock last, so that neither connecting nor a slow answer counts as an offset.
        return parse_inspection_facts(result, self.now())


def _is_unreachable_or_hung(error: Exception) -> bool:
    """Return whether the error means that the node is unreachable or hung.

    A timeout counts, because the inspection only reads and normally takes seconds.
    """
    return is_silence(error) or (isinstance(error, SlothError) and error.code == "step/timed-out")


def _find_stopped_machines(cluster: Cluster) -> dict[str, Exception]:
    """Return errors for the machines that their provider reports as stopped, and that this run does not start."""
    stopped = [node for node in cluster.answering if not node.machine.running and node.name not in cluster.fresh]
    return {node.name: build_stopped_error(node.name, node.machine.start_hint) for node in stopped}


@cache
def _read_inspection_script() -> str:
    return files(__package__).joinpath("inspect.sh").read_text(encoding="utf-8")


def build_inspection_script(node: Node, cluster: Cluster, probe: str, more: str = "") -> str:
    """Build the read-only shell script that prints a node's facts as `key=value` lines.

    `more` is a script that prints additional facts. It runs before the node's clock is read.
    """
    more = build_disk_space_query(cluster) + build_virtual_ip_query(node, cluster) + build_address_query(node, cluster) + more
    more = build_maintenance_query(cluster) + MIGRATIONS_QUESTION + more
    mesh_port = cluster.spec.mesh.port
    tcp_ports = list_required_ports(node, get_host_needs(cluster.spec.kubernetes.distribution))
    ports = " ".join([*(f"tcp:{port}" for port in tcp_ports), f"udp:{mesh_port}"])
    address = quote(node.machine.private_address or node.machine.address)
    values = {"ADDRESS": address, "PORTS": ports, "MESH": str(mesh_port), "STAMPS": VERIFY, "PROBE": probe, "MORE": more}
    interface = tailscale.INTERFACE if cluster.spec.mesh.kind == "tailscale" else layout_of(cluster.record).interface
    values |= {
        "INTERFACE": interface,
        "HOST": build_host_ownership_query(node, cluster),
        "NEW_HOST": build_preflight_query(node, cluster),
    }
    text = _read_inspection_script()
    for name, value in values.items():
        text = text.replace(f"@{name}@", value)
    return text


def parse_inspection_facts(result: Result, now: float) -> Facts:
    """Parse the output of the inspection script into facts. The facts are empty for a node that does not exist yet."""
    text = f"{result.out}\nssh.through={result.through}" if result.through else result.out
    return Facts.parse(text, asked_at=now, predicted=result.predicted)
