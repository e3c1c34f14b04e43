"""Prunes backups from timers and pipelines. Every warning of `sloth backup prune` stops an unattended run."""

from __future__ import annotations

import time
from collections.abc import Sequence
from dataclasses import replace

from sloth.backup.catalogue import open_backup_location
from sloth.backup.defer_lowered_retention import get_confirmed_policy, is_imported_retention
from sloth.backup.detect_vanished_backups import describe_vanished
from sloth.backup.integrity import Row
from sloth.backup.location import BackupLocation
from sloth.backup.pruning import keep_displaced_backups
from sloth.backup.retention import build_retention_policy
from sloth.backup.state_entries import find_future_dated, get_unfinished_restore, is_unchecked_import, with_inventory_location
from sloth.config.load import Loaded
from sloth.errors import KubernetesError
from sloth.managed.unsupported_commands import NO_BACKUP, refuse_managed
from sloth.model.common_command_options import Options, Outcome
from sloth.model.saved_cluster_state import Record
from sloth.operations.backup.action_prune import IMPORTED_KEEP, carry_out, describe_pruning, open_inventory, plan_verified_pruning
from sloth.operations.backup.phase_list_uploaded_backups import ask_for_sent
from sloth.runtime.load_newest_state import load_newest_record
from sloth.runtime.load_spec_and_state import state_of

_LOWERED = "spec.backup.keep was lowered; the former one applies until you have run: sloth backup prune"
_NO_POLICY = "spec.backup.keep is not set, so every backup stays"


def prune_unattended(options: Options, loaded: Loaded, *, dry_run: bool = False) -> Outcome:
    """Delete the backups that the confirmed policy does not keep. Takes the lock only to delete. Raises SlothError."""
    spec = loaded.spec
    refuse_managed(spec, NO_BACKUP)
    location, state = open_backup_location(options, spec), state_of(options, spec.name)
    sent = ask_for_sent(options, loaded, load_newest_record(options, loaded))
    record = state.load() or Record(cluster=spec.name)
    wanted = build_retention_policy(spec.backup.keep)
    policy = get_confirmed_policy(record, wanted)
    inventory = open_inventory(location, record, wanted, sent.words)
    rows, plan = plan_verified_pruning(options, loaded, location, record, policy, remember=not dry_run)
    vanished = inventory.find_vanished()
    troubles = [(row.damage or row.earlier_versions)[0] for row in rows if row.is_replaced]
    troubles += [*inventory.describe_loss(), *filter(None, [sent.problem])]
    if is_imported_retention(record, wanted):
        troubles.append(f"{IMPORTED_KEEP}: sloth backup prune --trust-import")
    if plan.going:
        _refuse_if_blocked([*_list_prune_blockers(record, rows, vanished), *troubles], location)
    plan = keep_displaced_backups(plan, rows, record, policy, time.time())
    if plan.going and not dry_run:
        state.lock("backup-prune")
        try:
            present = state.load()
            is_same = present is not None and present.revision == record.revision
            _refuse_if_blocked([] if is_same else ["another run has changed the state meanwhile"], location)
            carry_out(location, record, inventory, rows, plan)
            if with_inventory_location(record, location.address) != record:
                state.save(with_inventory_location(record, location.address))
        finally:
            state.unlock()
    elif not dry_run:
        carry_out(location, record, inventory, rows, plan)  # only notes what the nodes have uploaded
    outcome = describe_pruning(location, spec.name, rows, plan, dry_run=dry_run)
    warnings = [_LOWERED] if policy != wanted else [] if any(wanted.values()) else [_NO_POLICY]
    warnings += [*describe_vanished(vanished), *troubles]
    return replace(outcome, text="\n".join([outcome.text, *warnings]), warnings=tuple(warnings))


def _list_prune_blockers(record: Record, rows: Sequence[Row], vanished: Sequence[str]) -> list[str]:
    ahead = find_future_dated({row.name: row.taken for row in rows}, time.time())
    doubts = [f"{name} is dated in the future: a clock is wrong" for name in sorted(ahead)]
    doubts += [f"{name} has vanished, or the backup location lists only a part" for name in vanished]
    if get_unfinished_restore(record):
        doubts.append("a restore is not finished")
    if is_unchecked_import(record):
        doubts.append("the state was imported, and may be outdated: sloth plan")
    if not any(row.state == "whole" and not row.superseded for row in rows):
        doubts.append("no backup is complete")
    return doubts


def _refuse_if_blocked(doubts: Sequence[str], location: BackupLocation) -> None:
    if doubts:
        raise KubernetesError(
            "backup/prune-doubt",
            f"no backup was deleted: {doubts[0]}",
            detail="\n".join(doubts[1:10]),
            where=location.address,
            hint="sloth backup prune --dry-run",
        )
