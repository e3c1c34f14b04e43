"""Implements `sloth backup prune`."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from contextlib import nullcontext, suppress
from dataclasses import replace

from sloth.backup.catalogue import delete_backups, open_backup_location, read_catalogue, require_mounted
from sloth.backup.choose_most_current_backup import require_unambiguous
from sloth.backup.defer_lowered_retention import (
    get_confirmed_policy,
    is_imported_retention,
    without_imported_retention,
    without_previous_retention,
)
from sloth.backup.detect_replaced_backups import list_expected_files, pin_reported_digests
from sloth.backup.detect_vanished_backups import Inventory, describe_vanished
from sloth.backup.full_backups import sort_for_deletion
from sloth.backup.integrity import Row, check_backup_files, list_intact_volume_backups, record_damage
from sloth.backup.location import BackupLocation
from sloth.backup.pruning import PruningPlan, keep_backups_of_old_keys, keep_displaced_backups, plan_pruning
from sloth.backup.retention import build_retention_policy
from sloth.backup.state_entries import build_missing_key_error, get_keyring, lacks_private_key
from sloth.backup.wal.pruning import find_range_starts, prune_wal
from sloth.config.load import Loaded
from sloth.contracts.state_backend_protocols import State
from sloth.errors import StateError
from sloth.managed.unsupported_commands import NO_BACKUP, refuse_managed
from sloth.model.command_preconditions import LOOKUP
from sloth.model.common_command_options import Options, Outcome
from sloth.model.overridable_refusal import Waiver
from sloth.model.saved_cluster_state import Record
from sloth.model.text_formatting import format_short_list, pluralize
from sloth.operations.backup.phase_list_uploaded_backups import ask_for_sent
from sloth.operations.backup.prune_damage_check import find_damage
from sloth.runtime.backup_export import has_unexported_key
from sloth.runtime.confirmation import confirm
from sloth.runtime.load_newest_state import load_newest_record
from sloth.runtime.load_spec_and_state import data_root, load_selected_spec, state_of
from sloth.runtime.run_context import run_context
from sloth.runtime.state_sync.refuse_outdated_spec import describe_edit, find_undone_edits, make_prefix_scope
from sloth.state.remember_imported_files import read_import_note

IMPORTED_KEEP = "spec.backup.keep is that of an imported export, and a later spec may have kept more"
_OLDER_SPEC = "backups that the applied spec keeps stay too, because this one is older than"


def prune_backups(
    options: Options, *, yes: bool, dry_run: bool, forget: Sequence[str] = (), trust_import: bool = False, spare: bool = False
) -> Outcome:
    """Delete the backups that retention does not keep. `spare` keeps the backups that a flood of new backups may have displaced.

    Raises SlothError.
    """
    loaded = load_selected_spec(options)
    spec = loaded.spec
    refuse_managed(spec, NO_BACKUP)
    may_be_outdated = not trust_import and _is_import_unconfirmed(options, loaded)
    location = open_backup_location(options, spec)
    state = state_of(options, spec.name)
    sent = ask_for_sent(options, loaded, load_newest_record(options, loaded))
    record = state.load() or Record(cluster=spec.name)
    policy = build_retention_policy(spec.backup.keep)
    older = find_undone_edits(options, loaded, record, make_prefix_scope("spec.backup"))
    if older:  # of a `keep` that only `backup schedule` has applied, the record has just a digest
        is_unknown = any(path.startswith("spec.backup.keep") for path in record.applied_values)
        policy = dict.fromkeys(policy, 0) if is_unknown else get_confirmed_policy(record, policy)
    inventory = open_inventory(location, record, policy, sent.words)
    rows, plan = plan_verified_pruning(options, loaded, location, record, policy, forget=forget, remember=not dry_run)
    if spare:
        plan = keep_displaced_backups(plan, rows, record, policy, time.time(), forget=forget)
    losses = [*describe_vanished(inventory.find_vanished()), *inventory.describe_loss()]
    warnings = (*losses, *filter(None, [sent.problem]), *(f"{_OLDER_SPEC} {describe_edit(edit)}" for edit in older))
    is_unconfirmed = may_be_outdated or (is_imported_retention(record, policy) and not trust_import)
    if plan.going and is_unconfirmed and not dry_run:
        raise _imported_policy_error(policy, plan)
    if plan.going and not dry_run and not yes:
        lost = _list_lost_volumes(rows, plan)
        listed = ", ".join(plan.going) + (f", with the last volume backups of {', '.join(lost)}" if lost else "")
        question = f"{pluralize(len(plan.going), 'backup')} will be deleted: {listed}. Continue?"
        confirm(options.user, "\n".join([*warnings, question]))
    if not dry_run:
        carry_out(location, record, inventory, rows, plan, acknowledge=True)
    if not (dry_run or older) and _with_confirmed_policy(record, policy, trust_import=trust_import) != record:
        _save_confirmed_policy(state, policy, trust_import=trust_import)
    outcome = describe_pruning(location, spec.name, rows, plan, dry_run=dry_run)
    noted = "to accept that loss: sloth backup prune" if dry_run else "that loss is recorded, and no longer reported"
    lines = [outcome.text, *warnings, *([noted] if losses else [])]
    if plan.going and is_unconfirmed:
        lines.append(f"{IMPORTED_KEEP}; if it is right: sloth backup prune --trust-import")
    return replace(outcome, text="\n".join(lines), warnings=warnings)


def _is_import_unconfirmed(options: Options, loaded: Loaded) -> bool:
    """Return whether the spec came with an import, and no state replica in the cluster confirms the spec's `keep`."""
    if read_import_note(data_root(options), loaded.spec.name) is None:
        return False
    with run_context(options, loaded, LOOKUP, lock=False) as context:
        context.guard.ask_cluster()
        return not (
            context.guard.has_seen_copy and _is_policy_applied(build_retention_policy(loaded.spec.backup.keep), context.record)
        )


def open_inventory(location: BackupLocation, record: Record, keep: Mapping[str, int], sent: Sequence[str]) -> Inventory:
    """Read the inventory, and pin the files that nodes have uploaded, before any backup is assessed. Raises StateError."""
    if lacks_private_key(record):
        raise build_missing_key_error("prune backups")
    require_mounted(location, record.cluster, record)
    inventory = Inventory(location, record, keep, sent)
    pin_reported_digests(location, sent, get_keyring(record))
    return inventory


def _imported_policy_error(policy: Mapping[str, int], plan: PruningPlan) -> StateError:
    numbers = ", ".join(f"{name}: {count}" for name, count in policy.items() if count)
    lines = [
        f"keep: {{{numbers}}} would delete {pluralize(len(plan.going), 'backup')}",
        "Correct it in the spec. If it is right: sloth backup prune --trust-import",
    ]
    summary = f"no backup was deleted: {IMPORTED_KEEP}"
    error = StateError("state/outdated-import", summary, detail="\n".join(lines), hint="sloth backup prune --dry-run")
    return error.with_waiver(Waiver("--trust-import", f"{IMPORTED_KEEP}.\n{lines[0]}. Is that right?"))


def carry_out(
    place: BackupLocation,
    record: Record,
    inventory: Inventory,
    rows: Sequence[Row],
    plan: PruningPlan,
    *,
    acknowledge: bool = False,
) -> None:
    """Delete the backups that the pruning plan does not keep.

    The backups are removed from the inventory first, so that they are not reported as lost if the run is interrupted.
    """
    is_needed = plan.going or (acknowledge and (inventory.find_vanished() or inventory.describe_loss()))
    with nullcontext() if is_needed else suppress(StateError):  # a key that may only read can find nothing to do
        inventory.renew(rows, plan.going, acknowledge=acknowledge)
    delete_backups(place, *sort_for_deletion(rows, plan.going))
    if plan.going:
        prune_wal(place, record, [row for row in rows if row.name not in plan.going], time.time())


def _is_policy_applied(policy: Mapping[str, int], record: Record) -> bool:
    return get_confirmed_policy(without_previous_retention(record), policy) == policy


def _with_confirmed_policy(record: Record, policy: Mapping[str, int], *, trust_import: bool) -> Record:
    """Return the state in which unattended runs may use the lowered or imported policy by which a user has just pruned."""
    if trust_import:
        record = without_imported_retention(record)
    return without_previous_retention(record) if _is_policy_applied(policy, record) else record


def _save_confirmed_policy(state: State, policy: Mapping[str, int], *, trust_import: bool) -> None:
    state.lock("backup-prune")
    try:
        record = state.load()
        if record:
            state.save(_with_confirmed_policy(record, policy, trust_import=trust_import))
    finally:
        state.unlock()


def describe_pruning(location: BackupLocation, cluster: str, rows: Sequence[Row], plan: PruningPlan, *, dry_run: bool) -> Outcome:
    lost = _list_lost_volumes(rows, plan)
    loss = f"the last volume backups of {', '.join(lost)}"
    data = {
        "cluster": cluster,
        "place": location.address,
        "deleted": plan.going,
        "kept": plan.kept,
        "dry_run": dry_run,
        "bases": plan.bases,
        "last_copies": plan.last_copies,
        "forgotten": lost,
        "states": {row.name: row.state for row in rows},
    }
    verb = "would be deleted" if dry_run else "deleted"
    lines = [f"{len(plan.going)} {verb}, {len(plan.kept)} kept at {location.address}"]
    if dry_run and plan.going:
        lines.append(f"{verb}: {', '.join(plan.going)}")
    if plan.misdated:
        lines.append(f"kept because their time is not reliable: {', '.join(plan.misdated)}")
    if plan.bases:
        lines.append(f"kept as the full backups that differential backups need: {format_short_list(plan.bases)}")
    if plan.wal_bases:
        lines.append(f"kept for point-in-time recovery: {format_short_list(plan.wal_bases)}")
    if plan.spared:
        lines.append(
            f"kept in case newer backups are false: {format_short_list(plan.spared)}; to be asked about them: sloth backup prune"
        )
    if plan.awaiting_export:
        lines.append(
            f"kept until an export has the new backup key: {format_short_list(plan.awaiting_export)}; sloth state export FILE"
        )
    if lost:
        lines.append(f"{verb}: {loss}")
    lines += [f"{name} stays for the last good volume backup of {', '.join(ids)}" for name, ids in plan.last_copies.items()]
    lines += [f"{row.name} is {row.shown_state}: {row.reasons[0]}" for row in rows if row.reasons and row.name not in plan.going]
    lines += [f"{row.name} stays, and is {row.superseded}" for row in rows if row.superseded]
    lines += [f"{row.name} stays, because files of it were replaced" for row in rows if row.earlier_versions]
    return Outcome("BackupPrune", data=data, text="\n".join(lines))


def plan_verified_pruning(
    options: Options,
    loaded: Loaded,
    location: BackupLocation,
    record: Record,
    policy: Mapping[str, int],
    *,
    forget: Sequence[str] = (),
    remember: bool,
) -> tuple[list[Row], PruningPlan]:
    """Plan the pruning repeatedly until every file that the plan relies on has been read: a size does not show a changed byte."""
    rows, lineages = read_catalogue(location, record.cluster, record)
    require_unambiguous(rows, lineages, location)
    record = lineages.update(record)
    read: set[str] = set()
    found: dict[str, str] = {}
    while True:
        plan = plan_pruning(rows, record, policy, time.time(), forget, range_starts=find_range_starts(location, rows))
        if has_unexported_key(options, record):
            plan = keep_backups_of_old_keys(plan, rows, record)
        unread = [file for file in plan.relied_on if file.name not in read]
        if not unread:
            return rows, plan
        for file in unread:
            read.add(file.name)
            problem = find_damage(options, loaded, location, file, record)
            if not problem:
                continue
            found[file.name] = problem
            if remember:
                record_damage(location, file.name, problem)
            files = location.sizes()
            rows = [_reassess_backup(location, row, file.name, files, found) for row in rows]


def _reassess_backup(location: BackupLocation, row: Row, damaged: str, files: Mapping[str, int], found: Mapping[str, str]) -> Row:
    """Assess a backup again if it contains or relies on the `damaged` file."""
    if row.contents is None or all(file != damaged for file, *_ in list_expected_files(row.contents)):
        return row
    judged = check_backup_files(location, row.contents, files, found, row.unread_files)
    return replace(row, verified=judged.verified, manifest=judged.manifest, problem=judged.problem, copies=judged.copies)


def _list_lost_volumes(rows: Sequence[Row], plan: PruningPlan) -> list[str]:
    """List the volumes of which no volume backup would remain. Only `--forget` allows that."""
    copies, going = list_intact_volume_backups(rows), set(plan.going)
    staying = {stored.copy.volume for stored in copies if stored.manifest.name not in going}
    return sorted({stored.copy.id for stored in copies if stored.copy.volume not in staying})
