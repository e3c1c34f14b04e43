"""Phases: prepare the volume backup job before the etcd snapshot, and start the job after the snapshot."""

from __future__ import annotations

import json
from collections.abc import Generator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from sloth.backup import install_node_programs
from sloth.backup.choose_manual_upload_route import UploadRoute, check_upload_route, put_job_file, start_backup_job_steps
from sloth.backup.scripts import JOB, MANUAL
from sloth.backup.state_entries import Keys
from sloth.contracts.distribution import Distribution
from sloth.errors import Interrupted, StepError, flat, is_silence
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Script, run_steps, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, Say
from sloth.model.spec import BackupVolumesSpec
from sloth.phases.backup.key import update_key
from sloth.phases.find_control_plane_node import get_kubectl_command, require_working_server


@dataclass(frozen=True)
class Selection:
    """The volumes that `select_volumes.jq` has selected for a backup."""

    volumes: Sequence[Mapping[str, Any]] = ()
    skipped: Mapping[str, str] = field(default_factory=dict)  # ID -> why it cannot be copied
    copyable: Sequence[str] = ()  # IDs, selected or not
    error: StepError | None = None  # the volumes could not be listed
    has_hooks: bool = False  # a hook applies to a selected volume, as to every database

    def needs(self, node: str) -> bool:
        """Return whether `node` may have to serve a volume's data. A PVC can be mounted on any node."""
        return self.error is not None or any(volume["mounted"] or volume["node"] == node for volume in self.volumes)


@dataclass
class PrepareJob:
    """A phase that installs the backup job and lists the volumes to back up, unless an earlier job is still running."""

    distribution: Distribution
    wanted: BackupVolumesSpec
    running: str = ""  # the name of that backup
    selection: Selection = field(default_factory=Selection)
    title: str = "Choose volumes"

    def run(self, cluster: Cluster) -> PhaseRun:
        server = require_working_server(cluster)
        cleared = yield Each(title=self.title, scripts={server.name: install_node_programs.prepare_manual_backup()})
        self.running = cleared[server.name]
        if self.running:
            return cluster
        install = install_node_programs.volume_collector_steps(server, get_kubectl_command(self.distribution), self.wanted, JOB)
        plan = Ask(title="list the volumes", run=f"sh {JOB}/volumes plan", timeout=240.0)
        answers = yield Each(title=self.title, scripts={server.name: run_steps([*install, plan])}, gather=True)
        answer = answers[server.name]
        if isinstance(answer, StepError):  # the snapshot is still worth storing
            self.selection = Selection(error=answer)
        elif isinstance(answer, Exception):
            raise answer
        else:
            found = json.loads(answer[-1].out)
            volumes = [volume for group in found["groups"] for volume in group["volumes"]]
            has_hooks = any(group["hook"] for group in found["groups"])
            self.selection = Selection(volumes, found["skipped"], found["copyable"], has_hooks=has_hooks)
        return cluster


@dataclass(kw_only=True)
class StartJob:
    """Let the nodes serve their volumes, and start the job for the snapshot `name`."""

    distribution: Distribution
    wanted: BackupVolumesSpec
    selection: Selection
    keys: Keys
    route: UploadRoute
    name: str
    fields: Mapping[str, str]  # for the manifest
    usable: str  # see `render_usable_full_backups`
    is_relayed: bool = False
    title: str = "Start the volume backups"

    def run(self, cluster: Cluster) -> PhaseRun:
        server = require_working_server(cluster)
        answers = yield Each(title="find a route to the backup location", scripts={server.name: self._adopt_and_check_route()})
        obstacle = answers[server.name]
        self.is_relayed = bool(obstacle)
        if obstacle and cluster.spec.backup.to:
            text = f"the volume backups pass through this computer, which must stay on: {obstacle}"
            yield Say(text=text, warning=bool(cluster.spec.backup.schedule))
        cluster, serving = yield from self._prepare_nodes(cluster)
        yield Each(title=self.title, scripts={server.name: self._start(serving)})
        return cluster

    def _adopt_and_check_route(self) -> Script[str]:
        """Hand the snapshot to the job. Return why the node cannot reach the backup location, or "" if it can."""
        yield Do(title="keep the snapshot", run=f"sh {MANUAL} adopt {self.name}", hint="sloth backup create")
        return (yield from check_upload_route(self.route))

    def _prepare_nodes(self, cluster: Cluster) -> Generator[PhaseRequest, Any, tuple[Cluster, list[Node]]]:
        """Prepare the nodes, and return the nodes that serve volumes to the backup job.

        The volumes of any other node are missing from the backup, and no workload is stopped for those volumes.
        """
        nodes = [
            node for node in cluster.answering if self.selection.needs(node.name) or self._must_restart_workloads(node, cluster)
        ]
        scripts = {node.name: self._prepare_node(node, cluster) for node in nodes}
        answers = yield Each(title="prepare the nodes of the volumes", scripts=scripts, gather=True)
        failures = {name: answer for name, answer in answers.items() if isinstance(answer, Exception)}
        for name, failure in failures.items():
            if isinstance(failure, Interrupted) or not flat([failure]):
                raise failure
            if not is_silence(failure):
                error = flat([failure])[0]
                yield Say(text=f"{name} takes no part in the backup: {error.summary}; {error.hint}", warning=True)
        unreachable = {name: failure for name, failure in failures.items() if is_silence(failure)}
        serving = [node for node in nodes if self.selection.needs(node.name) and node.name not in failures]
        return cluster.with_silent(unreachable), serving

    def _must_restart_workloads(self, node: Node, cluster: Cluster) -> bool:
        """Return whether `node` must start the stopped workloads again if the job's node is lost."""
        may_hold = bool(self.wanted.hooks or self.selection.has_hooks or self.selection.error)
        return may_hold and node.is_control_plane and cluster.fact(node.name).get("kube.state") == "joined"

    def _prepare_node(self, node: Node, cluster: Cluster) -> Script[None]:
        if self._must_restart_workloads(node, cluster):
            yield install_node_programs.workload_hold_steps(node, get_kubectl_command(self.distribution))
        if self.selection.needs(node.name):
            yield from update_key(node, cluster, self.distribution)
            yield install_node_programs.one_off_volume_server_steps(node, self.keys, cluster.spec.mesh.cidr)

    def _start(self, serving: Sequence[Node]) -> Script[None]:
        start = start_backup_job_steps(
            None if self.is_relayed else self.route.sending, {node.name: node.mesh_address for node in serving}
        )
        return script_from_steps(
            [put_job_file("fields", json.dumps(self.fields)[1:-1]), put_job_file("usable", self.usable), *start]
        )
