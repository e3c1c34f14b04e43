"""Creates a cluster's backup keys, and installs, updates or removes the backup schedule according to the spec."""

from __future__ import annotations

from collections.abc import Callable, Generator
from dataclasses import dataclass, replace
from typing import Any

from sloth.backup import install_node_programs
from sloth.backup.generate_keys_and_sign import generate_backup_keys
from sloth.backup.remove_systemd_timer import SEND, UNIT, remove_timer
from sloth.backup.scripts import UploadSettings
from sloth.backup.state_entries import (
    Keys,
    get_current_keys,
    get_installed_schedule,
    is_first_backup_due,
    list_deleted_cluster_ids,
    with_first_backup_due,
    with_installed_schedule,
    with_keys,
)
from sloth.backup.volume_selection import get_scheduled_selection
from sloth.contracts.distribution import Distribution
from sloth.contracts.distribution_backup_protocol import require_backups
from sloth.contracts.lifecycle import HasKubectl
from sloth.errors import ManyErrors, SlothError, flat
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.cron_to_systemd_calendar import convert_cron_to_calendar
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Step, run_step, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, Say, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import BackupSpec
from sloth.node_setup.track_and_undo_host_changes import list_written_paths
from sloth.phases.backup.key import KEY_REPLACED, build_backup_program_steps, update_keys
from sloth.phases.completion_marker import FOLDER, digest_steps, with_stamp
from sloth.phases.find_control_plane_node import get_kubectl_command
from sloth.phases.unreachable import run_on_reachable_nodes

MakeKeys = Callable[[str], Keys]  # cluster name -> new keys
STAMP = "backup"


@dataclass(frozen=True)
class BackupKeys:
    """A phase that saves the backup keys in the state before anything is encrypted with them."""

    make_keys: MakeKeys
    title: str = "Backup keys"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Create the keys if they do not exist."""
        if get_current_keys(cluster.record) is not None:
            return cluster
        keys = self.make_keys(cluster.spec.name)
        return replace(cluster, record=(yield UpdateRecord(change=lambda record: with_keys(record, keys))))


@dataclass(frozen=True)
class BackupSchedule:
    """A phase that makes the nodes' backup timers match the spec.

    If the nodes cannot use the backup location, the phase prints a warning and leaves their timers unchanged.
    """

    distribution: Distribution
    find_sending: Callable[[], UploadSettings | None]  # raises SlothError
    uninspected: bool = False  # set if the nodes were not inspected, so every node that may need a change is visited
    orders_first: bool = False  # set if `FirstBackup` follows
    title: str = "Schedule backups"

    def run(self, cluster: Cluster) -> PhaseRun:
        backup = cluster.spec.backup
        sending = (yield from self._find_upload_settings()) if backup.schedule else None
        # Create the backup key now. Otherwise a node would create the key during its first backup, and would have the only copy.
        if sending or cluster.spec.maintenance:
            cluster = yield from BackupKeys(generate_backup_keys).run(cluster)
        steps = {node.name: self._plan_node_steps(node, cluster, sending) for node in cluster.answering}
        scripts = {name: script_from_steps(planned) for name, planned in steps.items() if planned}
        if sending and any(node.name in scripts for node in cluster.control_plane):
            for risk in sending.list_risks():
                yield Say(text=risk, warning=True)
            from sloth.phases.list_pvcs_for_backup import warn_about_scheduled_claims  # an idle `up` does not load it

            yield from warn_about_scheduled_claims(cluster, self.distribution)
        try:
            cluster = yield from update_keys(cluster, self.distribution, scripts if backup.schedule else ())
        except (SlothError, ManyErrors) as failure:
            errors = flat([failure])
            if self.uninspected or any(error.code != KEY_REPLACED for error in errors):
                raise
            yield _build_skip_warning(errors[0])  # only warn, because a restore from an old export must be able to finish
            return cluster
        if scripts and self.uninspected:  # it is not known yet which workers are reachable
            cluster, scripts = yield from run_on_reachable_nodes(cluster, self.title, scripts)
        elif scripts:
            yield Each(title=self.title, scripts=scripts)
        orders_first = self.orders_first
        if sending and backup.to.startswith("file:") and not self.uninspected:
            orders_first &= yield from _check_mounts(cluster)
        is_applied = bool(cluster.control_plane) and (sending is not None or not backup.schedule)
        if is_applied and with_installed_schedule(cluster.record, backup.schedule, backup.to) != cluster.record:
            record = yield UpdateRecord(change=lambda record: _with_installed_schedule(record, backup, orders_first=orders_first))
            cluster = replace(cluster, record=record)
        return replace(cluster, changed=cluster.changed | frozenset(scripts))

    def _find_upload_settings(self) -> Generator[PhaseRequest, Any, UploadSettings | None]:
        try:
            require_backups(self.distribution)
            return self.find_sending()
        except SlothError as error:
            yield _build_skip_warning(error)
            return None

    def _plan_node_steps(self, node: Node, cluster: Cluster, sending: UploadSettings | None) -> list[Step]:
        backup = cluster.spec.backup
        keys = get_current_keys(cluster.record)
        if not backup.schedule or not (node.is_control_plane or get_scheduled_selection(backup)):
            return self._plan_removal(node, cluster)
        # Workers need no credentials, so even a run without credentials, such as the autoscaler's, can set up a new worker.
        if keys is None or (node.is_control_plane and sending is None):
            return []
        steps = self._install_steps(node, cluster, keys, sending)
        fact = cluster.fact(node.name)
        if fact.stamped(STAMP, digest_steps(steps)) and fact.get(STAMP) != "stopped":
            return []
        return with_stamp(STAMP, steps, list(dict.fromkeys(list_written_paths(steps))))

    def _install_steps(self, node: Node, cluster: Cluster, keys: Keys, sending: UploadSettings | None) -> list[Step]:
        backup = cluster.spec.backup
        volumes = get_scheduled_selection(backup) if isinstance(self.distribution, HasKubectl) else None
        steps: list[Step] = [install_node_programs.remove_volume_backup_step()]
        if volumes:
            steps = install_node_programs.volume_server_steps(node, keys, cluster.spec.mesh.cidr)
        if not node.is_control_plane or sending is None:
            return steps
        steps += [step for step in build_backup_program_steps(node, cluster, self.distribution) if step not in steps]
        if volumes:
            kubectl = get_kubectl_command(self.distribution)
            # Needed even without hooks, because a database can be added at any time.
            holding = install_node_programs.workload_hold_steps(node, kubectl)
            steps += [step for step in holding if step not in steps]
            steps += [step for step in install_node_programs.volume_collector_steps(node, kubectl, volumes) if step not in steps]
        steps += [step for step in install_node_programs.pruning_steps(cluster.spec.name, backup) if step not in steps]
        if not backup.to:
            steps += [install_node_programs.remove_wal_shipper_step(), *install_node_programs.disk_watcher_steps(node, sending)]
        steps += install_node_programs.timer_steps(convert_cron_to_calendar(backup.schedule), sending)
        if volumes and backup.to:
            etcd = require_backups(self.distribution).etcd_access().flags(node.mesh_address, seconds=5)
            steps += install_node_programs.wal_shipper_steps(node, cluster.spec.name, kubectl, etcd)
        return steps

    def _plan_removal(self, node: Node, cluster: Cluster) -> list[Step]:
        fact = cluster.fact(node.name)
        if fact.stamped(STAMP, ""):  # true only for a node that `--target` skips, whose facts match any digest
            return []
        # Earlier releases installed the timer without a completion marker.
        has_timer = bool(get_installed_schedule(cluster.record)[0]) or self.uninspected
        if not (fact.get(f"stamp.{STAMP}") or fact.get(STAMP) or (node.is_control_plane and has_timer)):
            return []
        stamp = f"{FOLDER}/{STAMP}"
        forget = Do(title=f"remove the stamp {STAMP}", unless=f"[ ! -e {stamp} ]", run=f"rm -f {stamp}")
        return [remove_timer(), install_node_programs.remove_volume_backup_step(), forget]


@dataclass(frozen=True)
class FirstBackup:
    """A phase that starts the first backup of a new schedule or location, without waiting for the backup to finish.

    The phase runs after the addons are installed, so that the backup includes the addons' PVCs.
    """

    newest_backup: Callable[[], str]
    title: str = "Start the first backup"

    def run(self, cluster: Cluster) -> PhaseRun:
        if not is_first_backup_due(cluster.record):
            return cluster
        # A cluster that was created again may be about to be restored, and its empty backup would count as the newest.
        if not (list_deleted_cluster_ids(cluster.record) and self.newest_backup()):
            start = Do(title="start the first backup", run=f"systemctl start --no-block {UNIT}.service")
            servers = [node for node in cluster.answering_control_plane if not cluster.fact(node.name).is_untouched]
            yield Each(
                title=self.title, scripts={node.name: script_from_steps(start) for node in servers}
            )  # only etcd's leader goes on
        record = yield UpdateRecord(change=lambda record: with_first_backup_due(record, is_due=False))
        return replace(cluster, record=record)


def _with_installed_schedule(record: Record, backup: BackupSpec, *, orders_first: bool) -> Record:
    schedule, to = get_installed_schedule(record)
    is_new = orders_first and (not schedule or to != backup.to)
    is_due = bool(backup.schedule) and (is_new or is_first_backup_due(record))
    return with_first_backup_due(with_installed_schedule(record, backup.schedule, backup.to), is_due=is_due)


def _build_skip_warning(error: SlothError) -> Say:
    return Say(text=f"the backup schedule is not installed or updated: {error.summary}; {error.hint}", warning=True)


def _check_mounts(cluster: Cluster) -> Generator[PhaseRequest, Any, bool]:
    """Return whether all control-plane nodes can see the backup directory, and warn if not."""
    ask = Ask(title="check whether the backup directory is mounted", run=f"test ! -e {SEND} || sh {SEND}", check=False)
    scripts = {node.name: run_step(ask) for node in cluster.answering_control_plane}
    answers = yield Each(title=ask.title, scripts=scripts, gather=True)
    names = [name for name, answer in answers.items() if isinstance(answer, Exception) or not (answer.ok or answer.predicted)]
    if names:
        problem = f"scheduled backups fail until {', '.join(names)} can see the directory {cluster.spec.backup.to}"
        yield Say(text=f"{problem}: if its disk is mounted here and there, `sloth backup create` sets it up", warning=True)
    return not names
