"""Finds reasons why nobody can tell which backups have the cluster's data. They stop whatever would take the newest."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby

from sloth.backup.lineage import Lineages
from sloth.backup.manifest import Manifest
from sloth.backup.place import Place
from sloth.backup.state import Row
from sloth.errors import KubernetesError


def find_ambiguity(rows: Sequence[Row], lineages: Lineages) -> str:
    """Return the first reason, or "". `rows` are newest first."""
    if newer := next((row for row in rows if row.has_newer_key), None):
        return newer.problem
    if lineages.unreadable:
        return f"{lineages.unreadable[0]}, the note of a restore, is damaged or was not sealed by this record's owner"
    manifests = [row.contents for row in rows if row.contents and not row.is_unvouched]
    if doubt := _doubt_rehearsal(manifests, lineages):
        return doubt
    # Without its note, a restore shows as two lineages that upload in turn.
    turns = [lineage for lineage, _ in groupby(row.contents.lineage for row in rows if row.contents and not row.superseded)]
    for position, lineage in enumerate(turns):
        rest = turns[position + 1 :]
        if lineage in rest and not {lineage, *rest[: rest.index(lineage)]} <= lineages.named:
            return "backups of two different clusters alternate, and the note of the restore between them was not found"
    return ""


def _doubt_rehearsal(manifests: Sequence[Manifest], lineages: Lineages) -> str:
    """Name the two candidates, if it matters whether a restore onto other machines was a recovery or a rehearsal."""
    if not lineages.elsewhere or not manifests:
        return ""
    last = max(lineages.elsewhere, key=lambda each: each.at)
    moved = {lineage.id for lineage in lineages.elsewhere}
    at_home = Lineages([each for each in lineages.known if each.id not in moved], rivals=moved, void=lineages.void)
    stayed = (each.name for each in manifests if each.lineage not in moved and not at_home.is_of_rival(each))
    stale = {each.name for each in manifests if at_home.find_successor(each)}
    if_rehearsal = next((name for name in stayed if name not in stale), "gone")
    source = last.source or next((each.name for each in manifests if not lineages.find_successor(each)), "gone")
    if_recovery = next((each.name for each in manifests if each.lineage == last.id), source)
    if if_rehearsal == if_recovery and not any(each.lineage in moved for each in manifests):
        return ""
    return f"a restore onto other machines may have been a rehearsal: if so, the newest is {if_rehearsal}, and else {if_recovery}"


def require_unambiguous(rows: Sequence[Row], lineages: Lineages, place: Place, *, restoring: bool = False) -> None:
    """Raise KubernetesError `backup/which` if there is a reason."""
    reason = find_ambiguity(rows, lineages)
    newest = next((row.contents for row in rows if row.contents and not row.is_unvouched), None)
    if not reason and restoring and newest and newest.lineage in lineages.rivals:
        reason = f"{newest.name} is of a cluster that another copy of the record has restored onto other machines"
    if reason:
        raise KubernetesError(
            "backup/which",
            f"cannot tell which backup is the newest: {reason}",
            detail="name a backup (volumes: --backup NAME)\n`sloth explain backup/which` says how to end the doubt",
            where=place.address,
            hint="sloth backup list",
        )
