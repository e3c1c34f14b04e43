"""Fetches the newest state from the control plane, or from a backup if no node provides the state."""

from __future__ import annotations

import tarfile
import time
from contextlib import nullcontext, suppress
from dataclasses import dataclass, replace
from pathlib import Path

from sloth.backup.catalogue import choose_backup
from sloth.backup.manifest import Manifest
from sloth.backup.names import ARCHIVE
from sloth.backup.rollback import with_rollback_point
from sloth.backup.state_entries import (
    get_full_run_history,
    get_keyring,
    get_unfinished_restore,
    list_deleted_cluster_ids,
    with_unfinished_restore,
)
from sloth.backup.track_offboarding_progress import without_backup_step
from sloth.cluster.takeover.update_imported_files import FolderUpdate, plan_directory_update
from sloth.config.load import Loaded, load_recorded_spec
from sloth.contracts.state_backend_protocols import hold_lock
from sloth.errors import KubernetesError, SlothError, StateError
from sloth.files.atomic_write import explain_read_errors
from sloth.model.cluster_id import get_cluster_id
from sloth.model.command_preconditions import LOOKUP
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.node_setup.state_copy import STATE_FILE, format_spec_archive_name
from sloth.runtime.find_version_lock_file import spec_folder
from sloth.runtime.load_spec_and_state import data_root, peek_record, state_of
from sloth.runtime.open_backup_files import open_decrypted_file
from sloth.runtime.open_backup_location import open_location
from sloth.runtime.refuse_forged_backups import require_trusted_backup
from sloth.runtime.run_context import RunContext, run_context
from sloth.runtime.state_sync.adopt_newer_replica import adopt_replica, is_descendant
from sloth.runtime.state_sync.replica_checks import list_new_effects
from sloth.runtime.state_sync.replica_format import unpack_replica
from sloth.runtime.volume_backups import require_backup_key
from sloth.state.export_file import Export
from sloth.state.remember_imported_files import ImportNote, read_import_note, write_import_note

_IN_ARCHIVE = "state-copy/"


@dataclass(frozen=True, kw_only=True)
class Takeover:
    """A pending update of this computer's state or imported files, taken from the cluster or from a backup."""

    source: str  # a backup's name, or "the cluster"
    record: Record
    copy: Export | None  # None if this computer already has the state
    folder: FolderUpdate | None
    effects: list[str]  # the new effects that the fetched state would have on this computer

    def describe(self) -> str:
        lines = self.folder.lines if self.folder else []
        files = ". Its files take the place of the imported ones:" if lines else ""
        effects = [f"on this computer, it {effect}" for effect in self.effects]
        return "\n".join([f"{self.source} has a newer state, after {self.record.history.describe()}{files}", *lines, *effects])

    def apply(self, options: Options, verb: str) -> None:
        """Save the state, then the files, and then the import marker. Raises SlothError.

        This order ensures that a partial update, left by a killed run, still counts as outdated.
        """
        name, history = self.record.cluster, self.record.history
        state = state_of(options, name)
        with hold_lock(state, verb):
            own = state.load()
            if self.copy and own and is_descendant(self.record, own):
                adopt_replica(options, state, self.copy, asks=True)
                options.user.notify(f"{name}: took the state from {self.source}, after {history.describe()}")
            if self.folder:
                self.folder.apply()
                document = load_recorded_spec(self.record.document).raw
                note = ImportNote(files=self.folder.digests, document=document, run=history.last, saves=history.saves)
                write_import_note(data_root(options), name, note)


def find_newer_state(options: Options, loaded: Loaded, backup: str = "", *, allowed: bool | None = None) -> Takeover | None:
    """Look for a state that is newer than the local state. Raises SlothError.

    `backup` is a backup's name, or "" for the newest backup. `allowed` is passed to `require_trusted_backup`.
    """
    own = peek_record(options, loaded.spec.name)
    if own is None or own.managed or get_unfinished_restore(own):
        return None
    # Only the keys are left after `down`, and a new computer gets only the keys from the key file.
    has_only_keys = not own.founded and bool(list_deleted_cluster_ids(own) or (get_keyring(own) and not get_cluster_id(own)))
    if not (get_cluster_id(own) or list_deleted_cluster_ids(own) or has_only_keys):
        return None
    note = read_import_note(data_root(options), own.cluster)
    if (note is None or has_only_keys) and not _is_behind_backup(options, loaded, own, backup):
        return None
    manifest, copy, files = None, None, None
    # Open the run as a restore, because a state without nodes would otherwise insist on fetching the state from the nodes in
    # sloth.lock.
    command = replace(LOOKUP, lifecycle="restores") if has_only_keys else LOOKUP
    with run_context(options, loaded, command, lock=False, quiet=True) as context:
        # Prefer the cluster to the backups, because a trial restore onto other machines continues the same history.
        context.guard.ask_cluster()
        if context.guard.has_seen_copy:
            own = state_of(options, own.cluster).load() or own
            files = context.guard.fetch_files(own.applied_files) if note else None
        elif manifest := _choose_newer_backup(options, loaded, own, note, backup):
            copy, files = _read_state_from_backup(context, manifest, allowed=allowed)
    if copy and manifest and not (is_descendant(copy.record, own) or is_descendant(own, copy.record)):
        options.user.warn(f"the state in {manifest.name} has not grown from that of this computer, which stays")
        return None
    if copy and is_descendant(own, copy.record):
        copy = None
    record, folder = copy.record if copy else own, None
    if note and spec_folder(loaded) and record.document and (record.history.last, record.history.saves) != (note.run, note.saves):
        with explain_read_errors(Path()):
            folder = plan_directory_update(loaded, note, record, files, keeps_location=not context.guard.has_seen_copy)
        for text in folder.warnings:
            options.user.warn(text)
    source = manifest.name if manifest else "the cluster"
    effects = list_new_effects(options, copy, own) if copy else []
    return Takeover(source=source, record=record, copy=copy, folder=folder, effects=effects) if copy or folder else None


def _is_behind_backup(options: Options, loaded: Loaded, record: Record, backup: str) -> bool:
    with nullcontext() if backup else suppress(SlothError):  # a restore reports the error later, when it selects a backup
        return _choose_newer_backup(options, loaded, record, None, backup) is not None
    return False


def _choose_newer_backup(
    options: Options, loaded: Loaded, record: Record, note: ImportNote | None, backup: str
) -> Manifest | None:
    """Return the backup's manifest if the backup has a newer state than the local state or the imported files, or else None."""
    if not get_keyring(record):
        return None
    known = get_full_run_history(record)
    if note:
        ids = known.ids[: known.ids.index(note.run) + 1] if note.run in known.ids else ()
        known = replace(known, ids=ids, saves=note.saves)
        # An exported state cannot tell whether a later restore onto other machines was only a trial.
        record = replace(record, imported_at=int(time.time()))
    manifest = choose_backup(open_location(options, loaded), record.cluster, record, backup, certain=True)
    return None if known.includes(manifest.state_run, manifest.state_saves) else manifest


def _read_state_from_backup(
    context: RunContext, manifest: Manifest, *, allowed: bool | None
) -> tuple[Export | None, Export | None]:
    """Read the state and the spec files from a backup."""
    location, title = open_location(context.options, context.loaded), f"the state in {manifest.name}"
    require_trusted_backup(context.options, location, context.record, manifest, allowed=allowed)
    key = require_backup_key(context, manifest)
    with open_decrypted_file(
        context, location, manifest.name + ARCHIVE, sha256=manifest.archive_sha256, key=key, title=title
    ) as (
        plain,
        _,
    ):
        packed = read_state_replica_files(plain, manifest.name)
    try:
        copy = unpack_replica(packed.get(STATE_FILE, b""), manifest.name)
        line = packed.get(format_spec_archive_name(copy.record.applied_files))
        files = unpack_replica(line, manifest.name) if line else None
    except StateError as error:
        if error.code != "state/damaged":
            raise
        # The backup's other data may still be intact.
        context.options.user.warn(f"{error.summary}, so that of this computer stays")
        return None, None
    # A scheduled backup may have run during a restore. Clear that restore, so that it does not resume unexpectedly.
    return replace(copy, record=without_backup_step(with_rollback_point(with_unfinished_restore(copy.record, None), None))), files


def read_state_replica_files(archive: Path, backup: str) -> dict[str, bytes]:
    """Return the last line of each file of the state replica in a backup archive."""
    found = {}
    try:
        with tarfile.open(archive, "r|gz") as members:
            for member in members:
                if member.isfile() and member.name.startswith(_IN_ARCHIVE) and (stream := members.extractfile(member)):
                    found[member.name.removeprefix(_IN_ARCHIVE)] = stream.read().rstrip().rpartition(b"\n")[2]
    except tarfile.TarError as error:
        raise KubernetesError("backup/damaged", f"cannot read {backup}: {error}", hint="sloth backup list") from error
    return found
