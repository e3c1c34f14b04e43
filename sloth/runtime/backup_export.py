"""Decides whether a cluster's backups could be decrypted without this machine."""

from __future__ import annotations

import os
import time
from contextlib import suppress
from pathlib import Path
from shlex import quote
from typing import Literal

from sloth.backup.state_entries import has_backups, lacks_private_key
from sloth.files.data_and_cache_directories import cluster_dir
from sloth.model.common_command_options import Options
from sloth.model.outdated_state_export import ExportGap
from sloth.model.saved_cluster_state import Record
from sloth.object_store.parse_state_url import parse_url
from sloth.runtime.load_spec_and_state import data_root
from sloth.state.backends import find_local_address
from sloth.state.passphrase import uses_generated_key
from sloth.state.remember_last_export import BACKUP_KEY_PART, read_export_note


def find_export_gap(options: Options, record: Record) -> ExportGap | None:
    """Describe what a recovery without this machine would lack. Return None if nothing is missing or there are no backups.

    Reads only local files, and raises nothing.
    """
    if not has_backups(record) or lacks_private_key(record) or _has_key_elsewhere(options, record):
        return None
    note = read_export_note(data_root(options), record.cluster)
    hint = build_export_command(options, record.cluster)
    if note is None:
        text = f"the only key to the backups of {record.cluster} is on this machine"
        return ExportGap(kind="missing", text=text, hint=hint)
    lacking = note.list_missing_parts(record)
    if not lacking:
        return None
    day = time.strftime("%Y-%m-%d", time.gmtime(note.at))
    text = f"the export of {day} ({note.file}) is outdated; changed since: {', '.join(lacking)}"
    return ExportGap(kind="outdated", text=text, hint=hint)


def has_unexported_key(options: Options, record: Record) -> bool:
    """Whether a backup key may be lost with this machine."""
    if _has_key_elsewhere(options, record):
        return False
    note = read_export_note(data_root(options), record.cluster)
    return note is None or BACKUP_KEY_PART in note.list_missing_parts(record)


def build_export_command(options: Options, cluster: str) -> str:
    """Return the command for a new state export. The file name contains the time, because an export overwrites no file."""
    state = f" --state {quote(options.state)}" if options.state and options.state != os.environ.get("SLOTH_STATE") else ""
    return f"sloth state export {cluster}-{time.strftime('%Y%m%d-%H%M%S', time.gmtime())}.sloth --cluster {cluster}{state}"


def save_key_file_status(options: Options, record: Record, status: Literal["pending", "opens here", "opens elsewhere"]) -> None:
    """Save the status of the key file that is stored with the backups. If saving fails, `sloth status` just keeps warning."""
    with suppress(OSError):
        _get_key_status_path(options, record).write_text(status, encoding="utf-8")


def read_key_file_status(options: Options, record: Record) -> str:
    """Return the noted status, or "" if this computer has never tried to store the key file."""
    try:
        return _get_key_status_path(options, record).read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""


def _get_key_status_path(options: Options, record: Record) -> Path:
    return cluster_dir(data_root(options), record.cluster) / "key-file-status"


def _has_key_elsewhere(options: Options, record: Record) -> bool:
    status = read_key_file_status(options, record)
    is_stored = status == "opens elsewhere" if status else record.is_fetched  # a fetched key came from another computer
    return is_stored or _is_state_usable_elsewhere(options, record.cluster)


def _is_state_usable_elsewhere(options: Options, cluster: str) -> bool:
    """Whether the state is on another machine, and opens with a key service or with a passphrase of the user's own."""
    address = options.state or find_local_address(data_root(options), cluster)
    if not address or not parse_url(address).is_elsewhere():  # the record was read from it
        return False
    has_service = os.environ.get("SLOTH_SECRETS_PROVIDER", "passphrase").strip() != "passphrase"
    return has_service or not uses_generated_key(data_root(options))
