"""Replaces the backup key in the state.

Anyone who has a replaced key can still sign and seal files with that key. The new key therefore certifies the files that exist at
the rotation, and a replaced key is trusted only for those files.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace

from sloth.backup.authenticate_files_with_hmac import read_seal
from sloth.backup.catalogue import catalogue
from sloth.backup.generate_keys_and_sign import generate_backup_keys
from sloth.backup.integrity import Row
from sloth.backup.inventory_file import SUFFIX
from sloth.backup.location import BackupLocation
from sloth.backup.state_entries import Keys, get_keyring, with_merged_keys
from sloth.errors import KubernetesError
from sloth.model.missed_changes import BACKUP_KEY, add_missed_change
from sloth.model.saved_cluster_state import Record


def list_trusted_digests(location: BackupLocation, record: Record) -> set[str]:
    """List the digests of the manifests, and the seals of the other files, that are currently trusted. Raises SlothError."""
    rows = catalogue(location, record.cluster, record)
    if problem := describe_newer_key(rows):  # this record cannot tell what its key has signed since
        raise KubernetesError("backup/key-replaced", problem, where=location.address, hint="sloth explain backup/key-replaced")
    for row in rows:
        if row.unread and row.contents is None:
            raise row.unread.as_error("the new key could not vouch for this backup, so the key was not replaced")
    texts = {file: text.encode() for file, text in location.seen.list_all("note").items()}
    texts[record.cluster + SUFFIX] = location.read(record.cluster + SUFFIX)
    seals = {read_seal(text, file, get_keyring(record)) for file, text in texts.items()}
    digests = {row.digest for row in rows if not row.is_unvouched}
    return (seals | digests) - {""}


def describe_newer_key(rows: Sequence[Row]) -> str:
    """Return a message if a backup shows that another copy of the state has replaced this state's key, or else ""."""
    return next((row.problem for row in rows if row.has_newer_key), "")


def generate_successor_keys(record: Record, trusted: Iterable[str] = ()) -> Keys:
    """Generate keys that replace all backup keys in the state."""
    return replace(generate_backup_keys(record.cluster, replacing=get_keyring(record)), vouches_for=frozenset(trusted))


def with_successor_keys(record: Record, keys: Keys) -> Record:
    """Make `keys` the current backup keys. Each node is marked as having missed the new keys until it receives them."""
    return add_missed_change(with_merged_keys(record, [keys]), record.nodes, BACKUP_KEY)
