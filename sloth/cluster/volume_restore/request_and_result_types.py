"""Defines the request to restore a PVC, and the result of that request."""

from __future__ import annotations

import time
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Literal

from sloth.backup.wal.record_point_in_time_restores import Rewind
from sloth.errors import SlothError
from sloth.model.local_volume_types import Volume
from sloth.model.text_formatting import format_age, format_size, format_timestamp

Object = Mapping[str, Any]
# What a restore did with a PVC. `created`: the PVC had no volume. `moved`: the PVC's node is gone, or the PVC got a new volume.
# `filled`: the PVC's directory was missing or empty. `replaced`: the PVC's previous data was moved aside.
Action = Literal["created", "moved", "filled", "replaced", "kept", "failed"]


@dataclass(frozen=True)
class RestoreRequest:
    """A request to restore the data of one PVC from a backup, with the options for that restore."""

    claim: str  # `namespace/name`, or the name of a volume without a claim
    manifest: Object | None = None  # the PVC's manifest from a backup, used if the PVC does not exist
    volume: Object | None = None  # the manifest of the PVC's PersistentVolume from the same backup
    source: str = ""  # another PVC, whose backup is restored into this new PVC
    overwrite: bool = False  # whether to restore over existing data, which is moved aside
    leaves_silent_node: bool = False  # whether the PVC may move off a node that is unreachable and not Ready
    path: str = ""  # restore only this file or directory, relative to the volume's root
    new_volume: bool = False  # whether to provision a new volume, and retain the storage driver's current volume


@dataclass(frozen=True, kw_only=True)
class ClaimResult:
    """The result of restoring one PVC or, in a plan, the expected result."""

    claim: str
    action: Action
    backup: str = ""
    taken: int = 0  # the time of the restored data, in Unix seconds
    size: int = 0  # the size of the stored backup, in bytes
    node: str = ""
    path: str = ""
    volume: str = ""  # the name of its PersistentVolume
    capacity: str = ""  # the PersistentVolume's capacity, as a Kubernetes quantity
    aside: str = ""  # the directory that the previous data was moved to
    notes: tuple[str, ...] = ()  # remarks for the user about the restored data
    mounted: bool = False  # if restored through a pod's mount, `node` and `path` are empty and `aside` is inside the volume
    error: SlothError | None = None
    is_database: bool = False  # whether the PVC holds a database, which may come from the `postgres` template
    has_wal: bool = False  # the database must replay WAL before it starts
    wal_since: int = 0  # Unix seconds of the earliest recovery target for its base backup
    wal_problem: str = ""  # a message if a missing or damaged WAL batch ends the replay early
    rewind: Rewind | None = None  # set if the database is restored to an earlier point than its newest writes

    @property
    def age(self) -> int:
        """Return the age of the restored data in seconds."""
        return max(0, int(time.time()) - self.taken) if self.taken else 0

    @property
    def problem(self) -> str:
        """Return the reason why the restore failed, or "" if it did not fail."""
        return self.error.summary if self.error else ""

    @property
    def is_restored(self) -> bool:
        return self.action not in ("kept", "failed")

    def as_volume(self) -> Volume:
        """Return the PVC's volume as it is after the restore."""
        claim = self.claim if "/" in self.claim else ""
        nodes = (self.node,) if self.node else ()
        return Volume(
            name=self.volume or self.claim, nodes=nodes, claim=claim, bound=bool(claim), path=self.path, size=self.capacity
        )

    def __str__(self) -> str:
        title = self.as_volume().title
        if self.action == "failed":
            return f"{title} is not restored: {self.problem}"
        if self.action == "kept":
            return f"{title} keeps its data"
        where = f" on {self.node}" if self.node else ""
        when = format_timestamp(self.taken)
        return f"{title}{where}: data of {when} ({format_age(self.age)} old, {format_size(self.size)}), from {self.backup}"

    def as_dict(self) -> dict[str, Any]:
        """Return the result for JSON output, with the age in seconds and the size in bytes."""
        return {
            "claim": self.claim,
            "action": self.action,
            "backup": self.backup,
            "age": self.age,
            "size": self.size,
            "node": self.node,
            "path": self.path,
            "volume": self.volume,
            "earlier_data": self.aside,
            "notes": list(self.notes),
            "problem": self.problem,
        }
