"""Describes what older backups have that the chosen backup lacks: after a loss, the schedule backs up only what is left."""

from __future__ import annotations

from collections import defaultdict

from sloth.backup.state import StoredCopy, describe_fuller_copy, good_copies
from sloth.cluster.claims.copies import Copies
from sloth.model.words import name_some
from sloth.operations.backup.namespace.manifests import CLAIM, UNFINISHED, kind_of, labels_of
from sloth.operations.backup.namespace.plan import Plan
from sloth.operations.backup.namespace.saved import Saved


def describe_earlier(saved: Saved, plan: Plan, copies: Copies) -> list[str]:
    """Return a hint for each way to get earlier data.

    `copies` are the volume backups of the chosen backup, then of older backups.
    """
    newest: dict[str, StoredCopy] = {}
    for stored in good_copies(copies.rows):
        if stored.copy.claim.startswith(f"{saved.name}/"):
            newest.setdefault(stored.copy.claim.partition("/")[2], stored)
    lines = []
    for entry in (entry for entry in plan.entries if kind_of(entry.saved) == CLAIM):
        own = newest.pop(entry.saved["metadata"]["name"], None)
        if entry.action == "keep" and UNFINISHED not in labels_of(entry.live or entry.saved):
            lines.append(f"{entry.name} exists and keeps its present data{_offer_copy(own, copies)}")
    absent = defaultdict(list)
    for name, stored in newest.items():
        absent[stored.manifest.name].append(name)
    for backup, names in absent.items():
        lines.append(f"{saved.manifest.name} lacks the PVC {name_some(names)}; an older backup has it: {_try(saved, backup)}")
    older = next((row.name for row in copies.rows[1:] if row.manifest and not row.superseded), "")
    if older and not absent and all(entry.action in ("keep", "omit") for entry in plan.entries):
        lines.append(f"nothing of {saved.manifest.name} is missing; if it was made after the loss: {_try(saved, older)}")
    return lines


def _offer_copy(stored: StoredCopy | None, copies: Copies) -> str:
    if stored is None:
        return ""
    newest = f"for that of the backup: sloth volumes restore {stored.copy.id} --backup {stored.manifest.name}"
    return f"; {(describe_fuller_copy(stored, copies.rows) or [newest])[0]}"


def _try(saved: Saved, backup: str) -> str:
    return f"sloth backup restore {backup} --namespace {saved.name} --dry-run"
