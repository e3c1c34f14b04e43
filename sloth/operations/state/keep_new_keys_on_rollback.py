"""Prevents a state rollback from restoring replaced keys, because the nodes are not rolled back with the state.

The state store does the same for the SSH key and the backup key, where the keys themselves show which key is newer.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime

from sloth.backup.rollback import get_rollback_point, with_rollback_point
from sloth.backup.state_entries import get_unfinished_restore, is_unchecked_import, with_unfinished_restore
from sloth.backup.track_offboarding_progress import find_offboarding, with_offboarding
from sloth.contracts.state_backend_protocols import StoredState
from sloth.errors import StateError
from sloth.model import missed_changes, secrets_at_rest_key_rotation
from sloth.model.join_token_rotation import begin_token_rotation
from sloth.model.lost_node_hints import REFRESH
from sloth.model.saved_cluster_state import Record
from sloth.model.text_formatting import format_short_list
from sloth.runtime.build_ssh_logins import generate_mesh_seed
from sloth.state.keep_ssh_key_on_rollback import with_newer_ssh_keys

_MISSED_ROTATIONS = (missed_changes.BACKUP_KEY, missed_changes.CERTIFICATES, missed_changes.MESH_KEY, missed_changes.POD_TOKENS)


def with_later_keys(record: Record, state: StoredState, warn: Callable[[str], None]) -> Record:
    """Return `record` with the keys of the later revisions. Raises StateError."""
    revisions, unreadable = _read_later_revisions(record, state)
    for later in reversed(revisions):
        is_behind = later.history != record.history and record.history.follows(later.history)
        may_be_older = is_behind or (is_unchecked_import(later) and later.imported_at != record.imported_at)
        record = _with_newer_keys(record, later) if may_be_older else _with_all_later_keys(record, later)
        if later.history and not is_behind:  # else the next command would catch up, and so undo the rollback
            record = replace(record, history=later.history, applied_files=later.applied_files)
    if unreadable < 2 or not record.founded:  # one save cannot both finish a rotation and replace its key
        return record
    warn(f"{unreadable} later revisions cannot be read, and may have newer keys: run `{REFRESH}`")
    if record.authorities or record.join_tokens or record.service_account_key:
        warn("the unfinished rotation in this state is not resumed: if it was never finished, start it again")
        record = record.with_rotation(record.rotated_at, authorities=None, join_tokens=None, service_account_key=None)
    return replace(record, imported_at=int(time.time()))


def with_newer_rotations(record: Record, other: Record | None) -> Record:
    """Copy the key rotations from `other`, if `other` belongs to the same cluster and has a later rotation step."""
    if other and other.mesh_seed == record.mesh_seed and other.rotated_at > record.rotated_at:
        return _with_rotations(record, other)
    return record


def with_fresh_join_tokens(record: Record) -> Record:
    """Restart an export's unfinished rotation of join tokens, because a later rotation may have replaced its tokens."""
    if not record.join_tokens:
        return record
    return replace(record, join_tokens=begin_token_rotation(datetime.now(UTC), generate_mesh_seed()).dump())


def describe_key_changes(record: Record, present: Record | None) -> list[str]:
    """Warn of machines that `up` would move to the SSH key of `present`, which may be the record of a trial restore."""
    if present is None:
        return []
    merged = with_newer_ssh_keys(record, present)
    names = [name for name, node in merged.nodes.items() if node.ssh_key and node.ssh_key != present.node(name).ssh_key]
    if not names or merged.ssh_public_key == record.ssh_public_key:
        return []
    return [
        f"the present state has a newer SSH key. If the earlier machines of {format_short_list(sorted(names))} still exist, "
        "the next `up` moves them to that key, and other copies of the state stop opening them. "
        "To keep their key, import their export with --state-dir and an empty directory"
    ]


def describe_restarted_rotation(exported: Record, saved: Record) -> list[str]:
    """Warn that an import has left a rotation of join tokens to be done."""
    if not (exported.join_tokens and saved.join_tokens):
        return []
    return ["the export was made during a rotation of join tokens: finish it with `sloth certs rotate --join-tokens`"]


def _read_later_revisions(record: Record, state: StoredState) -> tuple[list[Record], int]:
    """Return the later revisions, newest first, down to the first that is not an unchecked import.

    Also return how many revisions in between cannot be decrypted.
    """
    revisions = []
    unreadable = 0
    for version in state.versions():
        if version.revision == record.revision:
            break
        sealed = state.sealed(0 if version.current else version.revision)
        try:
            later = state.opened(sealed, f"revision {version.revision}")
        except StateError:
            unreadable += 1
            continue
        if later.mesh_seed != record.mesh_seed:  # another cluster of this name
            continue
        revisions.append(later)
        if version.verb != "state import" and not is_unchecked_import(later):
            break
    return revisions, unreadable


def _with_all_later_keys(record: Record, later: Record) -> Record:
    record = replace(_with_rotations(record, later), encryption=later.encryption)
    # An earlier goal would delete machines that have been replaced since, or that the user has kept.
    unknown = {lease.name for lease in later.leases}.difference(lease.name for lease in record.leases)
    record = replace(record, goal=later.goal.without(unknown) if later.goal else None)
    # A restore changes these keys too, and its way back holds the former ones.
    record = with_rollback_point(with_unfinished_restore(record, get_unfinished_restore(later)), get_rollback_point(later))
    return _with_node_keys(record, later, list(record.nodes))


def _with_newer_keys(record: Record, imported: Record) -> Record:
    """Take only the keys that are provably newer: the rollback may undo the import of an outdated export."""
    record = with_newer_rotations(record, imported)
    if _rank_encryption(imported) > _rank_encryption(record):
        record = replace(record, encryption=imported.encryption)
    same = [name for name, node in record.nodes.items() if imported.node(name).host_keys == node.host_keys]
    rotated = [name for name in same if imported.node(name).mesh_rotations > record.node(name).mesh_rotations]
    return _with_node_keys(record, imported, rotated)


def _rank_encryption(record: Record) -> tuple[int, bool]:
    """Return a sort key for the Secrets encryption: the newest key's serial, then whether the older keys are removed."""
    found = secrets_at_rest_key_rotation.parse(record.encryption) or secrets_at_rest_key_rotation.Encryption()
    return found.serial, len(found.keys) <= 1


def _with_rotations(record: Record, later: Record) -> Record:
    return replace(
        with_offboarding(record, find_offboarding(later)),
        authorities=later.authorities,
        join_tokens=later.join_tokens,
        service_account_key=later.service_account_key,
        rotated_at=later.rotated_at,
        kubeconfig=later.kubeconfig,
    )


def _with_node_keys(record: Record, later: Record, names: list[str]) -> Record:
    """Copy the nodes' mesh keys and pending rotations from `later`.

    A node that has left is not a peer until sloth has read its key.
    """
    changes = {}
    for name in names:
        before, now = record.node(name), later.node(name)
        waiting = {what: value for what, value in before.missed.items() if what not in _MISSED_ROTATIONS}
        waiting |= {what: value for what, value in now.missed.items() if what in _MISSED_ROTATIONS}
        key = now.mesh_public_key if before.was_reached else ""  # a key would vouch for a login that was never tried
        changes[name] = {"mesh_public_key": key, "mesh_rotations": now.mesh_rotations, "missed": waiting}
    return record.with_nodes(changes)
