"""Restores the volumes that `nodes replace --keep-volumes` copied from the old nodes onto the replacement nodes."""

from __future__ import annotations

from collections.abc import Generator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from shlex import join
from typing import Any, Protocol

from sloth.backup.query_node_volumes import (
    KeptVolume,
    OpenedVolumeBackup,
    check_restored_mark_step,
    list_kept_volumes,
    mark_restored_step,
    without_kept_volume,
)
from sloth.backup.remember_node_disk_facts import with_stray_directories
from sloth.backup.unpack_volume_on_node import SwapResult, Target, normalize_member, unpack_volume_backup
from sloth.errors import KubernetesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import VolumeCopy
from sloth.model.node_step_types import run_step, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, Say, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.model.volume_data_location import VolumeView


class KeptVolumeStorage(Protocol):
    """The storage for the copies of kept volumes. Both methods can raise SlothError."""

    def open(self, kept: KeptVolume) -> OpenedVolumeBackup: ...

    def delete(self, kept: KeptVolume) -> None: ...


@dataclass(frozen=True)
class RestoreKeptVolumes:
    """A phase that restores the kept volumes. It runs before nodes join, so that no pod sees a volume without its data."""

    copies: KeptVolumeStorage | None
    required: bool = True  # if False, an unreadable copy is left waiting instead of failing the run
    title: str = "Kept volumes"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Restore each copy, and delete it once its node has the data.

        A node that was not replaced after all still has the data.
        """
        if self.copies is None:
            return cluster
        for kept in list_kept_volumes(cluster.record):
            copy = kept.copy
            if copy.node not in {node.name for node in cluster.answering}:
                continue
            marked = yield Each(title=f"find {copy.title}", scripts={copy.node: run_step(check_restored_mark_step(copy))})
            known = cluster.record.node(copy.node)
            half_cleaned = known.leaving and known.host
            has_data = bool(marked[copy.node].out) and not half_cleaned
            if not has_data:
                try:
                    has_data = yield from self._put_back(self.copies, kept, cluster)
                except KubernetesError as error:
                    if self.required:
                        raise
                    yield Say(text=f"{error.summary}; {error.detail}", warning=True)
                    continue
            record = yield UpdateRecord(change=partial(_without_restored_volume, copy))
            cluster = replace(cluster, record=record)
            if has_data:
                cluster = replace(cluster, kept_volumes=cluster.kept_volumes | {copy.volume})
                self.copies.delete(kept)
        return cluster

    def _put_back(self, copies: KeptVolumeStorage, kept: KeptVolume, cluster: Cluster) -> Generator[PhaseRequest, Any, bool]:
        copy = kept.copy
        try:
            yield from put_back(copies.open(kept), copy)
        # StateError is not caught, because a full disk or an unavailable backup location is no reason to give up data.
        except KubernetesError as error:
            # This condition holds only in a dry run. A real run must fail, because it did not announce this loss beforehand.
            if cluster.lose_volumes and cluster.shown_losses is None:
                yield Say(text=f"data is lost: {error.summary}", warning=True)
                return False
            raise build_missing_backup_error(kept, error) from error
        yield Each(title=f"record {copy.title}", scripts={copy.node: script_from_steps(mark_restored_step(copy))})
        return True


def build_missing_backup_error(kept: KeptVolume, cause: KubernetesError) -> KubernetesError:
    """Return the error for a volume copy that should be restored but cannot be read."""
    copy = kept.copy
    give_up = join(["sloth", "volumes", "reset", copy.id, "--allow-data-loss"])
    return KubernetesError(
        "volumes/copy-missing",
        f"{copy.node} cannot get {copy.title}: {cause.summary}",
        detail=f"its backup was stored as {copy.file} at {kept.place}\nto go on without its data: {give_up}",
        hint="bring that file to the backup location, then `sloth up`",
    )


def refuse_if_restore_pending(views: Sequence[VolumeView]) -> None:
    """Raise KubernetesError if the newest data of any of these volumes is in a copy that is waiting to be restored."""
    for view in views:
        if view.waiting:
            summary = f"{view.volume.title}: {view.evidence}; nothing was changed"
            raise KubernetesError("volumes/half-replaced", summary, hint=view.waiting.hint)


def _without_restored_volume(copy: VolumeCopy, record: Record) -> Record:
    """Remove a volume copy from the state.

    After a node's last copy, the node's `leaving` mark is cleared too, because a restore may have put the node back in service.
    """
    record = without_kept_volume(record, copy.volume)
    record = with_stray_directories(record, [copy.as_volume()])
    if any(kept.copy.node == copy.node for kept in list_kept_volumes(record)):
        return record
    return record.with_node(copy.node, leaving=False)


def put_back(
    archive: OpenedVolumeBackup, copy: VolumeCopy, *, inside: bool = False, member: str = ""
) -> Generator[PhaseRequest, Any, str]:
    """Unpack a volume copy at its node and path. Return the directory with the previous data, or "" if there was none.

    `inside` means that the path is a mount point, so the previous data is moved to a directory within it. `member` restores only
    that file or directory. Raises SlothError, which is a KubernetesError only if the copy is damaged.
    """
    target = Target(copy.node, copy.path.rstrip("/"), inside, normalize_member(member) if member else "")
    done = yield Each(title=f"restore {copy.title}", scripts={copy.node: unpack_volume_backup(archive, target)})
    swapped: SwapResult = done[copy.node]
    if swapped.aside:
        where = f"{swapped.aside.rpartition('/')[2]} within the volume" if inside else f"{swapped.aside} on {copy.node}"
        yield Say(text=f"the earlier data of {copy.title} is in {where}")
    if swapped.older:
        yield Say(text=f"{copy.title} still has what other restores have moved aside: {', '.join(swapped.older)}")
    return swapped.aside
