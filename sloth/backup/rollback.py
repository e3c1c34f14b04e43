"""Stores rollback information in the state during a restore, so that any run of the restore can return to the old data."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, fields, replace

from sloth.backup.state_entries import get_unfinished_restore
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret

_KEY = "way_back"


@dataclass(frozen=True, kw_only=True)
class RollbackPoint:
    """Describes the cluster before a restore."""

    generation: str  # the folder in which each node keeps its old state
    members: Sequence[str]  # nodes that had data of the cluster
    was_serving: bool
    joined: Sequence[str]  # this and the next two: as the record had them
    encryption: Secret | None = None
    kubeconfig: Secret | None = None
    holders: Sequence[str] = ()  # control-plane nodes that may run the restored data
    attempt: int = 0  # counts the runs that have begun to replace the data; 0 again when a return begins
    was_ahead: bool = False  # clients may have seen revisions that the old data does not reach


def get_rollback_point(record: Record) -> RollbackPoint | None:
    """Return the rollback information of the unfinished restore, or None if there is none."""
    values = record.backup.get(_KEY)
    # An older sloth that finishes the restore leaves the values behind.
    return RollbackPoint(**values) if values and get_unfinished_restore(record) else None


def with_rollback_point(record: Record, back: RollbackPoint | None) -> Record:
    """Set or clear the rollback information."""
    backup = {key: value for key, value in record.backup.items() if key != _KEY}
    if back:
        backup[_KEY] = {field.name: getattr(back, field.name) for field in fields(back)}
    return replace(record, backup=backup)
