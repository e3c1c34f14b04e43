"""Fetches the backup keys from the key file in the backup location, so that a computer without the keys can restore."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import suppress

from sloth.backup.catalogue import open_backup_location
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import UnreadableManifest, split_signature
from sloth.backup.names import MANIFEST, list_backups_with_manifest
from sloth.backup.read_key_certificate import compute_fingerprint, list_replaced_fingerprints
from sloth.backup.state_entries import Keys, get_keyring, with_merged_keys
from sloth.config.load import Loaded
from sloth.contracts.state_backend_protocols import hold_lock
from sloth.errors import KubernetesError
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.model.shared_cli_flag_names import ALLOW_DATA_LOSS
from sloth.runtime.destructive_command_dry_run import end_dry_run
from sloth.runtime.find_backup_unlock_keys import find_all_keys, find_state_passphrase, unlock_key
from sloth.runtime.find_version_lock_file import peek_lock
from sloth.runtime.load_spec_and_state import state_of
from sloth.ssh.keys import fingerprint as ssh_fingerprint
from sloth.state.backup_key_file import (
    KeyFile,
    list_key_files,
    list_proven_fingerprints,
    open_with_passphrase,
    open_with_ssh_key,
    parse_key_file,
)


def fetch_missing_keys(options: Options, loaded: Loaded, backup: str, *, allowed: bool) -> None:
    """Add the stored keys to the state if the state cannot open `backup`, where "" means the newest backup. Raises SlothError.

    With `allowed`, a computer without keys also accepts a key file although sloth.lock pins no key.
    """
    name = loaded.spec.name
    if not loaded.spec.backup.to:
        return
    state, location = state_of(options, name), open_backup_location(options, loaded.spec)
    record, files = state.load() or Record(cluster=name), location.names()
    own = [compute_fingerprint(keys.certificate) for keys in get_keyring(record) if keys.key]
    candidates = list_key_files(files, name)
    needed = _read_needed_key(location, backup, list_backups_with_manifest(files, name)) if candidates else ""
    if not candidates or needed in own or (own and not needed):
        return
    replaced = {
        key for keys in get_keyring(record) for key in list_replaced_fingerprints(keys.certificate)
    }  # the checkout may be outdated
    pins = set(peek_lock(loaded.files[0]).backup_keys(name)) - replaced
    found: list[Keys] = []
    refusals: list[KubernetesError] = []
    stored = {file: parse_key_file(location.read(file)) for file in candidates}
    for file in sorted(stored, key=lambda file: needed not in stored[file].keys):
        try:
            found += _open_key_file(options, loaded, file, stored[file], pins, is_first=not get_keyring(record), allowed=allowed)
        except KubernetesError as error:
            refusals.append(error)
    if not found and not get_keyring(record):
        raise refusals[0]
    if with_merged_keys(record, found) == record:
        return  # the choice of the backup reports which key is missing
    end_dry_run(options, f"The backup keys at {location.address} open, and are added to the state. The nodes were not checked.")
    with hold_lock(state, "restore"):
        state.save(with_merged_keys(state.load() or record, found))
    options.user.notify(f"{name}: took the backup keys from {location.address}")


def _read_needed_key(location: BackupLocation, backup: str, backups: Sequence[str]) -> str:
    """Return the fingerprint of the key that a backup names, or "". The manifest's signature is checked later."""
    if backups and backup in ("", *backups):
        with suppress(UnreadableManifest):
            return split_signature(location.read((backup or backups[0]) + MANIFEST)).manifest.sealed_for
    return ""


def _open_key_file(
    options: Options, loaded: Loaded, name: str, file: KeyFile, pins: Collection[str], *, is_first: bool, allowed: bool
) -> Sequence[Keys]:
    """Decrypt a key file and return its keys. Raises KubernetesError if the file cannot be opened or may be forged."""
    passphrase = find_state_passphrase(options)
    ring = open_with_passphrase(file, passphrase) if passphrase else ()
    is_accepted = is_first and not pins and (bool(ring) or allowed)  # only somebody who knows a passphrase can encrypt with it
    ring = ring or _open_with_own_key(options, loaded, file)
    if not ring:
        readers = [f"the SSH key {ssh_fingerprint(key)}" for key in sorted(file.readers)]
        readers += ["the state's passphrase, in SLOTH_PASSPHRASE"] if file.for_passphrases else []
        detail = "\n".join(["it opens with:", *readers]) if readers else "it is damaged, or was stored for nobody"
        summary = f"this computer has no backup key, and cannot open the key file {name}"
        raise KubernetesError("backup/no-key", summary, detail=detail, hint="sloth explain backup/no-key")
    if is_accepted or any(key in pins for key in list_proven_fingerprints(ring)):
        return ring
    detail = "sloth.lock pins another key"
    if not pins:
        detail = f"sloth.lock pins no backup key. If you know that only your team has written there, add {ALLOW_DATA_LOSS}"
    summary = f"the key file {name} may be forged, so it was not used"
    raise KubernetesError("backup/untrusted", summary, detail=detail, hint="sloth explain backup/untrusted")


def _open_with_own_key(options: Options, loaded: Loaded, file: KeyFile) -> Sequence[Keys]:
    for public, key_file in find_all_keys(loaded.spec).items():
        private = unlock_key(key_file, options.user) if public in file.readers else None
        if private and (ring := open_with_ssh_key(file, private)):
            return ring
    return ()
