"""Tells the user about a backup's flaws and the risks of restoring it, and asks for confirmation."""

from __future__ import annotations

from collections.abc import Sequence

from sloth.backup.catalogue import search_catalogue
from sloth.backup.integrity import describe_larger_older_backup
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import Manifest
from sloth.backup.state_entries import UnfinishedRestore
from sloth.cluster.check_imported_state import describe_unrecorded_nodes
from sloth.model.text_formatting import format_timestamp
from sloth.runtime.confirmation import confirm_data_loss
from sloth.runtime.run_context import RunContext

_WITHOUT_UNRECORDED = (
    "the restore keeps only the nodes of this spec, and their volumes. To keep them all, first run: sloth state refresh"
)


def describe_backup_state(
    context: RunContext, location: BackupLocation, manifest: Manifest | None, *, named: bool
) -> tuple[str, list[str]]:
    """Return the backup's state, and sentences about its flaws and about newer backups that cannot be used."""
    if manifest is None:
        return "", []
    rows = search_catalogue(location, manifest.cluster, context.record, named=manifest.name).read_all()
    chosen = next(row for row in rows if row.name == manifest.name)
    passed_over = [row for row in rows if row.taken > chosen.taken and row.problem and not named]
    flaws = [f"{row.name} is {row.shown_state}: {'; '.join(row.reasons)}" for row in (*passed_over, chosen) if row.reasons]
    if newer := next((row for row in rows if row.has_newer_key), None):
        flaws.append(f"{newer.problem}. The cluster gets a fresh key, which no export has: sloth state export FILE")
    stale = [chosen] if named else [row for row in rows if row.taken > chosen.taken]
    flaws += [f"{row.name} is {row.superseded}" for row in stale if row.superseded][:3]
    for stored in chosen.copies:
        flaws += [*stored.notes, *describe_larger_older_backup(stored, rows, of_former=False)]
    return chosen.state, flaws


def warn_of_unrecorded_nodes(context: RunContext, *, going_on: bool) -> None:
    """Warn of nodes that an imported state lacks."""
    for text in () if going_on else describe_unrecorded_nodes(context, _WITHOUT_UNRECORDED):
        context.warn(text)


def announce_risks(
    context: RunContext,
    request: UnfinishedRestore,
    manifest: Manifest | None,
    flaws: Sequence[str],
    risks: Sequence[str],
    *,
    asks: bool,
) -> None:
    """Show the risks before the first change: in the confirmation prompt if `asks` is set, or else as warnings."""
    if asks:
        _confirm_restore(context, request, manifest, [*flaws, *risks])
        return
    for risk in (*flaws, *risks):
        context.options.user.warn(risk)


def _confirm_restore(
    context: RunContext, request: UnfinishedRestore, manifest: Manifest | None, flaws: Sequence[str] = ()
) -> None:
    """Show what will be lost, and continue only after the cluster's name was typed. Raises UsageError."""
    cluster = context.loaded.spec.name
    others = [x.name for x in context.record.leases if x.role == "control-plane" and x.name != request.node]
    if manifest is None:
        text = (
            f"etcd of {cluster} will continue with {request.node} alone. Data that only {', '.join(others) or 'others'} "
            "had is lost; those that still run move their copies aside, and rejoin.\nDo this only if most members are lost for "
            "good: none may return later with its old data."
        )
    else:
        when = format_timestamp(manifest.taken)
        text = (
            f"All control planes of {cluster} will be stopped, and its data replaced with that of {when}. "
            "Later changes are lost; the current data is backed up if "
            "readable, and moved aside."
        ) + (" Its volumes are put back where a node lacks their data." if manifest.volumes else " It has no volumes.")
    confirm_data_loss(context.options.user, cluster, "\n".join([*flaws, text]))
