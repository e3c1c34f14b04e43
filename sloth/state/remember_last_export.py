"""Remembers which backups can be found and decrypted on another machine with the last export.

The backups contain everything else. This note is not stored in the state, because an export takes no lock, and a new revision
would make saved plans stale.
"""

from __future__ import annotations

import hmac
import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from sloth.backup.state_entries import Keys, get_current_keys, get_installed_schedule, get_keyring
from sloth.files.atomic_write import explain_write_errors, replace_file
from sloth.files.data_and_cache_directories import cluster_dir
from sloth.files.directory_helpers import private
from sloth.model.saved_cluster_state import Record

BACKUP_KEY_PART = "a backup key"
_LOCATION_PART = "spec.backup.to"


@dataclass(frozen=True, kw_only=True)
class ExportNote:
    """The last export of a cluster."""

    file: str
    at: int  # Unix seconds
    parts: dict[str, list[str]]  # digests of the backup keys, and the backups' locations

    def list_missing_parts(self, record: Record) -> list[str]:
        """Name what the export lacks to find and open new backups."""
        noted = set(self.parts.get(BACKUP_KEY_PART, ()))
        has_keys = any(noted.issuperset(_digest_keys(record, keys)) for keys in get_keyring(record))
        location = _find_backup_location(record)
        has_location = location in self.parts.get(_LOCATION_PART, [location])  # an earlier release has noted none
        return [part for part, has in ((BACKUP_KEY_PART, has_keys), (_LOCATION_PART, has_location)) if not has]


def _digest_keys(record: Record, keyed_with: Keys) -> list[str]:
    key = keyed_with.signing_key.reveal().encode()
    return [hmac.new(key, keys.certificate.encode(), "sha256").hexdigest() for keys in get_keyring(record) if keys.key]


def _find_backup_location(record: Record) -> str:
    return get_installed_schedule(record)[1] or _read_spec_backup_location(record.document)


def _read_spec_backup_location(document: Mapping[str, Any]) -> str:
    return str(document.get("spec", {}).get("backup", {}).get("to") or "")


def read_export_note(root: Path, cluster: str) -> ExportNote | None:
    """Return the note; None if there is none, or if it cannot be read."""
    try:
        values = json.loads(_note_path(root, cluster).read_bytes())
        parts = {str(name): list(map(str, digests)) for name, digests in values["parts"].items()}
        return ExportNote(file=str(values["file"]), at=int(values["at"]), parts=parts)
    except (OSError, ValueError, TypeError, KeyError, AttributeError):
        return None


def write_export_note(root: Path, record: Record, document: Mapping[str, Any], file: Path, at: int) -> None:
    """Note that `file` contains the record and the spec `document`, and can be opened without this machine. Raises StateError."""
    path = _note_path(root, record.cluster)
    keys = get_current_keys(record)
    locations = [_find_backup_location(record), _read_spec_backup_location(document)]
    parts = {BACKUP_KEY_PART: _digest_keys(record, keys) if keys else [], _LOCATION_PART: locations}
    note = ExportNote(file=str(file.absolute()), at=at, parts=parts)
    with explain_write_errors(path.parent):
        private(path.parent)
        replace_file(path, json.dumps(asdict(note)).encode())


def _note_path(root: Path, cluster: str) -> Path:
    return cluster_dir(root, cluster) / "export.json"
