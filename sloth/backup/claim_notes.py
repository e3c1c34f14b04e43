"""Stores in the state the PVCs whose data must still be restored, so that the next run can resume an interrupted run."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import asdict, dataclass, replace

from sloth.model.record import Record
from sloth.model.volume import Volume

_KEY = "lost_volumes"


@dataclass(frozen=True, kw_only=True)
class LossNote:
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


def note_loss(volume: Volume) -> LossNote:
    """Return the state entry for a volume that is a directory on one node."""
    return LossNote(volume=volume.name, claim=volume.claim if volume.bound else "", node=volume.nodes[0], path=volume.path)


def list_loss_notes(record: Record) -> list[LossNote]:
    return [LossNote(**values) for values in record.backup.get(_KEY, ())]


def list_exchanged(record: Record) -> list[Volume]:
    """List the volumes whose PersistentVolume may be missing, because its replacement is not finished."""
    return [note.as_volume() for note in list_loss_notes(record) if note.successor]


def with_losses(record: Record, volumes: Iterable[Volume]) -> Record:
    """Return the state with entries for the `volumes` that are bound to a PVC and can be backed up. Earlier entries are kept."""
    notes = {volume.name: note_loss(volume) for volume in volumes if volume.bound and volume.can_be_copied}
    return _with_all(record, {**notes, **{note.volume: note for note in list_loss_notes(record)}}.values())


def with_loss_note(record: Record, note: LossNote) -> Record:
    """Return the state with `note` replacing any earlier entry for the same volume."""
    return _with_all(record, [*list_loss_notes(without_loss_notes(record, [note.volume])), note])


def without_loss_notes(record: Record, volumes: Collection[str]) -> Record:
    return _with_all(record, (note for note in list_loss_notes(record) if note.volume not in volumes))


def _with_all(record: Record, notes: Iterable[LossNote]) -> Record:
    listed = [asdict(note) for note in sorted(notes, key=lambda note: note.volume)]
    others = {name: value for name, value in record.backup.items() if name != _KEY}
    return replace(record, backup={**others, _KEY: listed} if listed else others)
