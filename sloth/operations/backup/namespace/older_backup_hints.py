"""Describes the data that older backups contain and the chosen backup lacks.

After a data loss, scheduled backups contain only the remaining data.
"""

from __future__ import annotations

from collections import defaultdict

from sloth.backup.integrity import StoredVolumeBackup, describe_larger_older_backup, list_intact_volume_backups
from sloth.cluster.volume_restore.backup_choice import Copies
from sloth.model.text_formatting import format_short_list
from sloth.operations.backup.namespace.build_restore_manifests import CLAIM, UNFINISHED, kind_of, labels_of
from sloth.operations.backup.namespace.plan_restore import Plan
from sloth.operations.backup.namespace.read_from_backup import SavedNamespace


def describe_older_backups(saved: SavedNamespace, plan: Plan, copies: Copies) -> list[str]:
    """Return a hint for each way to get earlier data.

    `copies` are the volume backups of the chosen backup, then of older backups.
    """
    newest: dict[str, StoredVolumeBackup] = {}
    for stored in list_intact_volume_backups(copies.rows):
        if stored.copy.claim.startswith(f"{saved.name}/"):
            newest.setdefault(stored.copy.claim.partition("/")[2], stored)
    lines = []
    for entry in (entry for entry in plan.entries if kind_of(entry.saved) == CLAIM):
        own = newest.pop(entry.saved["metadata"]["name"], None)
        if entry.action == "keep" and UNFINISHED not in labels_of(entry.live or entry.saved):
            lines.append(f"{entry.name} exists and keeps its present data{_suggest_volume_restore(own, copies)}")
    absent = defaultdict(list)
    for name, stored in newest.items():
        absent[stored.manifest.name].append(name)
    for backup, names in absent.items():
        lines.append(
            f"{saved.manifest.name} lacks the PVC {format_short_list(names)}; "
            f"an older backup has it: {_format_dry_run_command(saved, backup)}"
        )
    older = next((row.name for row in copies.rows[1:] if row.manifest and not row.superseded), "")
    if older and not absent and all(entry.action in ("keep", "omit") for entry in plan.entries):
        lines.append(
            f"nothing of {saved.manifest.name} is missing; if it was made after the loss: {_format_dry_run_command(saved, older)}"
        )
    return lines


def _suggest_volume_restore(stored: StoredVolumeBackup | None, copies: Copies) -> str:
    if stored is None:
        return ""
    newest = f"for that of the backup: sloth volumes restore {stored.copy.id} --backup {stored.manifest.name}"
    return f"; {(describe_larger_older_backup(stored, copies.rows) or [newest])[0]}"


def _format_dry_run_command(saved: SavedNamespace, backup: str) -> str:
    return f"sloth backup restore {backup} --namespace {saved.name} --dry-run"
