"""Restores PVCs on storage such as cloud disks, Longhorn and NFS, by mounting each PVC in a pod.

Unlike a local volume, such a PVC has no directory on a node that sloth could write to directly.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from pathlib import PurePosixPath
from typing import TYPE_CHECKING, Any, TypeVar

from sloth.backup.query_node_volumes import OpenedVolumeBackup
from sloth.cluster.volume_restore.backup_choice import BackupChoice, Copies
from sloth.cluster.volume_restore.mount_pvcs_and_stop_workloads import Mounter, restore_token
from sloth.cluster.volume_restore.provision_new_volume import NewVolume, plan_new_volume
from sloth.cluster.volume_restore.request_and_result_types import Action, ClaimResult, Object, RestoreRequest
from sloth.errors import Interrupted, ManyErrors, SlothError, UsageError
from sloth.kube import Client
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import Volume, has_node_path, parse_persistent_volume, stand_in_for
from sloth.model.phase_and_request_types import PhaseRequest, Say
from sloth.model.volume_data_location import VolumeView
from sloth.phases.find_control_plane_node import build_api_request
from sloth.phases.restart_pods_using_pvc import restart_pods
from sloth.phases.volumes.migration.choose_node_for_pvc import Placement
from sloth.phases.volumes.migration.read_objects_for_pvc_restore import Objects
from sloth.phases.volumes.restore_on_replacement_nodes import put_back

if TYPE_CHECKING:
    from sloth.runtime.run_context import RunContext

T = TypeVar("T")
Work = Generator[PhaseRequest, Any, T]
_HELD_BY = "sloth.dev/backup-hold"  # the label that hold.sh puts on the workloads that it stops
_BEFORE_ANY_CHANGE = ("backup/damaged", "node/disk-full", "volumes/not-read")  # `put_back` raises these before it writes
_STILL_STOPPED = "workloads stay stopped, because their data may be incomplete; to finish, run the same command again"


@dataclass(kw_only=True)
class MountedClaimRestorer:
    """Restores PVCs through a pod's mount, and keeps their workloads stopped while the data is replaced.

    The workloads of all restored PVCs in a namespace are started together, so that a database does not start with its data
    restored but not its WAL. A token identifies each such group of stopped workloads.
    """

    context: RunContext
    copies: Copies
    cluster: Cluster
    objects: Objects
    placement: Placement
    claims: Sequence[str]  # all PVCs that this run restores
    plan_only: bool
    stops: dict[str, bool] = field(default_factory=dict)  # token of stopped workloads -> whether their data may have changed

    @cached_property
    def _mounter(self) -> Mounter:
        return Mounter(self.cluster, self.context.tools.distribution)

    def needs_mount(self, wanted: RestoreRequest, view: VolumeView | None) -> bool:
        """Return whether the PVC must be restored through a pod's mount.

        For a PVC without a volume, the result depends on whether the PVC was backed up through a mount.
        """
        item = None if wanted.source else self.objects.volume_of(wanted.claim)
        if item:
            return not has_node_path(item["spec"])
        if view or wanted.path or "/" not in wanted.claim:
            return False
        source = stand_in_for(wanted.source or wanted.claim)
        return any(found.copy.mounted and found.copy.is_backup_of(source) for found in self.copies.list_good())

    def restore(self, wanted: RestoreRequest, view: VolumeView | None) -> Work[ClaimResult]:
        """Restore one PVC. The caller must call `start_workloads` afterwards. Raises SlothError."""
        item = None if wanted.source else self.objects.volume_of(wanted.claim)
        volume = _read_bound_volume(item, wanted.claim) if item else stand_in_for(wanted.source or wanted.claim)
        if wanted.path:
            work = partial(self._restore_path, wanted.path, volume)
        elif item is None or wanted.new_volume or (view and view.state == "lost"):
            work = partial(self._fill_new_volume, wanted, "moved" if item else "created")
        elif wanted.overwrite:
            work = partial(self._overwrite_volume, volume)
        else:
            return ClaimResult(claim=wanted.claim, action="kept", volume=volume.name, mounted=True)
        # A PVC that is overwritten always has a PersistentVolume, so only `view` shows whether its data is lost.
        is_lost = bool(view and view.state == "lost")
        has_data = bool(self.objects.volume_of(wanted.source) if wanted.source else item and wanted.overwrite and not is_lost)
        copies = self.copies.over_present_data() if has_data or wanted.path else self.copies
        if self.plan_only:
            return (yield from work(copies.choose(volume), None))
        token = self._stop_token(wanted.claim)
        is_resumed = any(each["metadata"].get("labels", {}).get(_HELD_BY) == token for each in self.objects.workloads)
        if is_resumed and not wanted.path:
            self.stops[token] = True
        try:
            return (yield from copies.use(self.context, volume, work))
        except Interrupted:
            if self.stops:
                yield Say(text=_STILL_STOPPED, warning=True)
            raise

    def stop_workloads(self, claim: str) -> Work[None]:
        """Stop the workloads of a PVC that the caller restores, until `start_workloads`. Raises SlothError."""
        token = self._stop_token(claim)
        self.stops.setdefault(token, False)
        yield from self._mounter.stop_workloads(token, claim)
        self.stops[token] = True

    def start_workloads(self, results: Sequence[ClaimResult]) -> Work[None]:
        """Start the stopped workloads again, unless a failure may have left their PVCs partly restored. Raises SlothError."""
        failed = {self._stop_token(result.claim) for result in results if result.error}
        for token, has_changed in self.stops.items():
            if has_changed and token in failed:
                yield Say(text=_STILL_STOPPED, warning=True)
                continue
            yield from self._mounter.close(token)
            yield from self._mounter.start_workloads(token)

    def _overwrite_volume(self, volume: Volume, choice: BackupChoice, archive: OpenedVolumeBackup | None) -> Work[ClaimResult]:
        result = _build_result(volume, "replaced", choice)
        if archive is None:
            return result
        annotations = self.copies.annotate(choice, volume)
        token = self._stop_token(volume.claim)
        had_changed = self.stops.setdefault(token, False)
        yield from self._mounter.stop_workloads(token, volume.claim)
        node, pod = yield from self._mounter.open(token, volume.claim, nodes=self.placement.list_fitting(volume.claim))
        folder = yield from self._mounter.find_folder(volume.claim, node, pod, volume.name)
        self.stops[token] = True
        try:
            aside = yield from put_back(archive, replace(archive.copy, node=node, path=folder), inside=True)
        except SlothError as error:
            if error.code in _BEFORE_ANY_CHANGE:
                self.stops[token] = had_changed
            if error.code == "node/disk-full":
                # Only a restore of the same set of PVCs starts the stopped workloads again.
                claims = (
                    " ".join(each for each in self.claims if self._stop_token(each) == token) if had_changed else volume.claim
                )
                error.hint = f"sloth volumes restore {claims} --backup {result.backup} --new-volume"
            raise
        yield from self._mounter.close(token)
        if (yield self._api_request(f"finish {volume.title}", partial(_annotate_and_restart, volume, annotations))):
            note = f"something else has started pods of {volume.title} during the restore, so they were restarted"
            result = replace(result, notes=(*result.notes, note))
        return replace(result, aside=PurePosixPath(aside).name)

    def _restore_path(
        self, path: str, volume: Volume, choice: BackupChoice, archive: OpenedVolumeBackup | None
    ) -> Work[ClaimResult]:
        result = _build_result(volume, "replaced", choice)
        if archive is None:
            return result
        token = f"path-{restore_token([volume.claim])}"  # without the `restore-` prefix, the application's own pod may be used

        def unpack() -> Work[str]:
            node, pod = yield from self._mounter.open(token, volume.claim)
            folder = yield from self._mounter.find_folder(volume.claim, node, pod, volume.name)
            return (yield from put_back(archive, replace(archive.copy, node=node, path=folder), inside=True, member=path))

        aside = yield from self._unmount_after(token, unpack())
        return replace(result, aside=PurePosixPath(aside).name)

    def _fill_new_volume(
        self, wanted: RestoreRequest, action: Action, choice: BackupChoice, archive: OpenedVolumeBackup | None
    ) -> Work[ClaimResult]:
        copy = choice.stored.copy
        new: NewVolume = yield self._api_request(
            f"check PVC {wanted.claim}", partial(plan_new_volume, wanted, copy), changes=False
        )
        volume = replace(stand_in_for(wanted.claim), name=new.filled)
        if archive is None:
            return _build_result(volume, action, choice, new.notes)
        if not new.filled:
            token = restore_token([new.scratch])
            try:
                volume = yield from self._unmount_after(token, self._fill_scratch_volume(token, wanted.claim, new, archive))
            except SlothError:
                command = f"sloth kube delete persistentvolumeclaim {new.scratch} --namespace {new.namespace}"
                yield Say(text=f"the next try goes on with the PVC {new.scratch}; to give that up: {command}", warning=True)
                raise
        work = partial(new.hand_over, volume.name, copy.file, self.copies.annotate(choice, volume))
        yield self._api_request(f"give {volume.title} its new volume", work)
        return _build_result(volume, action, choice, new.notes)

    def _fill_scratch_volume(self, token: str, claim: str, new: NewVolume, archive: OpenedVolumeBackup) -> Work[Volume]:
        """Provision the scratch PVC's volume where the real PVC's pods can run, and unpack the backup into the volume."""
        yield self._api_request(f"request a volume for PVC {claim}", new.create_scratch_claim)
        node, pod = yield from self._mounter.open(
            token, f"{new.namespace}/{new.scratch}", nodes=self.placement.list_fitting(claim)
        )
        item = yield self._api_request(f"read the new volume of PVC {claim}", new.read_volume, changes=False)
        self.placement.other_volumes = {**self.placement.other_volumes, claim: item["spec"]}
        self.placement.homes.pop(claim, None)
        volume = _read_bound_volume(item, claim)
        # The default storage class may provision plain directories on a node, whose path is already known.
        folder = volume.path or (yield from self._mounter.find_folder(claim, node, pod, volume.name))
        yield from put_back(archive, replace(archive.copy, claim=claim, node=node, path=folder), inside=True)
        return volume

    def _unmount_after(self, token: str, work: Work[T]) -> Work[T]:
        try:
            answer = yield from work
        except (SlothError, ManyErrors):
            yield from self._mounter.close(token)
            raise
        yield from self._mounter.close(token)
        return answer

    def _stop_token(self, claim: str) -> str:
        namespace = claim.partition("/")[0]
        return restore_token({each for each in self.claims if each.startswith(f"{namespace}/")})

    def _api_request(self, title: str, work: Callable[..., Any], *, changes: bool = True) -> PhaseRequest:
        return build_api_request(title, None, self.cluster, work, changes=changes)


def refuse_new_volume(claim: str) -> None:
    """Raise the UsageError for using `--new-volume` on a PVC that is not restored through a mount."""
    summary = f"--new-volume is for PVCs on cloud disks, Longhorn or NFS, and {claim} is none"
    raise UsageError("usage/not-together", summary, hint=f"sloth volumes restore {claim} --dry-run")


def _read_bound_volume(item: Object, claim: str) -> Volume:
    volume = parse_persistent_volume(item, disposable=True)
    assert volume  # noqa: S101  with `disposable`, there is always one
    return replace(volume, claim=claim, bound=True)


def _build_result(volume: Volume, action: Action, choice: BackupChoice, notes: Sequence[str] = ()) -> ClaimResult:
    return replace(choice.describe(volume.claim, action, volume, notes), mounted=True)


def _annotate_and_restart(volume: Volume, annotations: dict[str, str], client: Client, _say: object) -> bool:
    """Record the backup in the volume's annotations, and restart any pods that started during the restore.

    Returns whether there were such pods.
    """
    client.patch("persistentvolumes", volume.name, {"metadata": {"annotations": annotations}})
    return restart_pods(volume, client)
