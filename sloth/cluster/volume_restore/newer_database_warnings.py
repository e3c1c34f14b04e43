"""Warns when a restore leaves a database with newer data than the restored files in the same namespace."""

from __future__ import annotations

import time
from collections.abc import Sequence
from dataclasses import replace

from sloth.backup.wal.recovery_target import format_recovery_target
from sloth.cluster.volume_restore.backup_choice import Copies
from sloth.cluster.volume_restore.request_and_result_types import ClaimResult
from sloth.model.text_formatting import format_age


def describe_newer_databases(results: Sequence[ClaimResult], copies: Copies) -> dict[str, list[str]]:
    """Map each restored PVC that holds files to a warning for each database in its namespace that has newer data."""
    restored = {result.claim: result for result in results if result.is_restored}
    manifests = [copies.find_manifest(backup) for backup in sorted({result.backup for result in restored.values()})]
    stored = [copy for manifest in manifests if manifest for copy in manifest.volumes]
    databases = {copy.claim: copy for copy in reversed(stored) if copy.log}
    notes: dict[str, list[str]] = {}
    for files in restored.values():
        if files.claim in databases or not any(copy.claim == files.claim for copy in stored):
            continue
        for claim, base in databases.items():
            rows = restored[claim].taken if claim in restored else int(time.time())
            matching = max(files.taken, base.log_since)
            if claim.partition("/")[0] == files.claim.partition("/")[0] and rows > matching:
                gap = f"the rows of {claim} are {format_age(rows - files.taken)} newer than the files of {files.claim}"
                command = f"sloth volumes restore {claim} --at {format_recovery_target(matching)}"
                notes.setdefault(files.claim, []).append(f"{gap}; to take the database back to the files: {command}")
    return notes


def with_newer_database_warnings(results: Sequence[ClaimResult], copies: Copies) -> list[ClaimResult]:
    """Add a warning to the notes of each restored PVC whose namespace has a database with newer data."""
    notes = describe_newer_databases(results, copies)
    return [replace(result, notes=(*result.notes, *notes.get(result.claim, ()))) for result in results]
