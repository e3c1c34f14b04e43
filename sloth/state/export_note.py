"""What the last export that opens elsewhere contains. Digests only, in the cluster's folder on this machine.

The note is not in the record: an export takes no lock, and a new revision would make saved plans stale.
"""

from __future__ import annotations

import hmac
import json
from dataclasses import asdict, dataclass
from pathlib import Path

from sloth.backup.record import Keys, keyring, keys_of
from sloth.backup.volumes import kept_volumes
from sloth.files.durable import explain_write_errors, replace_file
from sloth.files.folders import private
from sloth.files.paths import cluster_dir
from sloth.model.record import Record

BACKUP_KEY_PART = "a backup key"


@dataclass(frozen=True, kw_only=True)
class ExportNote:
    """The last export of a cluster."""

    file: str
    at: int  # Unix seconds
    parts: dict[str, list[str]]  # as `digest_parts` returns them

    def list_lacking(self, record: Record) -> list[str]:
        """Name the parts of the record that the export does not have."""
        # The note may be from before a rotation of the backup key.
        return min((self._compare(digest_parts(record, keys)) for keys in keyring(record) or [None]), key=len)

    def _compare(self, parts: dict[str, list[str]]) -> list[str]:
        return [name for name, digests in parts.items() if not set(digests) <= set(self.parts.get(name, ()))]


def digest_parts(record: Record, keyed_with: Keys | None = None) -> dict[str, list[str]]:
    """Return digests of what a recovery needs, by the words that name each part to the user."""
    nodes = record.nodes.items()
    parts = {
        BACKUP_KEY_PART: [keys.certificate for keys in keyring(record)],
        "copies of volumes that wait for their nodes": [kept.copy.file for kept in kept_volumes(record)],
        "the SSH key": [record.ssh_public_key] if record.ssh_public_key else [],
        "nodes": [f"{name} {sorted(node.host_keys)} {node.mesh_public_key}" for name, node in nodes if node.joined],
        "the spec": [json.dumps(dict(record.document), sort_keys=True, default=str)] if record.document else [],
        "the keys of the cluster": [secret.reveal() for secret in (record.mesh_seed, record.encryption) if secret],
        "the administrator's kubeconfig": [record.kubeconfig.reveal()] if record.kubeconfig else [],
        "the Kubernetes version": [record.kubernetes_version] if record.kubernetes_version else [],
    }
    # Keyed with a secret of the record, so that the note cannot be used to guess a password in the spec.
    keyed_with = keyed_with or keys_of(record)
    key = keyed_with.signing_key.reveal().encode() if keyed_with else b""
    return {name: [hmac.new(key, text.encode(), "sha256").hexdigest() for text in texts] for name, texts in parts.items()}


def read_note(root: Path, cluster: str) -> ExportNote | None:
    """Return the note; None if there is none, or if it cannot be read."""
    try:
        values = json.loads(_path(root, cluster).read_bytes())
        parts = {str(name): list(map(str, digests)) for name, digests in values["parts"].items()}
        return ExportNote(file=str(values["file"]), at=int(values["at"]), parts=parts)
    except (OSError, ValueError, TypeError, KeyError, AttributeError):
        return None


def write_note(root: Path, record: Record, file: Path, at: int) -> None:
    """Note that this file contains the record, and opens without this machine. Raises StateError."""
    path = _path(root, record.cluster)
    note = ExportNote(file=str(file.absolute()), at=at, parts=digest_parts(record))
    with explain_write_errors(path.parent):
        private(path.parent)
        replace_file(path, json.dumps(asdict(note)).encode())


def _path(root: Path, cluster: str) -> Path:
    return cluster_dir(root, cluster) / "export.json"
