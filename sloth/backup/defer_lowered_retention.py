"""Remembers the previous retention policy after the spec lowers `keep`, until a user prunes with the new policy.

A commit alone therefore deletes no backups.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import fields, replace
from typing import Any

from sloth.backup.state_entries import get_keyring, has_backups
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import KeepSpec

_KEY = "former_keep"
_IMPORTED_KEY = "imported_keep"
Policy = Mapping[str, int]


def get_confirmed_policy(record: Record, wanted: Policy) -> dict[str, int]:
    """Return the policy for an unattended prune. It keeps whatever the spec, the applied spec or an earlier spec would keep."""
    policies = [wanted, _read_retention_policy(record.document), record.backup.get(_KEY, wanted)]
    keeps_all = not all(any(policy.values()) for policy in policies)
    return {field.name: 0 if keeps_all else max(policy.get(field.name, 0) for policy in policies) for field in fields(KeepSpec)}


def with_previous_retention(record: Record, document: Mapping[str, Any]) -> Record:
    """Return the state with the current retention policy saved, if the new spec in `document` keeps fewer backups."""
    if not record.document or not has_backups(record):
        return record
    wanted = _read_retention_policy(document)
    agreed = get_confirmed_policy(record, wanted)
    if agreed == wanted:
        # A policy that keeps everything for a while must not erase the note.
        return without_previous_retention(record) if any(wanted.values()) else record
    return replace(record, backup={**record.backup, _KEY: agreed})


def without_previous_retention(record: Record) -> Record:
    return replace(record, backup={key: value for key, value in record.backup.items() if key != _KEY})


def with_imported_retention(record: Record) -> Record:
    """Return the state with the retention policy of an export that has no run history marked as imported.

    Nothing in the cluster shows whether a later spec kept more backups.
    """
    policy = _read_retention_policy(record.document)
    if not get_keyring(record) or not any(policy.values()):
        return record
    return replace(record, backup={**record.backup, _IMPORTED_KEY: policy})


def is_imported_retention(record: Record, policy: Policy) -> bool:
    """Return whether `policy` came from an export, and no user has confirmed it since."""
    return bool(record.backup.get(_IMPORTED_KEY) == dict(policy))


def without_imported_retention(record: Record) -> Record:
    return replace(record, backup={key: value for key, value in record.backup.items() if key != _IMPORTED_KEY})


def _read_retention_policy(document: Mapping[str, Any]) -> dict[str, int]:
    written = ((document.get("spec") or {}).get("backup") or {}).get("keep") or {}
    return {field.name: int(written.get(field.name) or 0) for field in fields(KeepSpec)}
