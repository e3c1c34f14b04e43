"""Stores in the state the PVCs whose data must still be restored, so that the next run can resume an interrupted run."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import asdict, dataclass, replace

from sloth.model.local_volume_types import Volume
from sloth.model.saved_cluster_state import Record

_KEY = "lost_volumes"


@dataclass(frozen=True, kw_only=True)
class LostVolume:
    """A volume whose node is leaving the cluster, or whose PersistentVolume is being replaced."""

    volume: str
    claim: str  # "" if it has none
    node: str
    path: str
    old_uid: str = ""  # of the PersistentVolume that is being exchanged
    successor: str = ""  # the one to create, as JSON

    def as_volume(self) -> Volume:
        """Return the volume as it was when this entry was saved."""
        return Volume(
            name=self.volume,
            nodes=(self.node,),
            claim=self.claim,
            bound=bool(self.claim),
            path=self.path,
            needs_path=True,
            provisioned=True,
        )


def build_lost_volume(volume: Volume) -> LostVolume:
    """Return the state entry for a volume that is a directory on one node."""
    return LostVolume(volume=volume.name, claim=volume.claim if volume.bound else "", node=volume.nodes[0], path=volume.path)


def list_lost_volumes(record: Record) -> list[LostVolume]:
    return [LostVolume(**values) for values in record.backup.get(_KEY, ())]


def list_volumes_being_replaced(record: Record) -> list[Volume]:
    """List the volumes whose PersistentVolume may be missing, because its replacement is not finished."""
    return [note.as_volume() for note in list_lost_volumes(record) if note.successor]


def with_lost_volumes(record: Record, volumes: Iterable[Volume]) -> Record:
    """Return the state with entries for the `volumes` that are bound to a PVC and can be backed up. Earlier entries are kept."""
    notes = {volume.name: build_lost_volume(volume) for volume in volumes if volume.bound and volume.can_be_backed_up}
    return _replace_lost_volumes(record, {**notes, **{note.volume: note for note in list_lost_volumes(record)}}.values())


def with_lost_volume(record: Record, note: LostVolume) -> Record:
    """Return the state with `note` replacing any earlier entry for the same volume."""
    return _replace_lost_volumes(record, [*list_lost_volumes(without_lost_volumes(record, [note.volume])), note])


def without_lost_volumes(record: Record, volumes: Collection[str]) -> Record:
    return _replace_lost_volumes(record, (note for note in list_lost_volumes(record) if note.volume not in volumes))


def _replace_lost_volumes(record: Record, notes: Iterable[LostVolume]) -> Record:
    listed = [asdict(note) for note in sorted(notes, key=lambda note: note.volume)]
    others = {name: value for name, value in record.backup.items() if name != _KEY}
    return replace(record, backup={**others, _KEY: listed} if listed else others)
