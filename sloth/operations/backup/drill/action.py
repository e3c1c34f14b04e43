"""Implements `sloth backup drill`. It reads the real cluster's state and backups, and writes only the drill's result."""

from __future__ import annotations

import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from shlex import quote

from sloth.add_options_to_hints import add_program_path, add_selection_options
from sloth.backup.catalogue import catalogue, choose_backup
from sloth.backup.integrity import Row
from sloth.backup.last_drill import LastDrill, with_last_drill
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import Manifest
from sloth.config.schema_assembly import DEFAULT_PROVIDER
from sloth.errors import Interrupted, KubernetesError, ManyErrors, SlothError, StateError, StepError, flat
from sloth.managed.unsupported_commands import NO_BACKUP, refuse_managed
from sloth.model.common_command_options import Options, Outcome
from sloth.model.saved_cluster_state import Record
from sloth.model.text_formatting import format_size, pluralize
from sloth.operations.backup.drill.drill_cluster import DrillCluster, choose_memory_limit, require_disk_and_memory
from sloth.operations.backup.drill.find_local_workload_images import ImageSources
from sloth.operations.backup.drill.restore import restore_and_check
from sloth.operations.backup.drill.result import Check, DrillResult
from sloth.operations.backup.drill.volume_checks import is_drill_limitation
from sloth.runtime.destructive_command_dry_run import end_dry_run
from sloth.runtime.fetch_node_artifacts import mirror_dir
from sloth.runtime.load_spec_and_state import cluster_name, data_root, load_selected_spec, state_of
from sloth.runtime.open_backup_location import open_location
from sloth.runtime.refuse_forged_backups import require_trusted_backup
from sloth.runtime.store_loaded_image_archives import KeptImages

DELETE_COMMAND = "sloth backup drill --delete"
_EXITS = {"passed": 0, "partial": 4, "failed": KubernetesError.exit}


@dataclass(frozen=True, kw_only=True)
class DrillRequest:
    """The argument and flags of a drill."""

    name: str = ""  # of the backup; "" = the one that a restore would choose
    keep: bool = False
    pull: bool = False
    timeout: float = 300.0  # seconds for the workloads to become ready


def drill_backup(options: Options, request: DrillRequest) -> Outcome:
    """Restore a backup into a drill cluster, report, and delete that cluster. Raises SlothError if this machine cannot run it."""
    started = time.monotonic()
    source = load_selected_spec(options)
    cluster = source.spec.name
    refuse_managed(source.spec, NO_BACKUP)
    record = state_of(options, cluster).load() or Record(cluster=cluster)
    location = open_location(options, source)
    manifest = choose_backup(location, cluster, record, request.name, certain=True)
    require_trusted_backup(options, location, record, manifest, allowed=None)
    rows = catalogue(location, manifest.cluster, record)
    is_newest = not request.name or not any(row.manifest and row.taken > manifest.taken for row in rows)
    result = DrillResult(manifest, replays_wal=is_newest, others=_check_backup_flaws(rows, manifest, named=bool(request.name)))
    copy = DrillCluster.of(options, cluster)
    require_disk_and_memory(copy, manifest)
    end_dry_run(options, *_describe_plan(result, request))
    with copy.alone():
        if copy.exists():
            options.user.notify("deleting the copy of an earlier drill")
            copy.delete()
        options.user.notify(
            f"drilling {manifest.name}; after a crash, `{_format_command(DELETE_COMMAND, options)}` deletes the copy"
        )
        is_kept = False
        try:
            copy.prepare(options, source, record)
            _run_drill(options, request, copy, location, result)
            is_kept = request.keep
        finally:
            _clean_up(copy, keep=is_kept)
    drill = result.to_keep(int(time.time()), round(time.monotonic() - started, 1))
    notes = (*_list_architecture_notes(record, result.architecture), *_save_drill_result(options, cluster, drill))
    return _build_outcome(result, drill, copy, notes, kept=is_kept)


def delete_drill_cluster(options: Options) -> Outcome:
    """Delete the drill cluster that `--keep` or a killed drill has left. Raises SlothError."""
    cluster = cluster_name(options)
    copy = DrillCluster.of(options, cluster)
    found = copy.exists()
    end_dry_run(options, f"would delete the copy {copy.name}" if found else "")
    if found:
        with copy.alone():
            copy.delete()
    text = f"{cluster}: the drill's copy is deleted" if found else f"{cluster}: no drill has left a copy"
    return Outcome("BackupDrillDeleted", data={"cluster": cluster, "deleted": found}, text=text)


def _run_drill(
    options: Options, request: DrillRequest, copy: DrillCluster, location: BackupLocation, result: DrillResult
) -> None:
    """Run the drill and fill in `result`, including a failed restore. Raises the errors that say nothing about the backup."""
    images = ImageSources(KeptImages(data_root(options), result.manifest.cluster).read(), mirror_dir(), pull=request.pull)
    try:
        restore_and_check(options, copy, location, result, images=images, wait=request.timeout, keep=request.keep)
    except Interrupted:
        raise
    except (SlothError, ManyErrors) as error:
        first = flat([error])[0]
        if not isinstance(first, (KubernetesError, StepError)) or is_drill_limitation(first):
            raise _with_safe_hint(first, copy) from error
        result.others.append(Check("restore", "", "failed", first.summary))
        result.cause = first


def _list_architecture_notes(record: Record, own: str) -> list[str]:
    """Return a note for each other architecture of the nodes, whose images and binaries the drill has not run."""
    others = sorted({record.architecture(lease.name) for lease in record.leases} - {own}) if own else []
    return [f"note: the copy ran on {own}, so images and binaries for {other} were not tried" for other in others]


def _with_safe_hint(error: SlothError, copy: DrillCluster) -> SlothError:
    """Replace a hint that was meant for the drill cluster. Typed here, `sloth up` or a restore would change the real cluster."""
    if "sloth " in error.hint and not error.hint.startswith(("sloth doctor", "sloth mirror", "sloth explain")):
        error.hint = "sloth backup drill"
    if error.hint == "sloth doctor --fix":  # alone, it would check the providers of the real cluster
        error.hint += f" --provider {DEFAULT_PROVIDER}"
    error.log_path = str(copy.log)  # type: ignore[attr-defined]
    return error


def _clean_up(copy: DrillCluster, *, keep: bool) -> None:
    try:
        copy.save_log()
    finally:
        if not keep:
            copy.delete()


def _check_backup_flaws(rows: Sequence[Row], manifest: Manifest, *, named: bool) -> list[Check]:
    """Return checks for the backup's flaws. An unusable newer backup fails the drill, although an older backup is restored."""
    checks = []
    for row in rows:
        if row.taken > manifest.taken and row.problem and not named:
            checks.append(Check("backup", row.name, "failed", row.problem))
        if row.name == manifest.name and row.state == "partial":
            checks.append(Check("backup", row.name, "not-drilled", f"it is partial: {'; '.join(row.reasons)}"))
    return checks


def _describe_plan(result: DrillResult, request: DrillRequest) -> list[str]:
    manifest = result.manifest
    volumes = f"{pluralize(len(manifest.volumes), 'volume')} ({format_size(sum(each.total_size for each in manifest.volumes))})"
    return [
        f"would restore {manifest.name} with {volumes} into one local node without a network",
        f"the copy may use {format_size(choose_memory_limit())} of memory, "
        f"and is {'kept' if request.keep else 'deleted'} afterwards",
        *map(str, result.others),
    ]


def _save_drill_result(options: Options, cluster: str, drill: LastDrill) -> tuple[str, ...]:
    """Save the drill's result in the state, holding the lock only for that. Return a warning if saving fails."""
    try:
        state = state_of(options, cluster)
        state.lock("drill")
        try:
            record = state.load()
            if record:
                state.save(with_last_drill(record, drill))
        finally:
            state.unlock()
    except StateError as error:
        return (f"`sloth status` will not show this drill: {error.summary}",)
    return ()


def _build_outcome(
    result: DrillResult, drill: LastDrill, copy: DrillCluster, warnings: tuple[str, ...], *, kept: bool
) -> Outcome:
    kubeconfig = str(copy.kubeconfig) if kept and copy.kubeconfig.is_file() else ""
    data = {**result.as_dict(drill), "kept": kept, "copy": copy.name, "kubeconfig": kubeconfig, "log": str(copy.log)}
    lines = [*warnings, *result.describe(drill)]
    if kept:
        inspect_command = f"sloth kube get pods --all-namespaces --kubeconfig {quote(kubeconfig)}"
        inspect_command = (
            add_program_path(inspect_command) if kubeconfig else f"docker exec -it sloth-{copy.name}-{result.node} bash"
        )
        lines += [
            f"the copy stays, with the cluster's Secrets and keys; to look at it: {inspect_command}",
            f"next: {DELETE_COMMAND}",
        ]
    elif any(check.detail.endswith("is not on this machine") for check in result.workloads):
        lines.append(f"next: sloth backup drill {drill.name} --pull")
    outcome = Outcome("BackupDrill", data=data, text="\n".join(lines), warnings=warnings, exit=_EXITS[drill.outcome])
    if drill.outcome != "failed":
        return outcome
    failure = KubernetesError(
        "backup/drill-failed",
        f"the drill of {drill.name} failed: {drill.problem}",
        detail=f"{result.cause.code}: {result.cause.detail}" if result.cause else "",
        hint=DELETE_COMMAND if kept else f"sloth backup drill {drill.name} --keep",
    )
    failure.log_path = str(copy.log)  # type: ignore[attr-defined]
    return replace(outcome, failure=failure, reports_failure=True)


def _format_command(command: str, options: Options) -> str:
    return add_program_path(add_selection_options(command, options))
