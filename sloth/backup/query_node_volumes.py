"""Builds the steps that query nodes about local volumes, and stores in the state the volume backups that await a new node.

A volume backup has the format `tar | zstd | age`. The volume backups of earlier releases have the same format as a backup's
archive.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager
from dataclasses import asdict, dataclass, replace
from importlib.resources import files
from shlex import join, quote
from typing import TYPE_CHECKING

from sloth.backup.read_key_certificate import compute_fingerprint
from sloth.backup.scripts import RUN, render_template
from sloth.backup.state_entries import build_missing_key_error, get_keyring
from sloth.model.local_volume_types import SET_ASIDE, VolumeCopy
from sloth.model.node_step_types import Ask, Do
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.model.volume_data_location import Disk

if TYPE_CHECKING:
    from sloth.backup.decrypt_and_verify_stream import DamagedFileError
    from sloth.backup.rewrap_age_header import OneTimeKey
    from sloth.backup.wal.describe_batches_to_node import OpenedWal
    from sloth.errors import KubernetesError

MAX_GIB = int(re.findall(r"max_gib=(\d+)", render_template("pack_volume.sh"))[0])  # of one copy
_MEASURE_TIMEOUT = 3600.0
_MARKS = f"{RUN}/kept"


@dataclass(frozen=True, kw_only=True)
class KeptVolume:
    """A volume backup that waits for the replacement of its node, with the key that decrypts the backup."""

    copy: VolumeCopy
    key: Secret | str  # in a record from a node, a backup key is only named, by its fingerprint
    place: str

    def require_key(self) -> Secret:
        """Return the private key. Raises StateError if only the key's fingerprint is known."""
        if isinstance(self.key, str):
            raise build_missing_key_error(f"open the copy of {self.copy.title}")
        return self.key


@dataclass(frozen=True, kw_only=True)
class OpenedVolumeBackup:
    """A stored volume backup, and the methods by which a node can fetch it. Only its header has been read."""

    copy: VolumeCopy
    key: OneTimeKey | None  # None: `read` decrypts the file on this computer (sloth.backup.legacy_formats)
    file: str  # its path, if the place is a folder
    presign: Callable[[], Secret | None]  # makes a new address for a download
    read: Callable[[], Iterator[bytes]]  # what this machine passes on; raises Damage, StateError
    show: Callable[[str], AbstractContextManager[Callable[[int, int], None]]]  # the progress on a node
    note: Callable[[str], None]
    note_damage: Callable[[DamagedFileError], KubernetesError]
    base: OpenedVolumeBackup | None = None  # of a difference
    log: OpenedWal | None = None  # of a database


def list_directories_step(paths: Iterable[str], roots: Iterable[str] = ()) -> Ask:
    """Return a step that prints the state of `paths` and the directories in `roots`.

    `parse_directory_listing` parses the output.
    """
    run = join(["sh", "-c", _read_script("list_folders.sh"), "sh", *paths, "--", *roots])
    return Ask(title="check the directories of volumes", run=run, check=False, timeout=30.0)


def parse_directory_listing(answer: str) -> Disk | None:
    """Parse the answer to `list_directories_step`; None if it is incomplete."""
    *lines, last = answer.rstrip().split("\n")
    if last != "end":
        return None
    paths = defaultdict(list)
    for line in lines:
        state, _, path = line.partition(" ")
        paths[state].append(path)
    return Disk(
        present=paths["present"], empty=paths["empty"], missing=paths["missing"], listed=paths["listed"], marks=paths["mark"]
    )


def measure_size_step(path: str) -> Ask:
    """Return a step that prints the size of a directory in KiB, or nothing if the directory does not exist."""
    return Ask(title=f"measure {path}", run=f"du -sxk {quote(f'{path}/.')} 2>/dev/null | cut -f1", timeout=_MEASURE_TIMEOUT)


def measure_set_aside_step(path: str) -> Ask:
    """Return a step that measures the old data that restores moved aside from `path`.

    `parse_set_aside_sizes` parses the output.
    """
    run = f"du -sxk {quote(path.rstrip('/'))}.before-*/. 2>/dev/null || true"
    return Ask(title=f"measure the earlier data of {path}", run=run, timeout=_MEASURE_TIMEOUT)


def parse_set_aside_sizes(answer: str) -> dict[str, int]:
    """Return the bytes of each folder, by its path."""
    return {path: int(kib) * 1024 for kib, path in re.findall(rf"(?m)^(\d+)\t(.*{SET_ASIDE})/\.$", answer)}


def measure_free_space_step(path: str) -> Ask:
    """Return a step that prints the total and free KiB of the disk for `path`, and the word `folder` if `path` exists."""
    nearest = f'at={quote(path)}; while [ ! -e "$at" ]; do at=$(dirname "$at"); done'
    # A restore goes on with what an interrupted one has unpacked, or deletes it.
    begun = quote(f"{path.rstrip('/')}.unpacking")
    free = f'df -Pk "$at/." | awk -v begun="$(timeout 20 du -sk {begun} 2>/dev/null | cut -f1)"'
    columns = """'NR == 2 {printf "%s %.0f\\n", $2, $4 + begun}'"""
    run = f"{nearest}; {free} {columns}; if [ -d {quote(path)} ] || [ -d {begun} ]; then echo folder; fi"
    return Ask(title="measure the free space", run=run, check=False, timeout=30.0)


def list_volume_users_step(path: str, pods: Sequence[str] = ()) -> Ask:
    """Return a step that prints a process ID for each container that mounts `path`, and those of the pods with UIDs in `pods`."""
    run = join(["sh", "-c", _read_script("volume_users.sh"), "sh", path])
    if pods:  # systemd writes the dashes of a cgroup's name as underscores
        cgroups = "|".join(f"pod{uid.replace('-', '[-_]')}" for uid in pods)
        run += f" && {{ grep -lsE {quote(cgroups)} /proc/[0-9]*/cgroup || true; }} | cut -d/ -f3"
    return Ask(title=f"find containers that use {path}", run=run)


def mark_restored_step(copy: VolumeCopy) -> Do:
    """Return a step that marks a node as holding the data of `copy`.

    The marker is deleted with the machine, or with sloth's files on a host.
    """
    return Do(
        title="record the volume backup", run=f"mkdir -p {_MARKS} && echo yes >{_MARKS}/{quote(copy.file)} && sync {_MARKS}"
    )


def check_restored_mark_step(copy: VolumeCopy) -> Ask:
    """Return a step that prints something only if the node has both the restore marker and the volume's directory.

    `mark_restored_step` writes the marker.
    """
    run = f"test -d {quote(copy.path)} && cat {_MARKS}/{quote(copy.file)} 2>/dev/null"
    return Ask(title=f"find {copy.title}", run=run, check=False)


def list_kept_volumes(record: Record) -> list[KeptVolume]:
    listed = record.backup.get("volumes")
    if not listed:
        return []
    private = {compute_fingerprint(keys.certificate): keys.key for keys in get_keyring(record) if keys.key}
    return [
        KeptVolume(copy=VolumeCopy(**each["copy"]), key=private.get(each["key"], each["key"]), place=each["place"])
        for each in listed
    ]


def with_key_fingerprints(record: Record) -> Record:
    """Replace the backup keys of kept volumes with their fingerprints. A key that decrypts only kept volumes stays."""
    kept = list_kept_volumes(record)
    if not kept:
        return record
    names: dict[object, str] = {keys.key: compute_fingerprint(keys.certificate) for keys in get_keyring(record)}
    return _replace_kept_volumes(record, (replace(each, key=names.get(each.key, each.key)) for each in kept))


def with_kept_volume(record: Record, kept: KeptVolume) -> Record:
    """Return the state with `kept` replacing any earlier entry for the same volume."""
    return _replace_kept_volumes(record, [*list_kept_volumes(without_kept_volume(record, kept.copy.volume)), kept])


def without_kept_volume(record: Record, volume: str) -> Record:
    return _replace_kept_volumes(record, (each for each in list_kept_volumes(record) if each.copy.volume != volume))


def _replace_kept_volumes(record: Record, kept: Iterable[KeptVolume]) -> Record:
    listed = [{"copy": _serialize_volume_backup(each.copy), "key": each.key, "place": each.place} for each in kept]
    others = {name: value for name, value in record.backup.items() if name != "volumes"}
    return replace(record, backup={**others, "volumes": listed} if listed else others)


def _serialize_volume_backup(copy: VolumeCopy) -> dict[str, object]:
    """Convert a volume backup to a dictionary for the state, without the fields that only regular backups need."""
    omitted = ("empty", "unpacked", "mounted", "base", "is_base", "log", "log_after", "log_since", "paused")
    return {name: value for name, value in asdict(copy).items() if name not in omitted}


def _read_script(name: str) -> str:
    return files(__package__).joinpath(name).read_text(encoding="utf-8")
