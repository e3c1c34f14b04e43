"""Stores the backup keys beside the backups at the end of a run."""

from __future__ import annotations

from sloth.backup.state_entries import get_keyring, lacks_private_key
from sloth.errors import Interrupted, SlothError
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import SCHEMA, Record
from sloth.model.spec import ClusterSpec
from sloth.runtime.backup_export import read_key_file_status, save_key_file_status
from sloth.runtime.state_sync.outdated_state_guard import GuardedRun
from sloth.runtime.state_sync.pin_control_plane_in_lock import pin_backup_key


def describe_first_storage(options: Options, spec: ClusterSpec, record: Record) -> str:
    """Return the notice that `plan` shows if the backup key has not left this computer yet, or else ""."""
    if not get_keyring(record) or lacks_private_key(record) or record.is_fetched or read_key_file_status(options, record):
        return ""
    text = "`up` stores the private backup key on the control plane, for root only"
    if spec.backup.to:
        return f"{text}, and beside the backups, encrypted for the team's SSH keys and the state's passphrase"
    return text if record.schema < SCHEMA else ""  # without a key file, only the schema shows that `up` has run


def store_changed_keys(context: GuardedRun, before: Record) -> None:
    """Update the key file after `up`, after a run that has changed a key, and after a backup if the last attempt failed."""
    record, lifecycle = context.guard.state.record, context.command.lifecycle
    has_changed = (get_keyring(record), record.rotated_at) != (get_keyring(before), before.rotated_at)
    is_retry = context.command.writes_backups and read_key_file_status(context.options, record) == "pending"
    if lifecycle == "creates" or is_retry or (has_changed and lifecycle != "deletes"):
        store_backup_keys(context)


def store_backup_keys(context: GuardedRun) -> None:
    """Update the key file and its pin. A failure is a warning, because the state and its replicas have the keys."""
    options, spec, record = context.options, context.loaded.spec, context.guard.state.record
    if not spec.backup.to or not get_keyring(record) or lacks_private_key(record):
        return
    from sloth.backup.catalogue import open_backup_location, require_mounted
    from sloth.backup.storage import DirectoryLocation
    from sloth.runtime.find_backup_unlock_keys import find_all_keys, find_login_keys, find_state_passphrase, list_team_keys
    from sloth.state.backup_key_file import update_key_file

    pin_backup_key(context)
    save_key_file_status(options, record, "pending")
    try:
        location = open_backup_location(options, spec)
        require_mounted(location, spec.name, record)
        if isinstance(location, DirectoryLocation) and not location.folder.is_dir():
            return  # creating it would hide a disk that is not mounted; the first backup stores the file
        own = find_login_keys(spec).keys()
        stored = update_key_file(location, record, team=list_team_keys(spec), own=own, passphrase=find_state_passphrase(options))
    except Interrupted:
        raise
    except SlothError as error:
        options.user.warn(f"the backup key was not stored beside the backups: {error.summary}; correct that, and run `sloth up`")
        return
    if unusable := sorted(f"{key.split()[0]} ending in {key[-12:]}" for key in list_team_keys(spec) - stored.readers):
        keys = ", ".join(unusable)
        options.user.warn(
            f"these SSH keys cannot open the backup key, which needs Ed25519, or RSA with 2048 to 4096 bits: {keys}"
        )
    others = stored.readers - find_all_keys(spec).keys()
    save_key_file_status(options, record, "opens elsewhere" if others or stored.for_passphrases else "opens here")


def replace_key_passphrase(options: Options, record: Record) -> None:
    """Rewrite the key file so that only the current passphrase and the SSH keys open it. A failure is a warning."""
    if not record.document.get("spec", {}).get("backup", {}).get("to") or not get_keyring(record) or lacks_private_key(record):
        return
    from sloth.backup.catalogue import open_backup_location
    from sloth.config.load import load_recorded_spec
    from sloth.runtime.find_backup_unlock_keys import find_state_passphrase
    from sloth.state.backup_key_file import read_own_key_file, update_key_file

    try:
        location = open_backup_location(options, load_recorded_spec(record.document).spec)
        if (stored := read_own_key_file(location, record)).keys:
            update_key_file(
                location, record, team=stored.team, own=(), passphrase=find_state_passphrase(options), only_passphrase=True
            )
    except Interrupted:
        raise
    except SlothError as error:
        problem = f"the old passphrase may still open the key file beside the backups: {error.summary}"
        options.user.warn(f"{problem}; next: sloth certs rotate --backup-key")
