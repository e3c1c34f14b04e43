"""Backs up a single volume with the job of a manual backup, without a snapshot."""

from __future__ import annotations

import json
import time
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from sloth.backup import install_node_programs
from sloth.backup.choose_manual_upload_route import check_upload_route, prepare_upload_route, put_job_file, start_backup_job_steps
from sloth.backup.location import BackupLocation
from sloth.backup.names import build_volume_filename, make_kept_volume_name
from sloth.backup.scripts import JOB, UploadSettings
from sloth.backup.state_entries import Keys, lacks_private_key
from sloth.errors import KubernetesError, StateError, StepError, UsageError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import Volume, VolumeCopy
from sloth.model.node import Node
from sloth.model.node_step_types import Script, Step, run_steps
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.model.progress_event_types import Activity, Event
from sloth.model.spec import BackupVolumesSpec
from sloth.phases.backup.key import build_backup_program_steps, update_key
from sloth.phases.backup.schedule import BackupKeys
from sloth.phases.discovery import find_server_phases
from sloth.phases.find_control_plane_node import get_kubectl_command, require_working_server
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.runtime.backup_job import BackupJobFollower, Status
from sloth.runtime.open_backup_files import open_volume_backup
from sloth.runtime.run_context import RunContext


def back_up_volume(context: RunContext, volume: Volume, location: BackupLocation, keys: Keys) -> VolumeCopy:
    """Back up the volume's directory. The data is encrypted on the volume's node. Raises SlothError."""
    cluster = context.run(find_server_phases(context.tools), context.cluster(as_recorded=True))
    if volume.nodes[0] not in {node.name for node in cluster.nodes}:
        raise _backup_failed_error(volume, "the node does not run")
    context.adapters.emit(Event(kind="note", title=Activity(f"copying {volume}")))
    job = _VolumeBackupJob(context, cluster, volume, location, keys)
    if cluster.spec.backup.to:
        try:
            return job.send()
        except (StepError, StateError, KubernetesError, UsageError) as error:  # a broken mesh may be why the node is replaced
            cause = error.detail.replace("\n", "; ") if error.code == "volumes/not-copied" else error.summary
            context.adapters.emit(
                Event(kind="note", title=f"the volume backup passes through this computer, which must stay on: {cause}")
            )
    return job.relay()


@dataclass
class _VolumeBackupJob:
    context: RunContext
    cluster: Cluster
    volume: Volume
    place: BackupLocation
    keys: Keys

    def send(self) -> VolumeCopy:
        """Run the job on a control-plane node, since a worker must not get the bucket's key."""
        record = self.context.record
        if lacks_private_key(record):  # nodes send only what is encrypted for that key
            raise _backup_failed_error(self.volume, "it does not have the private backup key")
        server, holder = require_working_server(self.cluster), self.cluster.node(self.volume.nodes[0])
        distribution = self.context.tools.distribution
        with prepare_upload_route(self.cluster.spec, self.context.record, self.place) as route:
            if route.sending is None:
                raise _backup_failed_error(self.volume, route.obstacle)
            self._install_job(server)
            if obstacle := self._run("Test the backup location", server, check_upload_route(route)):
                raise _backup_failed_error(self.volume, obstacle)
        self.cluster = self.context.run([BackupKeys(lambda _: self.keys)], self.cluster)
        signing = build_backup_program_steps(server, self.cluster, distribution)
        serving = install_node_programs.one_off_volume_server_steps(holder, self.keys, self.cluster.spec.mesh.cidr)
        self._run("Install the backup key", server, self._after_key_update(server, signing))
        self._run("Serve the volume", holder, self._after_key_update(holder, serving))
        return self._store(server, holder.mesh_address, route.sending)

    def relay(self) -> VolumeCopy:
        """Run the job on the volume's node, which needs only SSH and no secret. This computer forwards the backup."""
        holder = self.cluster.node(self.volume.nodes[0])
        self._install_job(holder)
        steps = [put_job_file("certificate.pem", self.keys.certificate), *install_node_programs.volume_program_steps(holder, JOB)]
        return self._store(holder, "self", None, steps)

    def _after_key_update(self, node: Node, steps: list[Step]) -> Script[None]:
        yield from update_key(node, self.cluster, self.context.tools.distribution)
        yield steps

    def _install_job(self, node: Node) -> None:
        def clear_and_install() -> Script[str]:
            running = yield from install_node_programs.prepare_manual_backup()
            if not running:
                yield from install_node_programs.update_upload_script()
                yield install_node_programs.volume_collector_steps(
                    node, get_kubectl_command(self.context.tools.distribution), BackupVolumesSpec(), JOB
                )
            return running

        while running := self._run("Prepare the volume backup", node, clear_and_install()):
            self.context.adapters.emit(Event(kind="note", title=Activity(f"waiting for {running}, which is still being made")))
            with self._open_follower(node) as follower:
                follower.follow()

    def _store(self, node: Node, address: str, sending: UploadSettings | None, steps: Sequence[Step] = ()) -> VolumeCopy:
        volume, [holder] = self.volume, self.volume.nodes
        name = make_kept_volume_name(self.cluster.spec.name)
        claim = volume.claim if volume.bound else ""
        # The script splits its lines at blanks, which the name of a stray folder may have.
        member = {"id": "_".join(volume.id.split()), "node": holder, "path": volume.path}
        chosen = json.dumps({"absent": [], "groups": [{"volumes": [member]}]})
        steps = [
            *steps,
            put_job_file("name", name),
            put_job_file("chosen", chosen),
            *start_backup_job_steps(sending, {holder: address}),
        ]
        file, taken = build_volume_filename(name, 1), int(time.time())
        with self._open_follower(node) as follower:
            try:
                self._run("Start the volume backup", node, run_steps(steps))
                status = follower.follow()
                if follower.store_error:
                    raise follower.store_error
                found = _read_result(status, volume)
                copy = VolumeCopy(volume=volume.name, claim=claim, node=holder, path=volume.path, file=file, taken=taken, **found)
                open_volume_backup(
                    self.context, self.place, copy, self.keys.require_key()
                )  # at Ceph, a node's files belong to its user
            except BaseException:
                follower.stop()
                self.place.delete(file)
                raise
        return copy

    def _open_follower(self, node: Node) -> BackupJobFollower:
        return BackupJobFollower(self.context.login(node, self.cluster), self.place, self.context.adapters.emit)

    def _run(self, title: str, node: Node, script: Script[Any]) -> Any:
        phase = _RunScript(title, node.name, script)
        self.cluster = self.context.attempt([Connect(self.context.tools.login_for, rotate=False), phase], self.cluster)
        return phase.answer


@dataclass
class _RunScript:
    title: str
    node: str
    script: Script[Any]
    answer: Any = None

    def run(self, cluster: Cluster) -> PhaseRun:
        answers = yield Each(title=self.title, scripts={self.node: self.script})
        self.answer = answers[self.node]
        return cluster


def _read_result(status: Status, volume: Volume) -> dict[str, Any]:
    """Return the size, digest and flags that the node reported for the backup. Raises StepError if it created no backup."""
    copies = json.loads(status["manifest"][0])["volumes"] if status["manifest"] else []
    if not copies:
        raise _backup_failed_error(volume, "\n".join(status["log"][-5:]) or "its service was stopped, or the node has restarted")
    return {name: copies[0][name] for name in ("size", "sha256", "in_use", "empty")}


def _backup_failed_error(volume: Volume, detail: str) -> StepError:
    [name] = volume.nodes
    summary = f"cannot back up {volume.title} from {name}"
    return StepError("volumes/not-copied", summary, detail=detail, where=name, hint="sloth volumes list")
