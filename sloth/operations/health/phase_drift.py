"""Phases: find drift from the spec with a dry run. Each change that the dry run predicts is a difference.

The stamps that mark work as already done are ignored: the files, units and settings are read from each node, so that manual
changes always show. An unreachable node is reported as unread.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from sloth.contracts.distribution import Distribution
from sloth.contracts.kube_proxy_and_worker_protocols import UpdatesKubeProxy
from sloth.contracts.lifecycle import EncryptsSecrets, Hardens, Reconfigures
from sloth.errors import SlothError
from sloth.mesh.tailscale import node_steps as tailscale
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.drift import Drifted, Layer, describe_unknown_digest
from sloth.model.hardening_levels import get_requested_level
from sloth.model.host_files_and_commands_spec import is_setup_unfinished
from sloth.model.kubernetes_version_rules import matches_requested_version
from sloth.model.node import Node
from sloth.model.node_step_types import Do, Put, Result, Script, Step, Upload
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, SurveyMachines, Together
from sloth.node_setup.install_metrics_recorder import history_steps
from sloth.node_setup.kube_proxy import has_kube_proxy_field
from sloth.node_setup.proxy_and_certificates import apt_proxy_and_ca_steps
from sloth.phases.apply_custom_host_setup import compare_host_setup, has_setup, list_setup_entries
from sloth.phases.find_control_plane_node import find_working_server
from sloth.phases.find_machines import list_provider_names
from sloth.phases.kubernetes.virtual_ip import plan_steps
from sloth.phases.mesh.configure import build_mesh_view, is_mesh_current, list_setup_steps, with_resolved_mtu
from sloth.phases.mesh.join_or_leave_tailscale import find_drift
from sloth.phases.mesh.trusted import find_trusted_changes

Reporter = Callable[[Drifted], None]
_MAX_DETAIL_LENGTH = 300  # characters of a command


@dataclass(frozen=True)
class MachineDrift:
    """A phase that reports machines that have the cluster's tag but are not in the state, and nodes no longer in the spec."""

    report: Reporter
    title: str = "Compare machines"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Report surplus machines and nodes. Missing and changed machines come from the dry run of `Machines`."""
        surveys = yield Together(orders=tuple(SurveyMachines(provider=provider) for provider in list_provider_names(cluster)))
        known = {lease.name for lease in (*cluster.record.leases, *cluster.plan.leases)}
        for name in sorted({machine.name for survey in surveys for machine in survey} - known):
            self.report(Drifted(layer="machines", node=name, what="a machine has the cluster's tag but is not recorded"))
        for lease in cluster.plan.remove:
            self.report(Drifted(layer="machines", node=lease.name, what="this node is no longer in the spec"))
        return cluster


@dataclass(frozen=True)
class MeshDrift:
    """A phase that compares the mesh's tools, settings, unit and peers on every node."""

    report: Reporter
    title: str = "Compare the mesh"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Report the drift of the mesh. Changes nothing."""
        cluster = with_resolved_mtu(cluster)
        view = build_mesh_view(cluster)
        scripts = {}
        for node in list_inspected_nodes(cluster):
            if cluster.spec.mesh.kind == "tailscale":
                scripts[node.name] = collect_changing_steps(
                    _steps_to_script([*apt_proxy_and_ca_steps(cluster.spec), *tailscale.setup_steps(node, cluster.spec)])
                )
                if what := find_drift(node, cluster):
                    self.report(Drifted(layer="mesh", node=node.name, what=what))
                continue
            fact = cluster.fact(node.name)
            scripts[node.name] = collect_changing_steps(
                _steps_to_script([*apt_proxy_and_ca_steps(cluster.spec), *list_setup_steps(node, view)])
            )
            key = cluster.record.node(node.name).mesh_public_key
            if fact.get("mesh.public_key") != key:
                self.report(Drifted(layer="mesh", node=node.name, what="its mesh key differs from the state"))
            elif not is_mesh_current(node, view, fact):
                self.report(Drifted(layer="mesh", node=node.name, what="its peers differ from the state"))
        for name in sorted(find_trusted_changes(cluster, view).keys() & scripts.keys()):
            self.report(Drifted(layer="mesh", node=name, what="its trusted network differs from the spec"))
        yield from _report_step_drift(self.title, "mesh", scripts, self.report)
        return cluster


@dataclass(frozen=True)
class HostDrift:
    """A phase that compares what the distribution prepares on every node: runtime, binaries, images, units and settings."""

    distribution: Distribution
    report: Reporter
    title: str = "Compare hosts"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Compare the hosts, with one round trip per node. Also reports the unreachable nodes, on behalf of all layers."""
        nodes = list_inspected_nodes(cluster)
        for node in cluster.nodes:
            if node.name not in cluster.facts:
                self.report(
                    Drifted(layer="host", node=node.name, what="it is unreachable, so nothing on it was compared", unread=True)
                )
        # The pins also decide the versions and paths in configuration files, so without them every step could be wrong.
        for node in list(nodes):
            if any(each.kind == "binary" and each.is_placeholder for each in cluster.at(node.name).delivery.artifacts):
                self.report(describe_unknown_digest("host", node.name, "its binaries"))
                nodes.remove(node)
        steps = {node.name: [*self.distribution.prepare(node, cluster.at(node.name)), *history_steps()] for node in nodes}
        scripts = {name: collect_changing_steps(_steps_to_script(each)) for name, each in steps.items()}
        yield from _report_step_drift(self.title, "host", scripts, self.report)
        return cluster


@dataclass(frozen=True)
class VirtualIpDrift:
    """A phase that compares keepalived's files and unit on the control-plane nodes."""

    distribution: Distribution
    report: Reporter
    title: str = "Compare the virtual IP"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Compare keepalived's files. Needs all control-plane nodes, because each node's address is in the others' files."""
        steps = plan_steps(self.distribution, cluster)
        if steps.keys() - {node.name for node in list_inspected_nodes(cluster)}:
            what = "a control-plane node is unreachable, so the virtual IP was not compared"
            self.report(Drifted(layer="host", node="", what=what, unread=True))
        elif steps:
            yield from _report_step_drift(
                self.title,
                "host",
                {name: collect_changing_steps(_steps_to_script(own)) for name, own in steps.items()},
                self.report,
            )
        return cluster


@dataclass(frozen=True)
class HostSetupDrift:
    """A phase that compares the entries of `spec.host` and `pools[].host`, including entries that have left the spec."""

    report: Reporter
    title: str = "Compare the host set-up"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Compare the host set-up, with one round trip for each node that has a set-up."""
        scripts = {node.name: _compare_setup(node, cluster) for node in list_inspected_nodes(cluster) if has_setup(node, cluster)}
        answers = yield Each(title=self.title, scripts=scripts, gather=True)
        for name, answer in answers.items():
            if isinstance(answer, Exception):
                why = answer.summary if isinstance(answer, SlothError) else str(answer)
                self.report(Drifted(layer="host", node=name, what=f"not compared: {why}", unread=True))
                continue
            for title in answer:
                self.report(Drifted(layer="host", node=name, what=title))
        return cluster


def _compare_setup(node: Node, cluster: Cluster) -> Script[list[str]]:
    comparison = yield from compare_host_setup(list_setup_entries(node, cluster))
    if not comparison.titles and is_setup_unfinished(cluster.fact(node.name)):
        return ["finish the host set-up"]
    return comparison.titles


@dataclass(frozen=True)
class KubernetesDrift:
    """A phase that compares the members, versions, labels, taints and cluster services in Kubernetes."""

    distribution: Distribution
    report: Reporter
    title: str = "Compare Kubernetes"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Report the drift in Kubernetes. Asks one control-plane node about all nodes."""
        self._compare_version(cluster)
        for node in list_inspected_nodes(cluster):
            fact = cluster.fact(node.name)
            if fact.get("kube.state") != "joined":
                self.report(Drifted(layer="kubernetes", node=node.name, what="it is not a working member of Kubernetes"))
            elif fact.get("kube.version", cluster.version) != cluster.version:
                what = f"it runs {fact.get('kube.version')}, the cluster {cluster.version}"
                self.report(Drifted(layer="kubernetes", node=node.name, what=what))
            encrypts = self.distribution if isinstance(self.distribution, EncryptsSecrets) else None
            if encrypts and fact.get("kube.api") and not encrypts.encryption_applied(fact, cluster):
                what = "its API server uses another encryption configuration than the state"
                self.report(Drifted(layer="kubernetes", node=node.name, what=what))
            settings = self.distribution if isinstance(self.distribution, Reconfigures) else None
            if settings and fact.get("kube.api") and not settings.settings_applied(fact, cluster.at(node.name)):
                what = "its control plane uses other settings than the spec"
                self.report(Drifted(layer="kubernetes", node=node.name, what=what))
        level = get_requested_level(cluster.spec)
        if isinstance(self.distribution, Hardens) and (level != cluster.record.hardening or cluster.record.hardening_under_way):
            self.report(Drifted(layer="kubernetes", node="", what="it is not hardened as the spec says"))
        server = find_working_server(cluster)
        if server is None:
            self.report(
                Drifted(layer="kubernetes", node="", what="no control-plane node works, so nothing was compared", unread=True)
            )
            return cluster
        if isinstance(self.distribution, UpdatesKubeProxy) and has_kube_proxy_field(cluster):
            script = collect_changing_steps(self.distribution.update_kube_proxy(server, cluster))
            yield from _report_step_drift(self.title, "kubernetes", {server.name: script}, self.report, everywhere=True)
        script = collect_changing_steps(self.distribution.settle(server, cluster))
        yield from _report_step_drift(self.title, "kubernetes", {server.name: script}, self.report, everywhere=True)
        return cluster

    def _compare_version(self, cluster: Cluster) -> None:
        """Report if the spec does not allow the cluster's version.

        An upgrade does not edit the spec, and an edit of the spec does not upgrade.
        """
        asked = cluster.spec.kubernetes.version
        if not matches_requested_version(asked, cluster.version):
            what = f"the cluster runs {cluster.version}, but the spec has {asked}"
            detail = "correct spec.kubernetes.version, or run `sloth upgrade plan`; until then `sloth up` is refused"
            self.report(Drifted(layer="kubernetes", node="", what=what, detail=detail))


def list_inspected_nodes(cluster: Cluster) -> list[Node]:
    """Return the nodes that exist and have responded. Other nodes cannot be compared."""
    return [node for node in cluster.nodes if node.name in cluster.facts and not cluster.fact(node.name).predicted]


def collect_changing_steps(script: Script[None]) -> Script[list[Step]]:
    """Run a script, and return the steps that would change something. Only for dry runs."""
    changing: list[Step] = []
    try:
        wanted = next(script)
        while True:
            steps = wanted if isinstance(wanted, list) else [wanted]
            answer = yield wanted
            results = answer if isinstance(answer, list) else [answer]
            changing += [step for step, result in zip(steps, results, strict=False) if _is_changing_step(step, result)]
            wanted = script.send(answer)
    except StopIteration:
        return changing


def _is_changing_step(step: Step, result: Result) -> bool:
    return result.changed and isinstance(step, (Do, Put, Upload))


def _steps_to_script(steps: Sequence[Step]) -> Script[None]:
    yield list(steps)


def _report_step_drift(
    title: str, layer: Layer, scripts: Mapping[str, Script[list[Step]]], report: Reporter, *, everywhere: bool = False
) -> Generator[PhaseRequest, Any, None]:
    """Dry-run `scripts`, and report each change as drift: of the node, or with `everywhere` of the whole cluster."""
    answers = yield Each(title=title, scripts=scripts, gather=True)
    for node, steps in answers.items():
        if isinstance(steps, Exception):
            why = steps.summary if isinstance(steps, SlothError) else str(steps)
            report(Drifted(layer=layer, node=node, what=f"not compared: {why}", unread=True))
            continue
        for step in steps:
            if isinstance(step, (Do, Upload)) and step.is_placeholder:
                report(describe_unknown_digest(layer, node, f'"{step.title}"'))
            else:
                report(
                    Drifted(
                        layer=layer, node="" if everywhere else node, what=step.title, detail=_format_step_detail(step, layer)
                    )
                )


def _format_step_detail(step: Step, layer: Layer) -> str:
    """Return a step's command without its flags if the command says more than the title, as for labels and taints."""
    return step.run.partition(" --kubeconfig")[0][:_MAX_DETAIL_LENGTH] if layer == "kubernetes" and isinstance(step, Do) else ""
