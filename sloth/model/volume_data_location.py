"""Determines where each volume's data is, from the API, the nodes' disks, volume backups awaiting a node, and backups."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import PurePosixPath
from shlex import join
from typing import Any, Literal

from sloth.model.local_volume_types import LOSS_ACCEPTED, Volume, VolumeCopy
from sloth.model.node import Lease
from sloth.model.saved_cluster_state import Record
from sloth.model.text_formatting import format_age, format_timestamp

# unknown: its node did not answer, or only its pool's volume is left.
# unchecked: it is no folder on one node, so only its driver knows.
State = Literal["present", "empty", "waiting", "lost", "unknown", "unchecked"]
NEEDS_KEY = "only a computer with the private backup key can restore it, and this one lacks that key"


@dataclass(frozen=True)
class Disk:
    """A node's report of which volume directories are present, empty or missing."""

    present: Collection[str] = ()
    empty: Collection[str] = ()
    missing: Collection[str] = ()
    listed: Sequence[str] = ()  # all folders with content in those of provisioners
    marks: Sequence[str] = ()  # lines that say which claim has got a folder


@dataclass(frozen=True)
class WaitingCopy:
    """A volume backup from `nodes replace --keep-volumes` that awaits its restore. `hint` is the command that restores it."""

    copy: VolumeCopy
    hint: str
    has_node: bool = True  # False: the spec has no node of its name any more


@dataclass(frozen=True)
class BackupCopy:
    """An undamaged volume backup, and the name of the backup that contains it."""

    backup: str
    copy: VolumeCopy
    lacks_key: bool = False  # only another computer can open it


@dataclass(frozen=True, kw_only=True)
class VolumeView:
    """The status of one volume: whether its data is present, and which backups have the data."""

    volume: Volume
    state: State
    evidence: str = ""
    has_machine: bool = True  # or a pool's volume, which outlasts it
    waiting: WaitingCopy | None = None
    backup: str = ""  # the newest that has it
    is_copy_empty: bool = False  # in that backup
    lacks_key: bool = False  # only another computer can open that backup
    backup_with_files: str = ""  # the newest whose copy is not empty
    taken: int = 0  # of the newest copy, in Unix seconds
    wal_until: int = 0  # Unix seconds up to which a restore replays a database's WAL archive; 0 if that was not read
    backup_of_former: str = ""  # the newest with data of an earlier volume of its claim, unless this one continues it

    @property
    def backup_with_missed_data(self) -> str:
        """The newest backup with data that the PVC has lost although its directory exists; "" if none or if accepted."""
        if not self.volume.bound or self.volume.redundancy or self.state in ("lost", "waiting"):
            return ""
        backup = self.backup_with_files if self.state == "empty" else self.backup_of_former
        return backup if backup > self.volume.loss_accepted else ""

    @property
    def accept_loss_command(self) -> str:
        """The command with which the user confirms that this data loss is intended."""
        note = f"{LOSS_ACCEPTED}={self.backup_with_missed_data}"
        return join(["sloth", "kube", "annotate", "persistentvolume", self.volume.name, note, "--overwrite"])

    @property
    def lacks_data(self) -> bool:
        """Whether the volume's directory is gone, or is empty although its newest volume backup is not."""
        return self.state == "lost" or (self.state == "empty" and bool(self.backup) and not self.is_copy_empty)

    @property
    def can_be_restored(self) -> bool:
        """Whether a backup has the volume's data, and a directory on a node or a new CSI volume can receive the data."""
        if self.is_copy_empty and self.state == "empty":
            return False
        has_driver = self.volume.bound and not self.volume.path
        return bool(self.backup) and (self.volume.can_be_backed_up or self.has_machine or has_driver)

    @property
    def details(self) -> str:
        """A text for the user with the evidence for the volume's state, and what the backups contain."""
        copy = f"{self.volume.copy_of} has other copies" if self.volume.redundancy in ("spare", "partial") else ""
        return "; ".join(filter(None, (self.evidence, copy, self.backup_details)))

    @property
    def backup_details(self) -> str:
        """A text for the user that says which of the volume's data the backups contain."""
        if not self.backup:
            return ""
        if self.wal_until:
            end, age = format_timestamp(self.wal_until), format_age(max(0, int(time.time()) - self.wal_until))
            return f"its WAL archive has every write up to {end} ({age} ago), so only later writes are lost"
        age = f", {format_age(max(0, int(time.time()) - self.taken))} old" if self.taken else ""
        parts = [f"backup {self.backup} {'has an empty copy' if self.is_copy_empty else 'contains its data'}{age}"]
        if self.is_copy_empty and self.backup_with_files:
            parts.append(f"for older data: sloth volumes restore {self.volume.id} --backup {self.backup_with_files}")
        return "; ".join([*parts, NEEDS_KEY] if self.lacks_key else parts)

    def as_dict(self) -> dict[str, Any]:
        return {**self.volume.as_dict(), "lost": self.state == "lost", "state": self.state, "backup": self.backup}


@dataclass(frozen=True, kw_only=True)
class Sources:
    """The information about volumes from outside the Kubernetes API. A source that was not queried stays empty."""

    machines: Collection[str]  # nodes whose disk may exist
    disks: Mapping[str, Disk] = field(default_factory=dict)  # of the nodes that answered
    waiting: Sequence[WaitingCopy] = ()
    backups: Sequence[BackupCopy] = ()  # newest first
    exchanged: Collection[str] = ()  # names of volumes that an interrupted run was exchanging
    pool_mounts: Mapping[str, Sequence[str]] = field(default_factory=dict)  # by node

    def view(self, volume: Volume) -> VolumeView:
        """Determine the status of a volume. A volume whose backup is waiting to be restored never counts as lost."""
        has_machine = volume.on_pool_disk or any(node in self.machines for node in volume.nodes)
        waiting = next((found for found in self.waiting if found.copy.volume == volume.name), None)
        is_detached = not (has_machine or waiting) and is_on_pool_volume(volume, self.pool_mounts)
        copies = [found for found in self.backups if found.copy.is_backup_of(volume)]
        copies.sort(key=lambda found: volume.has_undone(found.backup))
        former = [found.backup for found in copies if found.copy.volume != volume.name and not found.copy.empty]
        state: State
        if volume.name in self.exchanged:
            state, evidence = "lost", "its restore is not finished"
        elif waiting:
            state, evidence = "waiting", f"its backup waits for {waiting.copy.node}"
        elif is_detached:
            state, evidence = "unknown", "its machine is gone, but it is on a pool's volume, which `sloth up` attaches again"
        elif not has_machine:
            state, evidence = "lost", f"its node {', '.join(volume.nodes)} is gone"
        else:
            state, evidence = self._assess_directory(volume)
        return VolumeView(
            volume=replace(volume, on_pool_disk=True) if is_detached else volume,
            state=state,
            evidence=evidence,
            has_machine=has_machine or is_detached,
            waiting=waiting,
            backup=copies[0].backup if copies else "",
            is_copy_empty=bool(copies) and copies[0].copy.empty,
            lacks_key=bool(copies) and copies[0].lacks_key,
            backup_with_files=next((found.backup for found in copies if not found.copy.empty), ""),
            taken=copies[0].copy.taken if copies else 0,
            backup_of_former=former[0] if former and not volume.continues else "",
        )

    def _assess_directory(self, volume: Volume) -> tuple[State, str]:
        node = volume.nodes[0]
        if not volume.has_folder_on(node):
            return "unchecked", ""
        disk = self.disks.get(node, Disk())
        if volume.path in disk.missing:
            return "lost", f"its directory {volume.path} on {node} is gone"
        if volume.path in disk.empty:
            return "empty", "its directory is empty"
        if volume.path in disk.present or volume.path in disk.listed:
            return "present", ""
        return "unknown", "its directory could not be checked"


def is_on_pool_volume(volume: Volume, pool_mounts: Mapping[str, Sequence[str]]) -> bool:
    """Return whether the volume's directory is on a cloud volume of its node's pool, which outlasts the machine."""
    return any(PurePosixPath(volume.path).is_relative_to(mount) for node in volume.nodes for mount in pool_mounts.get(node, ()))


def find_pool_mounts(record: Record) -> dict[str, list[str]]:
    """Return where each node mounts the volumes of its pool."""
    placements = (item for provider in record.providers for item in record.placements(provider).items())
    return {
        node: [each["mount"] for each in placement.get("volumes") or () if each.get("mount")] for node, placement in placements
    }


def describe_recreated_claim(volume: Volume, backup: str) -> str:
    """Return the message that the volume backup under a PVC's name has the data of an earlier PVC with that name."""
    return f"{volume.title} was created again: the volume backup in {backup} has the data of the earlier PVC of that name"


def list_nodes_with_disks(leases: Sequence[Lease], machines: Collection[str], members: Collection[str]) -> set[str]:
    """Return the nodes whose disk may exist, from the providers' `machines` and the `members` of Kubernetes."""
    # Existing hosts have no number; their provider does not list one that left the spec, although it is still there.
    own = {lease.name for lease in leases if not lease.ordinal or lease.name in machines}
    return own | (set(members) - {lease.name for lease in leases})


def suggest_recovery_command(without_data: Iterable[VolumeView]) -> str:
    """Return the next command for volumes that lack their data; "" if there is none. A reset is the last resort."""
    views = list(without_data)
    if waiting := [view.waiting for view in views if view.waiting]:
        return waiting[0].hint
    if any(view.volume.redundancy for view in views):
        return "sloth recover"
    older = {
        view.volume.id: view.backup_with_missed_data for view in views if view.backup_with_missed_data not in ("", view.backup)
    }
    if restorable := [view.volume.id for view in views if view.can_be_restored and view.volume.id not in older]:
        return join(["sloth", "volumes", "restore", *restorable])
    if backup := next(iter(older.values()), ""):  # the newest copy is from after the loss
        return join(["sloth", "volumes", "restore", *(claim for claim in older if older[claim] == backup), "--backup", backup])
    lost = [view.volume.id for view in views if view.state == "lost"]
    return join(["sloth", "volumes", "reset", *lost]) if lost else ""
