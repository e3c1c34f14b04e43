"""Restores volumes in `backup restore` where a node lacks their data, and reports the volumes that still have no data."""

from __future__ import annotations

import time
from collections.abc import Generator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from shlex import join
from typing import Any

from sloth.backup.location import BackupLocation
from sloth.backup.manifest import Manifest
from sloth.backup.query_node_volumes import OpenedVolumeBackup, list_directories_step, parse_directory_listing
from sloth.backup.remember_node_disk_facts import (
    has_new_machine,
    list_pre_restore_claims,
    with_stray_directories,
    without_pre_restore_machines,
)
from sloth.backup.volume_selection import HELD_REPLICAS
from sloth.cluster.volume_restore.backup_choice import BackupChoice, Copies, read_volume_backups_at
from sloth.cluster.volume_restore.mount_pvcs_and_stop_workloads import mount_failure_error
from sloth.cluster.volume_restore.newer_database_warnings import describe_newer_databases
from sloth.cluster.volume_restore.request_and_result_types import ClaimResult, RestoreRequest
from sloth.cluster.volume_restore.restore_pvcs_phase import RestoreClaims, describe_restore
from sloth.errors import Interrupted, KubernetesError, ManyErrors, SlothError, StepError, UsageError, flat
from sloth.kube import Client
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import Volume, VolumeCopy
from sloth.model.node_step_types import run_step
from sloth.model.phase_and_request_types import Api, Each, Phase, PhaseRequest, PhaseRun
from sloth.model.volume_data_location import VolumeView, suggest_recovery_command
from sloth.operations.backup.check_pvc_storage_after_restore import CheckMountedClaims
from sloth.operations.backup.keep_moved_pvcs_on_restore import KeepLiveFolders, has_data_moved, may_have_data
from sloth.operations.backup.pvc_directory_search import ClaimPaths, list_claim_paths
from sloth.phases.discovery import connect_phases
from sloth.phases.find_control_plane_node import list_api_servers
from sloth.phases.restart_pods_using_pvc import restart_pods
from sloth.phases.volumes.migration.record_pvc_directories import RenewMarks
from sloth.phases.volumes.restore_on_replacement_nodes import put_back
from sloth.phases.volumes.views import ViewVolumes
from sloth.runtime.run_context import RunContext
from sloth.runtime.volume_inventory import list_volume_backups


@dataclass(frozen=True)
class VolumeReport:
    """What the user must know about volumes after a restore."""

    lines: Sequence[str]
    warnings: Sequence[str]
    without_data: Sequence[VolumeView]
    hint: str
    errors: Sequence[SlothError] = ()


@dataclass
class RestoreVolumes:
    """A phase that restores the volumes that lack their directory, files or node. Data still on a node is newer, and stays."""

    context: RunContext
    place: BackupLocation
    manifest: Manifest | None
    begun: int  # Unix seconds, of the first run if this one resumes it
    any_node: bool = False  # as in `restore_claims`
    follows_logs: bool = False  # as in `Copies`
    results: list[ClaimResult] = field(default_factory=list)
    restored: list[VolumeCopy] = field(default_factory=list)
    refilled: list[VolumeCopy] = field(default_factory=list)  # of those: a running pod may still have the former folder
    present: list[VolumeCopy] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    title: str = "Restore volumes"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Fill the directories on their own nodes, before any pod can start.

        A damaged volume backup does not stop the restore.
        """
        running = {node.name for node in cluster.nodes}
        live = list_pre_restore_claims(cluster.record)
        for copy in self._list_directory_backups():
            successor = next((volume for volume in live if has_data_moved(copy.as_volume(), volume, cluster)), None)
            if successor and (yield from may_have_data(successor, cluster)):
                continue
            if not cluster.answers(copy.node):
                advice = f"if it returns without the data: sloth volumes restore {copy.id}"
                self.warnings.append(f"{copy.title} is not restored: {copy.node} is unreachable; {advice}")
            elif copy.node in running:
                yield from self._restore_directory(copy, cluster)
        return cluster

    @cached_property
    def keep_live_folders(self) -> KeepLiveFolders:
        """The phase to run as soon as the API serves the backup's objects."""
        return KeepLiveFolders(self.context.tools.distribution)

    def list_claim_paths(self) -> list[ClaimPaths]:
        """List where the data of each claim can be on the nodes."""
        rows = self._all_backups.rows if self._all_backups else ()
        return list_claim_paths(
            self._list_directory_backups(), [each.copy for row in rows for each in row.copies if not each.copy.mounted]
        )

    def list_mounted_claims(self) -> list[str]:
        """List the PVCs that were backed up through their mounts."""
        return [copy.claim for copy in self._list_expected_backups() if copy.mounted]

    def _list_directory_backups(self) -> list[VolumeCopy]:
        return [copy for copy in self._list_expected_backups() if not copy.mounted]

    @cached_property
    def _all_backups(self) -> Copies | None:
        return (
            read_volume_backups_at(self.place, self.manifest.cluster, self.context, self.manifest.name) if self.manifest else None
        )

    @cached_property
    def _eligible_backups(self) -> Copies | None:
        """The chosen backup and older ones; None for a survivor."""
        if not (self._all_backups and self.manifest):
            return None
        return replace(self._all_backups.until(self.manifest.name), follows_logs=self.follows_logs)

    def _list_expected_backups(self) -> list[VolumeCopy]:
        """List a volume backup for each volume that the snapshot probably contains. The snapshot itself cannot be read yet.

        The volumes come from all backups back to the newest backup that was meant to include every volume. Volumes that this
        backup missed are also included.
        """
        copies: dict[str, VolumeCopy] = {}
        missed: set[str] | None = None
        for row in self._eligible_backups.rows if self._eligible_backups else ():
            if row.superseded and self.manifest and row.name != self.manifest.name:
                continue
            for copy in (stored.copy for stored in row.copies):
                if missed is None or copy.id in missed:
                    copies.setdefault(copy.id, copy)
            if missed is None and row.lists_all_volumes:
                missed = set(row.missing)
        return list(copies.values())

    def report(self, cluster: Cluster, *, mounts: bool = True) -> VolumeReport:
        """Restart the pods of refilled directories, and inspect all volumes of the restored cluster.

        Without `mounts`, no volume of a driver is touched.
        """
        self.context.record = self.context.adapters.state.load() or self.context.record  # a failed addon may have saved it
        live, keep = list_pre_restore_claims(self.context.record), self.keep_live_folders
        if keep.problem:
            self._run_or_warn(keep, "PVCs that have moved since the backup are not checked")
        if keep.problem:
            self.warnings.append(f"PVCs that have moved since the backup may get its older data: {keep.problem}")
        for volume in (*(copy.as_volume() for copy in self.refilled), *keep.kept):
            self._run_or_warn(_RestartPods(volume), f"the pods of {volume.title} need a restart to see its data")
        found = ViewVolumes(
            list_volume_backups(self.context) or (self._eligible_backups.list_good() if self._eligible_backups else ())
        )
        self._run_or_warn(found, "cannot tell which volumes have their data")
        self._ignore_former_directories(found.views)
        check = CheckMountedClaims(
            self.context.tools.distribution,
            self.list_mounted_claims() if mounts else (),
            found.views,
            self._list_expected_backups(),
        )
        if check.claims:
            self._run_or_warn(check, f"cannot tell whether these PVCs have their storage: {', '.join(check.claims)}")
        if self._restore_remaining_claims(found.views, cluster, check.lost):
            self._run_or_warn(found, "cannot tell which volumes have their data")
        if found.views or check.claims:  # only workloads with volumes are ever stopped
            self._run_or_warn(_WarnOfStoppedWorkloads(self.warnings), "cannot tell whether a backup had stopped workloads")
        if found.views and not keep.problem:
            self._run_or_warn(RenewMarks(), "the nodes have not recorded the directories of PVCs")
        filled = {copy.volume for copy in (*self.restored, *self.present)} | cluster.kept_volumes
        views = [self._mark_empty_if_new_machine(view) for view in found.views if view.waiting or view.volume.name not in filled]
        # The former volume of a claim that has got a new one is no loss.
        judged = {*check.mounted, *(copy.claim for copy in self.restored if copy.mounted)}
        views = [view for view in views if view.volume.claim not in judged]
        record = with_stray_directories(without_pre_restore_machines(self.context.record), [view.volume for view in views])
        self.context.record = self.context.adapters.state.save(record)
        without_data = [view for view in views if view.state in ("lost", "empty", "waiting")]
        warnings = list(self.warnings)
        for view in without_data:
            no_copy = "" if view.backup or view.waiting else "; no backup contains its data"
            warnings.append(f"{view.volume.title} has no data: {view.details}{no_copy}")
        warnings += _describe_recreated_claims(found.views)
        warnings += _describe_lost_directories(live, found.views)
        warnings += [f"{node}: its volumes could not be checked" for node in found.silent]
        lines = [f"restored {result}" for result in self.results if result.is_restored]
        lines += [note for result in self.results if result.claim in check.lost for note in result.notes]
        newer = describe_newer_databases(self.results, self._eligible_backups) if self._eligible_backups else {}
        lines += [note for notes in newer.values() for note in notes]
        lines += [f"{volume.title} keeps its data in {volume.path} on {volume.nodes[0]}" for volume in keep.kept]
        lines += [f"{view.volume} stays; `sloth volumes adopt` gives it a PVC" for view in views if view.volume.is_stray]
        own = [copy for copy in self.present if self.manifest and copy in self.manifest.volumes]
        if own and self.manifest:
            command = join(["sloth", "volumes", "restore", *(copy.id for copy in own), "--backup", self.manifest.name])
            lines.append(f"volumes that are still on their nodes keep their data; to go back to the backup's: {command}")
        report = VolumeReport(lines, warnings, without_data, suggest_recovery_command(without_data))
        return self._add_mounted_claims(report, check)

    def _add_mounted_claims(self, report: VolumeReport, check: CheckMountedClaims) -> VolumeReport:
        """Add to the report the PVCs that keep their disks, and a restore command for the PVCs that may have no disk."""
        lines, warnings, hint = list(report.lines), list(report.warnings), report.hint
        for claim in check.mounted:
            if claim in check.emptied:
                warnings.append(
                    f"PVC {claim} has far less data than its backup; if its storage is new: {self._format_restore_command(claim)}"
                )
                continue
            lines.append(
                f"PVC {claim} keeps the data on its volume; to go back to the backup's: {self._format_restore_command(claim)}"
            )
        errors = [mount_failure_error(view.volume.claim, view.evidence) for view in check.doubtful]
        warnings += [f"{view.volume.title} is not mounted yet: {view.evidence}" for view in check.doubtful]
        failed = [result.claim for result in self.results if result.error and result.claim in check.lost]
        for claim in (*(view.volume.claim for view in check.doubtful), *failed):
            warnings.append(f"if the storage of PVC {claim} is gone: {self._format_restore_command(claim)} --new-volume")
        if failed:
            hint = f"{self._format_restore_command(failed[0])} --new-volume"
        return VolumeReport(
            lines, warnings, [*report.without_data, *check.doubtful], hint or next((error.hint for error in errors), ""), errors
        )

    def _format_restore_command(self, claim: str) -> str:
        """Return the command that restores a PVC from the volume backup that belongs to this restore."""
        good = self._eligible_backups.list_good() if self._eligible_backups else []
        backup = next((["--backup", found.backup] for found in good if found.copy.claim == claim), [])
        return join(["sloth", "volumes", "restore", claim, *backup])

    def _restore_directory(self, copy: VolumeCopy, cluster: Cluster) -> Generator[PhaseRequest, Any, None]:
        """Fill the directory of the volume backup `copy` if the directory is missing or empty."""
        assert self._eligible_backups is not None  # noqa: S101  a survivor expects no copies
        answers = yield Each(title=f"find {copy.title}", scripts={copy.node: run_step(list_directories_step([copy.path]))})
        disk = parse_directory_listing(answers[copy.node].out)
        if disk is None:
            self.warnings.append(f"{copy.title} is not restored: its directory could not be checked")
            return
        if disk.present:
            self.present.append(copy)
            return

        def fill(choice: BackupChoice, archive: OpenedVolumeBackup) -> Generator[PhaseRequest, Any, ClaimResult]:
            yield from put_back(archive, copy)
            result = describe_restore(copy.id, "filled", choice, copy.as_volume())
            # No API can show the PVC's label yet. A base backup is always made by a command in the pod.
            return replace(result, is_database=result.is_database or choice.stored.method == "command")

        try:
            self._add_result((yield from self._eligible_backups.use(self.context, copy.as_volume(), fill)))
        except (KubernetesError, UsageError, StepError) as error:
            # An empty mount point cannot be exchanged, however often that is tried.
            if isinstance(error, StepError) and disk.missing:
                raise
            self._add_result(ClaimResult(claim=copy.id, action="failed", error=error))
            return
        if cluster.fact(copy.node).get("kube.state") == "joined":
            self.refilled.append(copy)

    def _ignore_former_directories(self, views: Sequence[VolumeView]) -> None:
        """Ignore the directories from which a PVC has moved since the backup.

        The PVC's current directory may still lack the data.
        """
        homes = {view.volume.id: (view.volume.nodes[0], view.volume.path) for view in views if view.volume.can_be_backed_up}

        def is_home(claim: str, node: str, path: str) -> bool:
            return homes.get(claim, (node, path)) == (node, path)

        self.results = [each for each in self.results if each.error or is_home(each.claim, each.node, each.path)]
        self.restored = [copy for copy in self.restored if is_home(copy.id, copy.node, copy.path)]
        self.present = [copy for copy in self.present if is_home(copy.id, copy.node, copy.path)]

    def _restore_remaining_claims(self, views: Sequence[VolumeView], cluster: Cluster, lost_storage: Sequence[str]) -> bool:
        """Restore the PVCs that only the restored API knows, and the PVCs whose node is gone. Return whether any was tried."""
        copies, tried = self._eligible_backups, {result.claim for result in self.results}
        if copies is None:
            return False
        older = copies.list_good()
        staying = {lease.name for lease in cluster.plan.leases}
        wanted = [RestoreRequest(claim, new_volume=True) for claim in lost_storage]
        for view in views:
            volume = view.volume
            # The record may keep a host that has left the spec until the next `up`; then its volumes do not count as lost.
            has_left = view.state == "unknown" and staying.isdisjoint(volume.nodes)
            has_copy = any(found.copy.is_backup_of(volume) for found in older)
            if volume.bound and volume.path and has_copy and volume.id not in tried and (view.lacks_data or has_left):
                wanted.append(RestoreRequest(volume.claim, leaves_silent_node=has_left))
        phase = RestoreClaims(self.context, copies, wanted, any_node=self.any_node)
        if wanted:
            self._run_or_warn(phase, "PVCs without data are not restored")
        for result in phase.results:
            self._add_result(result)
        return bool(wanted)

    def _add_result(self, result: ClaimResult) -> None:
        self.results.append(result)
        if result.error:
            self.warnings += [str(result), *result.error.detail.splitlines()]
        elif result.is_restored and self._eligible_backups:
            copies = [found.copy for found in self._eligible_backups.list_good() if found.backup == result.backup]
            own = [copy for copy in copies if copy.is_backup_of(result.as_volume())]
            self.restored += [replace(copy, volume=result.volume, node=result.node, path=result.path) for copy in own]
            is_other = self.manifest and result.backup != self.manifest.name
            self.warnings += result.notes if is_other or any(copy.log for copy in own) else ()

    def _mark_empty_if_new_machine(self, view: VolumeView) -> VolumeView:
        """Count a volume on new machines as empty, because any data in it was written by a pod after the restore."""
        volume = view.volume
        if view.state not in ("present", "unchecked") or volume.is_stray:
            return view
        start = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(self.begun))
        is_new = all(has_new_machine(self.context.record, name) for name in volume.nodes)
        return replace(view, state="empty", evidence="its machine is new") if is_new and volume.created <= start else view

    def _run_or_warn(self, phase: Phase, failure: str) -> None:
        try:
            self.context.attempt([*connect_phases(self.context.tools), phase], self.context.cluster(as_recorded=True))
        except Interrupted:
            raise
        except (SlothError, ManyErrors) as error:
            self.warnings.append(f"{failure}: {flat([error])[0].summary}")


def _describe_recreated_claims(views: Sequence[VolumeView]) -> list[str]:
    """Warn of each PVC whose volume never got the data of the PVC's earlier volume. Only the restored objects show that."""
    lines = []
    for view in views:
        if view.backup_with_missed_data and view.state != "empty":
            command = join(["sloth", "volumes", "restore", view.volume.id, "--backup", view.backup_with_missed_data])
            lines.append(f"{view.volume.title} was created again; for the data of its earlier volume: {command}")
    return lines


def _describe_lost_directories(live: Sequence[Volume], views: Sequence[VolumeView]) -> list[str]:
    """Warn of each PVC whose directory from before the restore now belongs to no PVC, or to another volume."""
    holders = {(view.volume.nodes, view.volume.path): view.volume for view in views}
    lines = []
    for volume in live:
        holder = holders.get((volume.nodes, volume.path))
        loss = f"{volume.title} does not have its data from before the restore"
        if holder and holder.is_stray:
            command = join(["sloth", "volumes", "adopt", holder.name, f"{volume.claim}-newer"])
            lines.append(f"{loss}; to reach that: {command}")
        elif holder and holder.id != volume.id:
            lines.append(f"{loss}: that is in {holder}")
    return lines


@dataclass(frozen=True)
class _WarnOfStoppedWorkloads:
    """A phase that warns of the workloads that another backup had scaled to 0 when the snapshot was taken."""

    warnings: list[str]
    title: str = "Find stopped workloads"

    def run(self, cluster: Cluster) -> PhaseRun:
        servers = list_api_servers(cluster)
        yield Api(
            title="list stopped workloads",
            node=servers[0].name,
            servers=servers,
            work=self._find_stopped_workloads,
            changes=False,
        )
        return cluster

    def _find_stopped_workloads(self, client: Client, _say: object) -> None:
        for kind in ("deployment", "statefulset", "replicaset"):
            for workload in client.each(f"{kind}s", "*"):
                meta = workload["metadata"]
                replicas = meta.get("labels", {}).get(HELD_REPLICAS)
                if replicas and workload["spec"].get("replicas") == 0:
                    name = f"{kind}/{meta['name']}"
                    command = f"sloth kube scale {name} --namespace {meta['namespace']} --replicas {replicas}"
                    self.warnings.append(f"a backup had stopped {name} at that time; to start it: {command}")


@dataclass(frozen=True)
class _RestartPods:
    volume: Volume
    title: str = "Restart pods"

    def run(self, cluster: Cluster) -> PhaseRun:
        servers, work = list_api_servers(cluster), partial(restart_pods, self.volume)
        yield Api(title=f"restart the pods of {self.volume.title}", node=servers[0].name, servers=servers, work=work)
        return cluster
