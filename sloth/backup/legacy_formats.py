"""Reads the formats that earlier releases stored in a backup location or in the data that a backup restores.

A stored backup is signed and never rewritten, so these conversions run at every read. The scripts that unpack a backup on the
nodes handle old formats separately: `unpack_volume.sh`, and `replay.sh` of the addon `postgres`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Protocol

from sloth.backup.decrypt_and_verify_stream import decrypt_chunks
from sloth.backup.rewrap_age_header import MAGIC
from sloth.model.local_volume_types import VolumeCopy
from sloth.model.secret import Secret


class RestoreNote(Protocol):
    """The note that a restore leaves beside the backups."""

    @property
    def id(self) -> str: ...

    @property
    def ended(self) -> Collection[str]: ...

    @property
    def file(self) -> str: ...


def is_encrypted_with_cms(head: bytes) -> bool:
    """Return whether a volume backup that starts with these bytes has the first format, which only sloth can decrypt."""
    return not head.startswith(MAGIC)


def decrypt_cms_volume(pieces: Iterable[bytes], copy: VolumeCopy, key: Secret) -> Iterator[bytes]:
    """Yield the archive in a volume backup of the first format. Raises Damage, at the latest after the last piece."""
    return decrypt_chunks(pieces, sha256=copy.sha256, key=key, title=f"the backup of {copy.title}")


def estimate_unpacked_size(copy: VolumeCopy) -> int:
    """Estimate how many bytes a volume backup needs on disk once it is unpacked.

    Earlier releases recorded only the compressed size, which is then doubled.
    """
    return max(part.unpacked for part in copy.parts) or 2 * copy.size


def list_confirmed_notes(unsealed: Mapping[str, RestoreNote | None], sealed: Iterable[RestoreNote]) -> set[str]:
    """List the files of the unsealed restore notes that are still trusted, because earlier releases sealed no notes.

    Such a note counts if sealed notes have ended every lineage that the note names.
    """
    ended = {name for note in sealed for name in note.ended}
    return {file for file, note in unsealed.items() if note and note.file == file and {note.id, *note.ended} <= ended}


def are_database_scripts_outdated(names: Collection[str]) -> bool:
    """Return whether a restored database has the scripts of sloth 0.4.0, which refuse to start on compressed WAL."""
    return set(names) == {"start", "wal"}
