"""`sloth volumes restore`: gives claims the data of a backup, under their own names or in a new claim."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from sloth.backup.unpack_volume_on_node import normalize_member
from sloth.backup.wal.recovery_target import parse_recovery_target
from sloth.cluster.volume_restore.backup_choice import Copies, read_one_backup, search_volume_backups
from sloth.cluster.volume_restore.create_local_pv_and_pvc import require_claim_name
from sloth.cluster.volume_restore.finish_database_restores import finish_database_restores
from sloth.cluster.volume_restore.request_and_result_types import ClaimResult, RestoreRequest
from sloth.cluster.volume_restore.restart_database_clients import list_lost_databases, restart_database_clients
from sloth.cluster.volume_restore.restore import restore_claims
from sloth.errors import UsageError, raise_all
from sloth.managed.unsupported_commands import NO_VOLUMES
from sloth.model.command_preconditions import RECOVERING, Command
from sloth.model.common_command_options import Options, Outcome
from sloth.operations.volumes.prepare_restored_postgres_pvc import PrepareDatabaseCopy
from sloth.phases.discovery import connect_phases
from sloth.runtime.confirmation import confirm
from sloth.runtime.destructive_command_dry_run import end_dry_run
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.open_backup_location import open_location
from sloth.runtime.refuse_wrong_spec import enforce_protection
from sloth.runtime.run_context import RunContext, run_context
from sloth.runtime.skipped_nodes import with_errors

_RESTORE = Command("volumes-restore", RECOVERING, on_managed=NO_VOLUMES)


def restore_volumes(
    options: Options, names: Sequence[str], backup: str, *, at: str | None = None, allowed: bool = False, new_volume: bool = False
) -> Outcome:
    """Restore the data of PVCs from their volume backups.

    Raises SlothError, before any change unless a volume backup is damaged or a node fails.
    """
    moment = None if at is None else parse_recovery_target(at)
    loaded = load_selected_spec(options)
    enforce_protection(options, loaded, "its data cannot be replaced")
    with run_context(options, loaded, _RESTORE) as context:
        copies = replace(_find_volume_backups(context, names, backup, allowed=allowed), moment=moment)
        wanted = [
            RestoreRequest(name, overwrite=True, leaves_silent_node=True, new_volume=new_volume) for name in dict.fromkeys(names)
        ]
        plan = _raise_restore_errors(restore_claims(context, copies, wanted, plan_only=True))
        wanted = [_limit_to_confirmed_plan(each, planned) for each, planned in zip(wanted, plan, strict=True)]
        # A claim and its volume may both be named.
        wanted = list({planned.volume or planned.claim: each for each, planned in zip(wanted, plan, strict=True)}.values())
        confirm(options.user, _build_question(plan))
        end_dry_run(options)
        results = restore_claims(context, copies, wanted)
        errors = [
            *(result.error for result in results if result.error),
            *finish_database_restores(context, results, overwrites=True),
        ]
        raise_all("PVCs cannot be restored", errors)
        lines, errors = restart_database_clients(context, results)
    # Until the next backup, the newest one has the data that was just set aside, or the former volume.
    needs_backup = backup or any(result.mounted and result.action != "replaced" for result in results)
    step = errors[0].hint if errors else "sloth backup create" if needs_backup else "sloth health"
    return with_errors(_build_restore_outcome(loaded.spec.name, results, step, advice=lines), errors)


def restore_path(options: Options, name: str, backup: str, path: str, *, allowed: bool = False) -> Outcome:
    """Restore one file or directory of a PVC from its volume backup, and leave the rest unchanged. Raises SlothError."""
    path = normalize_member(path)
    loaded = load_selected_spec(options)
    enforce_protection(options, loaded, "its data cannot be replaced")
    with run_context(options, loaded, _RESTORE) as context:
        copies = _find_volume_backups(context, [name], backup, allowed=allowed)
        wanted = [RestoreRequest(name, overwrite=True, path=path)]
        [planned] = _raise_restore_errors(restore_claims(context, copies, wanted, plan_only=True))
        listed = "".join(f"  {line}\n" for line in (planned, *planned.notes))
        confirm(options.user, f"{listed}Only {path} is restored. What is there now is moved aside. Continue?")
        end_dry_run(options)
        results = _raise_restore_errors(restore_claims(context, copies, wanted))
    return _build_restore_outcome(loaded.spec.name, results, "sloth health", path)


def restore_into(
    options: Options, names: Sequence[str], backup: str, claim: str, *, at: str | None = None, allowed: bool = False
) -> Outcome:
    """Create a claim with the data of another, which need not exist any more. Raises SlothError."""
    if len(set(names)) > 1:
        raise UsageError("usage/not-together", "--into takes the data of one PVC", hint="sloth volumes restore --help")
    if "/" not in claim and "/" in names[0]:
        claim = f"{names[0].partition('/')[0]}/{claim}"
    require_claim_name(claim)
    moment = None if at is None else parse_recovery_target(at)
    loaded = load_selected_spec(options)
    with run_context(options, loaded, _RESTORE) as context:
        copies = replace(_find_volume_backups(context, names, backup, allowed=allowed), moment=moment)
        wanted = [RestoreRequest(claim, source=names[0])]
        [result] = _raise_restore_errors(restore_claims(context, copies, wanted, plan_only=options.dry_run is not None))
        where = f" on {result.node}" if result.node else ""
        end_dry_run(options, f"This PVC is created{where}, and nothing is lost:", f"  {result}", *result.notes)
        if not result.is_database:
            return _build_restore_outcome(loaded.spec.name, [result], "sloth health")
        offer = PrepareDatabaseCopy(result, names[0])
        context.run([*connect_phases(context.tools), offer], context.cluster(as_recorded=True))
    return _build_restore_outcome(
        loaded.spec.name, [result], "sloth plan", advice=offer.describe_commands(options, loaded.spec.name)
    )


def _find_volume_backups(context: RunContext, names: Sequence[str], backup: str, *, allowed: bool) -> Copies:
    if backup:
        return read_one_backup(context, backup, allowed=allowed)
    return search_volume_backups(open_location(context.options, context.loaded), context.record, names)


def _raise_restore_errors(results: list[ClaimResult]) -> list[ClaimResult]:
    raise_all("PVCs cannot be restored", [result.error for result in results if result.error])
    return results


def _limit_to_confirmed_plan(wanted: RestoreRequest, planned: ClaimResult) -> RestoreRequest:
    """Limit a restore to the actions that the user confirms, because a node may return or stop while the prompt is open."""
    return replace(wanted, overwrite=planned.action in ("filled", "replaced"), leaves_silent_node=planned.action == "moved")


def _build_question(plan: Sequence[ClaimResult]) -> str:
    listed = "".join(f"  {line}\n" for result in plan for line in (result, *result.notes))
    stopped = ", ".join(result.claim for result in plan if result.mounted and result.action == "replaced")
    if stopped:
        listed += f"The workloads of {stopped} are stopped meanwhile. The present data is moved aside within the volume.\n"
    if databases := list_lost_databases(plan):
        listed += f"The Deployments that use {', '.join(databases)} are restarted afterwards.\n"
    if all(result.mounted for result in plan):
        return f"{listed}Continue?"
    if any(result.action in ("filled", "replaced") and not result.mounted for result in plan):
        return f"{listed}The present data is moved aside on the nodes, and the pods are restarted. Continue?"
    return f"{listed}The pods of these PVCs start with this data, on these nodes. Continue?"


def _build_restore_outcome(
    cluster: str, results: Sequence[ClaimResult], step: str, path: str = "", advice: Sequence[str] = ()
) -> Outcome:
    restored = f"restored {path} of" if path else "restored"
    rows, lines = [], []
    for result in results:
        rows.append({**result.as_dict(), **result.as_volume().as_dict()})
        lines += [f"{restored} {result}" if result.is_restored else str(result), *result.notes]
        if result.aside:
            where = "within the volume" if result.mounted else f"on {result.node}"
            lines.append(f"its earlier data stays in {result.aside} {where}")
    warnings = tuple(note for result in results for note in result.notes)
    text = "\n".join([*lines, *advice, f"next: {step}"])
    return Outcome("VolumesRestore", data={"cluster": cluster, "volumes": rows}, text=text, warnings=warnings)
