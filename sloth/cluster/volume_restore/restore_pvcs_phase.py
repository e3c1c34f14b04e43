"""Defines the phase that chooses how to restore each PVC, and then restores the PVC.

A new directory always receives its data before any PersistentVolume points to the directory.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Generator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import count
from pathlib import PurePosixPath
from typing import TYPE_CHECKING, Any, TypeVar

from sloth.backup.legacy_formats import estimate_unpacked_size
from sloth.backup.query_node_volumes import OpenedVolumeBackup, measure_free_space_step
from sloth.backup.remember_node_disk_facts import with_stray_directories
from sloth.backup.track_pending_volume_restores import LostVolume, list_lost_volumes, without_lost_volumes
from sloth.backup.volume_selection import DATABASE_LABEL
from sloth.cluster.volume_restore.backup_choice import BackupChoice, Copies
from sloth.cluster.volume_restore.create_local_pv_and_pvc import CreateClaim, derive_volume_name
from sloth.cluster.volume_restore.request_and_result_types import Action, ClaimResult, Object, RestoreRequest
from sloth.cluster.volume_restore.restore_pvcs_through_pod import MountedClaimRestorer, refuse_new_volume
from sloth.errors import Interrupted, KubernetesError, ManyErrors, SlothError, UsageError, flat
from sloth.kube import Client
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import (
    FILLED_FROM,
    Volume,
    build_relocated_volume,
    create_stray_volume,
    format_moved_path,
    parse_persistent_volume,
    stand_in_for,
)
from sloth.model.match_affinity_and_taints import is_node_ready
from sloth.model.node_step_types import run_step
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, UpdateRecord
from sloth.model.replicated_volumes import COPY_OF
from sloth.model.saved_cluster_state import Record
from sloth.model.volume_data_location import VolumeView
from sloth.phases.find_control_plane_node import build_api_request
from sloth.phases.restart_pods_using_pvc import refuse_unmanaged_pods, restart_pods
from sloth.phases.volumes.exchange import drop_outdated_exchanges, exchange_volume, finish_exchanges
from sloth.phases.volumes.migration.choose_node_for_pvc import Placement, parse_disk_space
from sloth.phases.volumes.migration.find_pods_using_pvcs import list_claim_consumers
from sloth.phases.volumes.migration.read_objects_for_pvc_restore import Objects, read_objects
from sloth.phases.volumes.migration.record_pvc_directories import mark_folder
from sloth.phases.volumes.restore_on_replacement_nodes import put_back, refuse_if_restore_pending
from sloth.phases.volumes.views import ViewVolumes

if TYPE_CHECKING:
    from sloth.runtime.run_context import RunContext

T = TypeVar("T")
Work = Generator[PhaseRequest, Any, T]


@dataclass
class RestoreClaims:
    """A phase that restores the `wanted` PVCs, and appends the result for each PVC to `results` in the same order."""

    context: RunContext
    copies: Copies
    wanted: Sequence[RestoreRequest]
    workloads: Sequence[Object] = ()
    plan_only: bool = False
    any_node: bool = False
    results: list[ClaimResult] = field(default_factory=list)
    title: str = "Restore volumes"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Restore the PVCs, recording each failure in that PVC's result. Raises SlothError if the API does not respond."""
        if not self.plan_only:
            cluster = yield from drop_outdated_exchanges(cluster)
        begun = [note for note in list_lost_volumes(cluster.record) if note.successor]
        if not self.plan_only:
            cluster = yield from finish_exchanges(cluster)
        found = ViewVolumes(self.copies.list_good())
        yield from found.run(cluster)
        claims = {view.volume.name: view.volume.claim for view in found.views if view.volume.bound}
        self.wanted = [replace(each, claim=claims.get(each.claim, each.claim)) for each in self.wanted]
        namespaces = {each.claim.partition("/")[0] for each in self.wanted if "/" in each.claim}
        objects = yield build_api_request("read the PVCs", None, cluster, partial(read_objects, namespaces), changes=False)
        restorer = _Restorer(self, cluster, found, objects, begun)
        for wanted in self.wanted:
            try:
                result = yield from restorer.restore(wanted)
                result = replace(result, is_database=result.is_database or _is_labelled_database(wanted, objects))
                self.results.append(_with_replica_note(result, wanted, objects))
            except Interrupted:
                raise
            except (SlothError, ManyErrors) as error:
                self.results.append(ClaimResult(claim=wanted.claim, action="failed", error=flat([error])[0]))
        yield from restorer.mounted.start_workloads(self.results)
        return restorer.cluster


class _Restorer:
    """Restores PVCs one at a time, based on a single reading of the cluster's volumes and objects."""

    def __init__(
        self, request: RestoreClaims, cluster: Cluster, found: ViewVolumes, objects: Objects, begun: Sequence[LostVolume]
    ) -> None:
        self.request = request
        self.cluster = cluster
        self.views = found.views
        self.objects = objects
        self.begun = begun
        self.answering = {node.name for node in cluster.nodes} - set(found.silent)
        self.placement = self._build_placement()
        self.mounted = MountedClaimRestorer(
            context=request.context,
            copies=request.copies,
            cluster=cluster,
            objects=objects,
            placement=self.placement,
            claims=[each.claim for each in request.wanted],
            plan_only=request.plan_only,
        )

    def restore(self, wanted: RestoreRequest) -> Work[ClaimResult]:
        """Restore one PVC, either through a mount or in a directory on a node. Raises SlothError."""
        view = self._find_local_volume(wanted)
        if self.mounted.needs_mount(wanted, view):
            return (yield from self.mounted.restore(wanted, view))
        if wanted.new_volume:
            refuse_new_volume(wanted.claim)
        if wanted.path:
            return (yield from self._restore_path(wanted, view))
        return (yield from self._restore_entire_volume(wanted, view))

    def _restore_entire_volume(self, wanted: RestoreRequest, view: VolumeView | None) -> Work[ClaimResult]:
        if moved := self._find_interrupted_move(wanted):
            return moved
        if view is None:
            has_volume = self.objects.volume_of(wanted.claim) is not None
            if has_volume and not (wanted.source or wanted.overwrite):
                return ClaimResult(claim=wanted.claim, action="kept")
            if "/" not in wanted.claim or (has_volume and not wanted.source):
                raise UsageError("volumes/not-found", f"no local volume found for {wanted.claim}", hint="sloth volumes list")
            has_data = any(each.volume.is_named_in([wanted.source]) and each.state == "present" for each in self.views)
            source = stand_in_for(wanted.source or wanted.claim)
            return (yield from self._run_with_backup(source, partial(self._restore_as_new_claim, wanted), has_data=has_data))
        refuse_if_restore_pending([view])
        volume = view.volume
        is_off = view.state == "unknown" and volume.nodes[0] not in self.answering
        if not (view.lacks_data or wanted.overwrite or (is_off and wanted.leaves_silent_node)):
            if view.state == "unknown":
                raise _unreachable_node_error(volume)
            return ClaimResult(claim=wanted.claim, action="kept", node=volume.nodes[0], path=volume.path, volume=volume.name)
        if not volume.can_be_backed_up:
            summary = f"{volume.title} is no provisioner's directory on one node"
            hint = f"sloth volumes restore {wanted.claim} --into {wanted.claim}-restored" if view.backup else "sloth volumes list"
            raise KubernetesError("volumes/no-folder", summary, detail=str(volume), hint=hint)
        if volume.nodes[0] in self.answering:
            return (
                yield from self._run_with_backup(
                    volume, partial(self._restore_in_place, wanted, view), has_data=view.state not in ("lost", "empty")
                )
            )
        return (yield from self._move_off_unreachable_node(wanted, view))

    def _restore_path(self, wanted: RestoreRequest, view: VolumeView | None) -> Work[ClaimResult]:
        """Restore a single file or directory in a volume, without restarting the pods."""
        if view is None:
            raise UsageError("volumes/not-found", f"no local volume found for {wanted.claim}", hint="sloth volumes list")
        refuse_if_restore_pending([view])
        volume = view.volume
        if view.state == "unknown":
            raise _unreachable_node_error(volume)
        if view.state == "lost" or not volume.can_be_backed_up:
            summary = f"{volume.title} has no provisioner's directory that could take {wanted.path}"
            raise KubernetesError("volumes/no-folder", summary, detail=str(volume), hint="sloth volumes list")

        def unpack(choice: BackupChoice, archive: OpenedVolumeBackup | None) -> Work[ClaimResult]:
            result = describe_restore(wanted.claim, "replaced", choice, volume)
            if archive is None:
                return result
            return replace(result, aside=(yield from self._unpack_backup(choice, archive, volume, wanted.path)))

        return (yield from self._run_with_backup(volume, unpack, has_data=True))

    def _move_off_unreachable_node(self, wanted: RestoreRequest, view: VolumeView) -> Work[ClaimResult]:
        volume = view.volume
        node = self.objects.nodes.get(volume.nodes[0])
        if view.has_machine and not (wanted.leaves_silent_node and not (node and is_node_ready(node))):
            raise _unreachable_node_error(volume)
        return (yield from self._run_with_backup(volume, partial(self._restore_on_other_node, wanted, view), has_data=False))

    def _run_with_backup(
        self, volume: Volume, work: Callable[[BackupChoice, OpenedVolumeBackup | None], Work[ClaimResult]], *, has_data: bool
    ) -> Work[ClaimResult]:
        """Choose a backup of the volume, and call `work` to restore that backup.

        With `plan_only`, `work` receives None instead of the archive, and must return before its first change.
        """
        copies = self.request.copies.over_present_data() if has_data else self.request.copies
        if self.request.plan_only:
            return (yield from work(copies.choose(volume), None))
        return (yield from copies.use(self.request.context, volume, work))

    def _restore_in_place(
        self, wanted: RestoreRequest, view: VolumeView, choice: BackupChoice, archive: OpenedVolumeBackup | None
    ) -> Work[ClaimResult]:
        """Restore a volume at its current path on its current node, and restart its pods.

        Running pods keep using the old directory after it is moved aside, so only the new pods write to the restored directory.
        """
        volume = view.volume
        result = describe_restore(wanted.claim, "filled" if view.state in ("lost", "empty") else "replaced", choice, volume)
        waits = view.state == "lost" and volume.needs_path
        if volume.bound:
            yield self._api_request(
                f"check the pods of {volume.title}", partial(_refuse_unmanaged_pods, volume, waits), changes=False
            )
        if archive is None:
            return result
        if wanted.overwrite and self._is_restored_with_replicas(wanted.claim):
            yield from self.mounted.stop_workloads(wanted.claim)  # a running copy would undo the restore of the others
        work = partial(_finish_in_place, volume, self.request.copies.annotate(choice, volume), waits)
        aside = yield from self._unpack_backup(choice, archive, volume)
        yield from _mark_inherited_directory(volume, choice)
        yield self._api_request(f"restart the pods of {volume.title}", work)
        return replace(result, aside=aside)

    def _is_restored_with_replicas(self, claim: str) -> bool:
        def name_group(each: str) -> tuple[str, str | None]:
            labels = self.objects.claims.get(each, {}).get("metadata", {}).get("labels") or {}
            return each.partition("/")[0], labels.get(COPY_OF)

        groups = [name_group(each.claim) for each in self.request.wanted]
        return bool(name_group(claim)[1]) and groups.count(name_group(claim)) > 1

    def _restore_on_other_node(
        self, wanted: RestoreRequest, view: VolumeView, choice: BackupChoice, archive: OpenedVolumeBackup | None
    ) -> Work[ClaimResult]:
        """Restore a volume on another node, because its own node is gone or unreachable.

        The new directory gets a different name, so that if the old host ever returns, the old directory counts as a stray
        directory that no volume uses.
        """
        old = view.volume
        [left] = old.nodes
        if view.has_machine and old.bound:
            yield self._api_request(f"check the pods of {old.title}", partial(_refuse_unmanaged_pods, old, False), changes=False)
        path = format_moved_path(old.path, left)
        node, notes = yield from self._choose_node(wanted.claim, path, choice)
        if view.has_machine:
            notes.append(
                f"{left} is unreachable: what was written there after the backup stays in {old.path}, as a stray directory"
            )
        volume = replace(old, nodes=(node,), path=path)
        result = describe_restore(wanted.claim, "moved", choice, volume, notes)
        if archive is None:
            return result
        annotations = self.request.copies.annotate(choice, volume)
        aside = yield from self._unpack_backup(choice, archive, volume)
        yield from _mark_inherited_directory(volume, choice)
        if view.has_machine:
            yield from self._update_record(partial(with_stray_directories, folders=[create_stray_volume(left, old.path)]))
        item = self.objects.volumes[old.name]
        successor = build_relocated_volume(item, node, path)
        successor["metadata"]["annotations"] |= annotations
        self.cluster = yield from exchange_volume(self.cluster, old, item, successor)
        yield from self._update_record(partial(without_lost_volumes, volumes=[old.name]))
        return replace(result, aside=aside)

    def _restore_as_new_claim(
        self, wanted: RestoreRequest, choice: BackupChoice, archive: OpenedVolumeBackup | None
    ) -> Work[ClaimResult]:
        copy = choice.stored.copy
        name = self._name_new_volume(wanted, copy.file)
        reserved = next((view for view in self.views if view.volume.name == name), None)  # left by an interrupted run
        # A PVC's author can set `volumeName` to the name of another PVC's directory, so that value must not become the path.
        is_authors = name == self.objects.claims.get(wanted.claim, {}).get("spec", {}).get("volumeName")
        path = str(
            PurePosixPath(copy.path).with_name(
                derive_volume_name(wanted.claim, name) if is_authors and not wanted.source else name
            )
        )
        earlier = [view for view in self.views if copy.is_backup_of(view.volume) and view is not reserved]
        if reserved and reserved.volume.nodes[0] not in self.answering:
            raise _unreachable_node_error(reserved.volume)
        if reserved:
            node, notes = reserved.volume.nodes[0], list[str]()
        else:  # prefer the source volume's node, so that one pod can mount both volumes
            preferred = [view.volume.nodes[0] for view in earlier] or [copy.node]
            node, notes = yield from self._choose_node(wanted.claim, path, choice, preferred)
        if not wanted.source:
            notes += [f"{view.volume} still has data, which may be newer" for view in earlier if view.state == "present"]
        volume = Volume(name=name, nodes=(node,), claim=wanted.claim, bound=True, path=path)
        result = describe_restore(wanted.claim, "created", choice, volume, notes)
        if archive is None:
            return result
        former = parse_persistent_volume(wanted.volume, disposable=True) if wanted.volume else None
        yield from CreateClaim(
            claim=wanted.claim,
            volume=name,
            node=node,
            path=path,
            source=result.backup,
            like=wanted.source and copy.claim,
            manifest=wanted.manifest,
            former_volume=wanted.volume if former and former.path else None,
            takes_unbound=not wanted.source,
            fill=None if reserved and reserved.state == "present" else partial(self._unpack_backup, choice, archive, volume),
        ).run(self.cluster)
        return result

    def _name_new_volume(self, wanted: RestoreRequest, file: str) -> str:
        """Choose the name of the new PersistentVolume, which is the PVC's `volumeName` if that is set.

        Otherwise, skip the names of volumes that belong to another PVC, because a provisioner may be deleting those volumes.
        """
        claim = self.objects.claims.get(wanted.claim, {})
        if not wanted.source and claim.get("spec", {}).get("volumeName"):
            return str(claim["spec"]["volumeName"])
        names = (derive_volume_name(wanted.claim, f"{file} {attempt}" if attempt else file) for attempt in count())
        own = (None, claim.get("metadata", {}).get("uid"))
        owners = {name: item["spec"].get("claimRef", {}).get("uid") for name, item in self.objects.volumes.items()}
        return next(name for name in names if owners.get(name) in own)

    def _choose_node(
        self, claim: str, path: str, choice: BackupChoice, preferred: Sequence[str] = ()
    ) -> Work[tuple[str, list[str]]]:
        """Choose a node with enough disk space for the PVC, and for the other PVCs to restore that the same pods use."""
        size = estimate_unpacked_size(choice.stored.copy) + (choice.replay.working_size if choice.replay else 0)
        asked = {each.claim for each in self.request.wanted}
        following = asked.intersection(self.placement.list_sibling_claims(claim)) - set(self.placement.homes)
        sizes = {found.copy.id: estimate_unpacked_size(found.copy) for found in reversed(self.request.copies.list_good())}
        size += sum(sizes.get(sibling, 0) for sibling in following)
        scripts = {name: run_step(measure_free_space_step(path)) for name in self.placement.nodes}
        answers = yield Each(title=f"check the free space for {claim}", scripts=scripts, gather=True)
        rooms = {name: room for name, answer in answers.items() if (room := parse_disk_space(answer, name, self.cluster))}
        node, notes = self.placement.choose(claim, rooms, size, preferred=preferred, any_node=self.request.any_node)
        self.placement.homes[claim] = node
        return node, notes

    def _unpack_backup(self, choice: BackupChoice, archive: OpenedVolumeBackup, volume: Volume, member: str = "") -> Work[str]:
        aside = yield from put_back(archive, replace(choice.stored.copy, node=volume.nodes[0], path=volume.path), member=member)
        if aside:
            yield from self._update_record(partial(with_stray_directories, folders=[create_stray_volume(volume.nodes[0], aside)]))
        return aside

    def _update_record(self, change: Callable[[Record], Record]) -> Work[None]:
        self.cluster = replace(self.cluster, record=(yield UpdateRecord(change=change)))

    def _api_request(self, title: str, work: Callable[..., Any], *, changes: bool = True) -> PhaseRequest:
        return build_api_request(title, None, self.cluster, work, changes=changes)

    def _find_local_volume(self, wanted: RestoreRequest) -> VolumeView | None:
        """Return the PVC's local volume with its status. A volume that is only reserved for a PVC with this name is ignored."""
        if wanted.source:
            return None
        named = [view for view in self.views if view.volume.is_named_in([wanted.claim]) and not view.volume.is_stray]
        claim = self.objects.claims.get(wanted.claim)
        own = claim["spec"].get("volumeName") if claim else wanted.claim
        return next((view for view in named if view.waiting or view.volume.name == own), None)

    def _find_interrupted_move(self, wanted: RestoreRequest) -> ClaimResult | None:
        """Return the PVC's result if an interrupted run had already begun to move the PVC to another node, or else None."""
        for note in self.begun:
            successor = json.loads(note.successor)
            volume = parse_persistent_volume(successor)
            if volume and note.as_volume().is_named_in([wanted.claim]) and volume.nodes != (note.node,):
                backup = successor["metadata"]["annotations"].get(FILLED_FROM, "")
                copies = [found for found in self.request.copies.list_good() if found.backup == backup]
                taken, size = next(
                    ((each.copy.taken, each.copy.total_size) for each in copies if each.copy.is_backup_of(volume)), (0, 0)
                )
                result = ClaimResult(
                    claim=wanted.claim, action="moved" if backup else "kept", backup=backup, taken=taken, size=size
                )
                return replace(result, node=volume.nodes[0], path=volume.path, volume=volume.name)
        return None

    def _build_placement(self) -> Placement:
        record, objects = self.cluster.record, self.objects
        staying = [name for name in sorted(self.answering) if record.node(name).joined and not record.node(name).leaving]
        local = {view.volume.claim: view.volume for view in self.views if view.volume.bound}
        others = {claim: item["spec"] for claim in objects.claims if claim not in local and (item := objects.volume_of(claim))}
        names = [each.claim for each in self.request.wanted]
        return Placement(
            nodes={name: objects.nodes[name] for name in staying if name in objects.nodes},
            users=list_claim_consumers(objects.pods, [*objects.workloads, *self.request.workloads], names),
            homes={claim: each.nodes[0] for claim, each in local.items() if len(each.nodes) == 1 and each.nodes[0] in staying},
            other_volumes=others,
        )


def _is_labelled_database(wanted: RestoreRequest, objects: Objects) -> bool:
    """Return whether the PVC's labels mark the PVC as a database.

    The backups do not always identify a database, because a cluster without a backup schedule has no WAL archive.
    """
    claim = objects.claims.get(wanted.source or wanted.claim) or wanted.manifest
    return claim is not None and DATABASE_LABEL in (claim["metadata"].get("labels") or {}).items()


def _with_replica_note(result: ClaimResult, wanted: RestoreRequest, objects: Objects) -> ClaimResult:
    """Add a note to the result if overwriting a database's PVC also replaces the database's replicas."""
    labels = objects.claims.get(wanted.claim, {}).get("metadata", {}).get("labels") or {}
    if not (result.is_database and wanted.overwrite and COPY_OF in labels):
        return result
    note = f"the replicas of {wanted.claim} are replaced, and their present data is kept only in the primary's volume"
    return replace(result, notes=(*result.notes, note))


def _mark_inherited_directory(volume: Volume, choice: BackupChoice) -> Work[None]:
    """Record on the node which PVC owns a directory, if the directory holds data that came from another volume.

    Other directories need no such record, because a restore recognizes a volume's own directories by their names.
    """
    if volume.bound and (volume.continues or choice.stored.copy.volume != volume.name):
        yield from mark_folder(volume.nodes[0], volume.path, volume.claim)


def describe_restore(claim: str, action: Action, choice: BackupChoice, volume: Volume, notes: Sequence[str] = ()) -> ClaimResult:
    """Return the result for a directory on a node that is restored from this choice."""
    return replace(choice.describe(claim, action, volume, notes), node=volume.nodes[0], path=volume.path)


def _unreachable_node_error(volume: Volume) -> KubernetesError:
    summary = f"{volume.title} is on {volume.nodes[0]}, which is unreachable and may still have its data"
    return KubernetesError("volumes/no-folder", summary, detail=str(volume), hint="sloth recover")


def _refuse_unmanaged_pods(volume: Volume, waits: bool, client: Client, _say: object) -> None:
    refuse_unmanaged_pods(client, volume, but_pending=waits)


def _finish_in_place(volume: Volume, annotations: dict[str, str], waits: bool, client: Client, _say: object) -> bool:
    """Record the backup in the volume's annotations, and restart the volume's pods.

    Pods that are waiting for the directory are restarted too, because the kubelet retries a mount only every two minutes.
    """
    client.patch("persistentvolumes", volume.name, {"metadata": {"annotations": annotations}})
    restart_pods(volume, client, but_pending=waits)
    return True
