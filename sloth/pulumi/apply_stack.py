"""Applies the plan of one Pulumi stack.

Compares the stack with the cloud, refuses to replace resources, imports the resources that Pulumi's state lacks, and then makes
the changes.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from functools import partial

from sloth.errors import MachinesError, StateError
from sloth.model.cloud_drift import LiveStack
from sloth.model.cloud_resource_ownership import describe_resource, matches_declared_resource
from sloth.model.lost_node_hints import REPLACING_DELETES
from sloth.model.progress_event_types import Event
from sloth.pulumi import success_marker, undo_drift
from sloth.pulumi.build_stack_program import Answers, Ids
from sloth.pulumi.compare_stack_with_cloud import Comparison, compare_stack_with_cloud, warn_about_drift
from sloth.pulumi.decide_which_drift_to_undo import changed_properties
from sloth.pulumi.find_externally_added_resources import get_live_resources
from sloth.pulumi.find_resources_only_in_state import find_moved_volumes
from sloth.pulumi.preserve_external_values import preserve_kept_values
from sloth.pulumi.read_resources_outside_stacks import PulumiReader
from sloth.pulumi.read_sizes_and_prevent_shrinking import grow_system_disks
from sloth.pulumi.replace_rotated_ssh_key import compare_for_plan, delete_retired_key, refuse_foreign_key
from sloth.pulumi.stack import Program, PulumiStack
from sloth.pulumi.stack_with_plan import Task, find_owner_node
from sloth.pulumi.success_marker import Note
from sloth.pulumi.translate_progress_events import UNKNOWN, Change, Report

__all__ = [
    "SplittableText",
    "Task",
    "apply_stack_plan",
    "describe_change",
    "find_owner_node",
    "find_tagless_resources",
    "find_untracked_resources",
    "format_import_id",
    "preview_changes",
    "refuse_destructive_changes",
]


def preview_changes(task: Task) -> tuple[Report, Answers]:
    """Preview the changes against the cloud. Writes no state."""
    comparison = compare_for_plan(task)
    warn_about_drift(task, comparison, remember=False)
    note = success_marker.read_success_marker(task.folder, task.stack.name)
    if note is not None and _is_up_to_date(task, note, comparison):
        return comparison.as_plan(), _get_marker_outputs(note)
    return comparison.as_plan(), comparison.answers


def apply_stack_plan(task: Task) -> tuple[bool, Answers]:
    """Apply the plan; return whether anything changed. Raises SlothError. After an interruption, the next call continues."""
    note = success_marker.read_success_marker(task.folder, task.stack.name)
    if note is None:
        task.stack.engine.before_change()
    # There is nothing at the cloud that could be lost, and no old key that the engine would replace unguarded.
    if note is None and not task.found and not task.retired_ssh_keys:
        changed, answers = _create_from_scratch(task)
    else:
        if note is None:  # an import may have been interrupted
            undo_drift.store_pinned_inputs(task)
        if task.off:
            task.stack.seen_off(task.off, task.cloud.starts)
        comparison = delete_retired_key(task, compare_stack_with_cloud(task))
        refuse_foreign_key(task, comparison.report)
        if note is not None and _is_up_to_date(task, note, comparison):
            warn_about_drift(task, comparison)
            _remove_dead_locks(task)
            return False, _get_marker_outputs(note)
        noted = success_marker.read_success_marker(task.folder, task.stack.name)
        task.stack.engine.before_change()  # if the nodes stay silent, a stopped server or drift may be why
        if noted != success_marker.read_success_marker(
            task.folder, task.stack.name
        ):  # it has opened the firewall, so the comparison is outdated
            return apply_stack_plan(task)
        success_marker.clear_success_marker(task.folder, task.stack.name)
        changed, answers = _update_existing_stack(task, comparison, known=note is not None)
    if not task.leaving:  # else the stack is not all that the plan says; the deletion that follows leaves a note
        servers = tuple(server.name for server in task.plan.servers)
        note = Note(digest=task.digest(), servers=servers, shared=answers.shared, balancer=answers.balancer)
        success_marker.write_success_marker(task.folder, task.stack.name, note)
    return changed, answers


def _is_up_to_date(task: Task, note: Note, comparison: Comparison) -> bool:
    has_work = task.off or comparison.report.changes or comparison.added.rules or comparison.small_disks
    return note.digest == task.digest() and not has_work


def _create_from_scratch(task: Task) -> tuple[bool, Answers]:
    answers = Answers()
    done = _run_update(task, task.program(answers), Report())
    if _find_missing_servers(
        task, done.kept
    ):  # nothing was seen of a cluster that this machine does not know, but the state has it
        return _update_existing_stack(task, compare_stack_with_cloud(task), known=True)
    return bool(done.changes), answers


def _update_existing_stack(task: Task, comparison: Comparison, *, known: bool) -> tuple[bool, Answers]:
    comparison = _complete_imports(task, comparison)  # of an interrupted run
    unfinished = set() if known else undo_drift.list_unfinished_imports(task.stack)
    report = comparison.report if unfinished else _guard_and_update_state(task, comparison)
    deleted = {(reading.token, reading.id) for reading in comparison.report.readings.values() if reading.live is None}
    # Some clouds list deleted resources for a while.
    strays = {key: ident for key, ident in find_untracked_resources(task, report).items() if (key[0], ident) not in deleted}
    if strays:
        _refuse_moved_volumes(task, strays)
        comparison = _import_and_compare(task, strays)
        report = comparison.report  # not guarded yet: an import looks replaced while a part that it refers to is missing
    parts = {}
    if not known:  # cut off, or another machine's
        parts = find_tagless_resources(
            task.stack, task.cloud.tagless, report, partial(task.program, Answers(), comparison.adjustments)
        )
        parts |= _find_unlisted_resources(task, comparison)
    if parts:
        comparison = _import_and_compare(task, parts)
    if strays or parts or unfinished:
        report = _guard_and_update_state(task, comparison)
    warn_about_drift(task, comparison)
    if comparison.spared:
        task.stack.spare([(volume.token, volume.id) for volume in comparison.spared.values()])
    undo_drift.delete_added_rules(task, comparison.added.rules)
    # Also where nothing is to be changed: if a run was cut off while it took things over, the state may not know yet what they
    # depend on.
    answers = Answers()
    with preserve_kept_values(task.stack, comparison.adjustments.kept):
        done = _run_update(task, task.program(answers, comparison.adjustments), report)
        _finish_updates(task, comparison, done)
    grow_system_disks(task, comparison.small_disks)
    return bool(strays or parts or done.changes or comparison.added.rules or comparison.small_disks), answers


def import_nodes(task: Task, nodes: Collection[str]) -> Answers:
    """Import these nodes' existing resources into Pulumi's state, and remove their deleted resources from that state.

    Nothing changes at the cloud. Raises SlothError.
    """

    def select(ids: Ids) -> Ids:
        return {key: ident for key, ident in ids.items() if task.find_owner_node(key[1]) in nodes}

    comparison = compare_stack_with_cloud(task)
    readings = comparison.report.readings
    strays = select(find_untracked_resources(task, comparison.report))
    replaced = {name for _, name in strays if name in nodes}
    _refuse_moved_volumes(task, strays)
    task.stack.refresh(
        [urn for urn, each in readings.items() if each.live is None and task.find_owner_node(each.name) in replaced]
    )
    if strays:
        comparison = _import_and_compare(task, strays)
    program = partial(task.program, Answers(), comparison.adjustments)
    parts = select(
        {
            **find_tagless_resources(task.stack, task.cloud.tagless, comparison.report, program),
            **_find_unlisted_resources(task, comparison),
        }
    )
    if parts:
        comparison = _import_and_compare(task, parts)
    return comparison.answers


def _find_unlisted_resources(task: Task, comparison: Comparison) -> Ids:
    """Ask the cloud plugin for existing resources that neither the survey nor the search for tagless resources can find."""
    find = task.cloud.drift_rules().lost_parts
    if find is None:
        return {}
    live = LiveStack(plan=task.plan, resources=get_live_resources(comparison.report), found=task.found)
    try:
        return find(live, PulumiReader(task.cloud, task.stack.engine))
    except LookupError:  # the comparison warns of an API that cannot be read
        return {}


def _refuse_moved_volumes(task: Task, strays: Ids) -> None:
    """Refuse to import a volume that another server uses, such as a volume left by an earlier node with the same name."""
    holder = task.cloud.drift_rules().holder
    keys = {(token, ident) for (token, _), ident in strays.items()}
    disks = [item for item in task.found if item.kind == "volume" and (item.token, item.id) in keys]
    if not (holder and disks):
        return
    if moved := find_moved_volumes(disks, task.found, (), holder, PulumiReader(task.cloud, task.stack.engine)):
        raise StateError(
            "cloud/exists",
            f"{task.cloud.name}: a volume with the name of one of {moved[0].node} is on another server, or cannot be read",
            detail="\n".join(describe_resource(disk, task.cloud.name) for disk in moved),
            where=moved[0].node,
            hint="rename that volume, or detach it to give it to the node; then `sloth up`",
        )


def _finish_updates(task: Task, comparison: Comparison, done: Report) -> None:
    """Apply the changes that the Pulumi plugin has left out of an update."""
    partly = task.cloud.drift_rules().updated_partly
    if not any(change.action == "update" and change.token in partly for change in done.changes.values()):
        return
    rest = task.stack.preview(task.program(Answers(), comparison.adjustments))
    if rest.changes:
        refuse_destructive_changes(task, rest)
        _run_update(task, task.program(Answers(), comparison.adjustments), rest)


def _guard_and_update_state(task: Task, comparison: Comparison) -> Report:
    """Refuse harmful changes, and bring the state up to date. Returns the changes that `up` will make."""
    undo_drift.refuse_lost_volumes(task, comparison)
    refuse_destructive_changes(task, comparison.report)
    if not any(reading.stale for reading in comparison.report.readings.values()):
        return comparison.report
    undo_drift.write_drift_to_state(task, comparison)
    # `up` compares with the state, which has learned only a part: guard exactly what it will do.
    report = task.stack.preview(task.program(Answers(), comparison.adjustments))
    refuse_destructive_changes(task, report)
    return report


def _import_and_compare(task: Task, ids: Ids) -> Comparison:
    """Import the resources, and compare again."""
    _report_imports(task, ids)
    task.stack.take_over(task.cloud, ids)
    undo_drift.store_pinned_inputs(task)
    return _complete_imports(task, delete_retired_key(task, compare_stack_with_cloud(task)))


def _complete_imports(task: Task, comparison: Comparison) -> Comparison:
    """Store the declared values of properties that an import could not read, and compare again if there were any."""
    missing = {}
    for urn, reading in comparison.report.readings.items():
        key = task.cloud.write_only.get(reading.token, "")
        if reading.declared.get(key) and not reading.stored.get(key):
            missing[urn] = {key: reading.declared[key]}
    if not missing:
        return comparison
    with task.stack.editing() as resources:
        for resource in resources:
            if values := missing.get(resource["urn"]):
                resource["inputs"] |= values
                resource["outputs"] |= values
                resource["outputs"].pop(undo_drift.RAW_STATE_DELTA_KEY, None)
    return compare_stack_with_cloud(task)


def _remove_dead_locks(task: Task) -> None:
    """Remove the locks of killed Pulumi processes, for a run in which no operation would run into them."""
    for who in task.stack.engine.sweep(task.stack.name):
        title = f"{task.cloud.name}: removed the lock of a dead run ({who})"
        task.stack.engine.emit(Event(kind="note", title=title))


def _run_update(task: Task, wanted: Program, expected: Report) -> Report:
    """Run `pulumi up`, and then clear the interrupted operations from Pulumi's state.

    The listing of the cloud's resources has already shown the results of these operations. Pulumi reports interrupted operations
    during every update but never in a preview, and does not clear the operations itself.
    """
    done = task.stack.up(wanted, total=len(expected.changes))
    if done.pending and (count := task.stack.forget_pending()):
        text = (
            f"{task.cloud.name}: an earlier run was interrupted during {count} operations; checked their results with the cloud"
        )
        task.stack.engine.emit(Event(kind="note", title=text))
    return done


def find_untracked_resources(task: Task, report: Report) -> dict[tuple[str, str], str]:
    """Return the IDs of the resources that the preview would create, but that an interrupted run has already created."""
    there = {(one.token, one.name): one.id for one in task.found if one.token}
    ids = {}
    for change in report.changes.values():
        known = there.get((change.token, task.plan.named(change.name)))
        if change.action == "create" and known:
            ids[(change.token, change.name)] = known
    return ids


def find_tagless_resources(
    stack: PulumiStack, patterns: Mapping[str, str], report: Report, taking: Callable[[Ids], Program]
) -> dict[tuple[str, str], str]:
    """Find existing untagged resources that Pulumi's state lacks because Pulumi was killed or a response was lost.

    The listing of the cloud's resources omits untagged resources, so each candidate is tested by previewing its import, which
    fails if the resource does not exist. A resource that depends on a missing resource cannot exist, so only a few candidates are
    tested.
    """
    wanted = {
        (change.token, change.name): change.inputs
        for change in report.changes.values()
        if change.action == "create" and patterns.get(change.token)
    }
    if not wanted:
        return {}
    begun = {(token, name): properties for token, name, properties in stack.list_pending_creations()}
    ids = {}
    for key, inputs in wanted.items():
        ident = format_import_id(patterns[key[0]], begun.get(key, inputs))
        if ident:
            with suppress(MachinesError):
                readings = stack.preview(taking({key: ident})).readings.values()
                live = next((reading.live for reading in readings if (reading.token, reading.name) == key), None)
                if matches_declared_resource(inputs, live or {}):
                    ids[key] = ident
    return ids


def format_import_id(pattern: str, properties: Mapping[str, object]) -> str:
    """Format a resource's import ID from `pattern` and its `properties`. Return "" if the ID is not known yet."""
    try:
        ident = pattern.format_map({key: _to_splittable_text(value) for key, value in properties.items()})
    except (KeyError, IndexError):
        return ""
    return "" if UNKNOWN in ident else ident


class SplittableText(str):
    """A property value for an ID or command template. The format spec selects a part: `/-1` is the part after the last slash."""

    def __format__(self, spec: str) -> str:
        return self.split(spec[0])[int(spec[1:])] if spec and UNKNOWN not in self else str(self)


def _to_splittable_text(value: object) -> SplittableText:
    """Convert whole floats to integers, because JSON has only one number type."""
    return SplittableText(int(value) if isinstance(value, float) else value)


def refuse_destructive_changes(task: Task, report: Report) -> None:
    """Refuse replacements, updates that erase a disk, and deletions of parts of remaining nodes. Raises MachinesError."""
    staying = {server.name for server in task.plan.servers} - task.gone
    owned = [(find_owner_node(change.name, staying | task.gone), change) for change in report.changes.values()]
    bad = [
        (node, change)
        for node, change in owned
        if change.token not in task.cloud.fluid
        and (
            change.action == "replace" or _is_disk_erasing_update(task, change) or (change.action == "delete" and node in staying)
        )
    ]
    if bad and _is_balancer_removal(task, bad, report):
        raise MachinesError(
            "cloud/would-replace",
            f"{task.cloud.name}: the API's load balancer would be deleted; nothing was changed",
            detail="clients that use its address would lose the API\n"
            "to do without it, delete it with its targets in the cloud's console, then `sloth up`",
            where="spec.kubernetes.api.loadBalancer",
            hint="set spec.kubernetes.api.loadBalancer back to `provider`",
        )
    if bad:
        nodes = sorted({node for node, _ in bad})  # "" for what nodes share
        raise MachinesError(
            "cloud/would-replace",
            f"{task.cloud.name}: {len(bad)} resources would be replaced or deleted; nothing was changed",
            detail="\n".join([*(describe_change(change) for _, change in bad), *([REPLACING_DELETES] if all(nodes) else [])]),
            where=nodes[-1],
            hint=_build_refusal_hint(nodes),
        )


def _is_balancer_removal(task: Task, bad: Sequence[tuple[str, Change]], report: Report) -> bool:
    """Return whether the refused changes only delete the targets of a load balancer that was removed from the spec.

    The targets are named after nodes.
    """
    members = {server.name for server in task.plan.servers if server.role == "control-plane"}
    are_targets = all(change.action == "delete" and node in members for node, change in bad)
    deletes_shared = any(
        change.action == "delete" and not task.find_owner_node(change.name) for change in report.changes.values()
    )
    return are_targets and deletes_shared and not task.plan.balance


def _is_disk_erasing_update(task: Task, change: Change) -> bool:
    return change.action == "update" and not changed_properties(change).isdisjoint(task.cloud.wipes.get(change.token, ()))


def _build_refusal_hint(nodes: Sequence[str]) -> str:
    if not all(nodes):
        return "revert the change of these properties in the spec"
    return f"sloth up {' '.join(f'--replace {node}' for node in nodes)}"


def describe_change(change: Change) -> str:
    because = f" because of {', '.join(change.causes)}" if change.causes else ""
    return f"{change.action} {change.name} ({change.token.rpartition(':')[2]}){because}"


def _find_missing_servers(task: Task, known: Collection[str]) -> frozenset[str]:
    """Return the `known` servers that the cloud does not list and that this run can recreate.

    This run has no user data for the other missing servers, so they are left to another run.
    """
    there = {one.node for one in task.found if one.kind == "server"}
    wanted = {server.name for server in task.plan.servers if server.user_data.reveal()}
    return frozenset((wanted & frozenset(known)) - there)


def _get_marker_outputs(note: Note) -> Answers:
    return Answers(shared=dict(note.shared), balancer=note.balancer)


def _report_imports(task: Task, strays: Mapping[tuple[str, str], str]) -> None:
    names = ", ".join(sorted(name for _, name in strays))
    text = f"{task.cloud.name}: importing resources that an interrupted run created: {names}"
    task.stack.engine.emit(Event(kind="note", title=text))
