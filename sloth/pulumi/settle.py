"""Updates one stack to its plan: compare with the cloud, refuse replacements, import unrecorded resources, then change."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from functools import partial

from sloth.errors import MachinesError, StateError
from sloth.model.cloud_drift import LiveStack
from sloth.model.event import Event
from sloth.model.gone_node import REPLACING_DELETES
from sloth.model.ownership import describe, is_own_part
from sloth.pulumi import notes, restore
from sloth.pulumi.additions import live_resources
from sloth.pulumi.compare import Comparison, compare, warn
from sloth.pulumi.drift import changed_properties
from sloth.pulumi.events import UNKNOWN, Change, Report
from sloth.pulumi.keeping import keeping
from sloth.pulumi.notes import Note
from sloth.pulumi.program import Answers, Ids
from sloth.pulumi.reader import EngineReader
from sloth.pulumi.sizes import grow_system_disks
from sloth.pulumi.ssh_key import compare_for_plan, delete_retired_key, refuse_foreign_key
from sloth.pulumi.stack import EngineStack, Program
from sloth.pulumi.task import Task, node_of
from sloth.pulumi.unlisted import find_moved

__all__ = ["Task", "Word", "find_tagless", "guard", "import_id", "in_words", "node_of", "preview_changes", "settle", "strays_of"]


def preview_changes(task: Task) -> tuple[Report, Answers]:
    """Preview the changes against the cloud. Writes no state."""
    comparison = compare_for_plan(task)
    warn(task, comparison, remember=False)
    note = notes.read(task.folder, task.stack.name)
    if note is not None and _is_settled(task, note, comparison):
        return comparison.as_plan(), _answers(note)
    return comparison.as_plan(), comparison.answers


def settle(task: Task) -> tuple[bool, Answers]:
    """Apply the plan; return whether anything changed. Raises SlothError. After an interruption, the next call continues."""
    note = notes.read(task.folder, task.stack.name)
    if note is None:
        task.stack.engine.before_change()
    # There is nothing at the cloud that could be lost, and no old key that the engine would replace unguarded.
    if note is None and not task.found and not task.retired_ssh_keys:
        changed, answers = _create(task)
    else:
        if note is None:  # an import may have been interrupted
            restore.store_pinned(task)
        if task.off:
            task.stack.seen_off(task.off, task.cloud.starts)
        comparison = delete_retired_key(task, compare(task))
        refuse_foreign_key(task, comparison.report)
        if note is not None and _is_settled(task, note, comparison):
            warn(task, comparison)
            _sweep(task)
            return False, _answers(note)
        noted = notes.read(task.folder, task.stack.name)
        task.stack.engine.before_change()  # if the nodes stay silent, a stopped server or drift may be why
        if noted != notes.read(task.folder, task.stack.name):  # it has opened the firewall, so the comparison is outdated
            return settle(task)
        notes.drop(task.folder, task.stack.name)
        changed, answers = _change(task, comparison, known=note is not None)
    if not task.leaving:  # else the stack is not all that the plan says; the deletion that follows leaves a note
        servers = tuple(server.name for server in task.plan.servers)
        note = Note(digest=task.digest(), servers=servers, shared=answers.shared, balancer=answers.balancer)
        notes.write(task.folder, task.stack.name, note)
    return changed, answers


def _is_settled(task: Task, note: Note, comparison: Comparison) -> bool:
    has_work = task.off or comparison.report.changes or comparison.added.rules or comparison.small_disks
    return note.digest == task.digest() and not has_work


def _create(task: Task) -> tuple[bool, Answers]:
    answers = Answers()
    done = _up(task, task.program(answers), Report())
    if _missing(task, done.kept):  # nothing was seen of a cluster that this machine does not know, but the state has it
        return _change(task, compare(task), known=True)
    return bool(done.changes), answers


def _change(task: Task, comparison: Comparison, *, known: bool) -> tuple[bool, Answers]:
    comparison = _complete_imports(task, comparison)  # of an interrupted run
    unfinished = set() if known else restore.list_unfinished_imports(task.stack)
    report = comparison.report if unfinished else _prepare(task, comparison)
    deleted = {(reading.token, reading.id) for reading in comparison.report.readings.values() if reading.live is None}
    # Some clouds list deleted resources for a while.
    strays = {key: ident for key, ident in strays_of(task, report).items() if (key[0], ident) not in deleted}
    if strays:
        _refuse_moved_volumes(task, strays)
        comparison = _take_over(task, strays)
        report = comparison.report  # not guarded yet: an import looks replaced while a part that it refers to is missing
    parts = {}
    if not known:  # cut off, or another machine's
        parts = find_tagless(task.stack, task.cloud.tagless, report, partial(task.program, Answers(), comparison.adjustments))
        parts |= _find_lost_parts(task, comparison)
    if parts:
        comparison = _take_over(task, parts)
    if strays or parts or unfinished:
        report = _prepare(task, comparison)
    warn(task, comparison)
    if comparison.spared:
        task.stack.spare([(volume.token, volume.id) for volume in comparison.spared.values()])
    restore.delete_added_rules(task, comparison.added.rules)
    # Also where nothing is to be changed: if a run was cut off while it took things over, the state may not know yet what they
    # depend on.
    answers = Answers()
    with keeping(task.stack, comparison.adjustments.kept):
        done = _up(task, task.program(answers, comparison.adjustments), report)
        _finish_updates(task, comparison, done)
    grow_system_disks(task, comparison.small_disks)
    return bool(strays or parts or done.changes or comparison.added.rules or comparison.small_disks), answers


def import_nodes(task: Task, nodes: Collection[str]) -> Answers:
    """Import these nodes' existing resources, and drop their deleted ones. Changes only Pulumi's state. Raises SlothError."""

    def select(ids: Ids) -> Ids:
        return {key: ident for key, ident in ids.items() if task.node_of(key[1]) in nodes}

    comparison = compare(task)
    readings = comparison.report.readings
    strays = select(strays_of(task, comparison.report))
    replaced = {name for _, name in strays if name in nodes}
    _refuse_moved_volumes(task, strays)
    task.stack.refresh([urn for urn, each in readings.items() if each.live is None and task.node_of(each.name) in replaced])
    if strays:
        comparison = _take_over(task, strays)
    program = partial(task.program, Answers(), comparison.adjustments)
    parts = select(
        {**find_tagless(task.stack, task.cloud.tagless, comparison.report, program), **_find_lost_parts(task, comparison)}
    )
    if parts:
        comparison = _take_over(task, parts)
    return comparison.answers


def _find_lost_parts(task: Task, comparison: Comparison) -> Ids:
    """Ask the cloud plugin for existing resources that neither the survey nor the search for tagless resources can find."""
    find = task.cloud.drift_rules().lost_parts
    if find is None:
        return {}
    live = LiveStack(plan=task.plan, resources=live_resources(comparison.report), found=task.found)
    try:
        return find(live, EngineReader(task.cloud, task.stack.engine))
    except LookupError:  # the comparison warns of an API that cannot be read
        return {}


def _refuse_moved_volumes(task: Task, strays: Ids) -> None:
    """Refuse to import a volume that another server uses, such as a volume left by an earlier node with the same name."""
    holder = task.cloud.drift_rules().holder
    keys = {(token, ident) for (token, _), ident in strays.items()}
    disks = [item for item in task.found if item.kind == "volume" and (item.token, item.id) in keys]
    if not (holder and disks):
        return
    if moved := find_moved(disks, task.found, (), holder, EngineReader(task.cloud, task.stack.engine)):
        raise StateError(
            "cloud/exists",
            f"{task.cloud.name}: a volume with the name of one of {moved[0].node} is on another server, or cannot be read",
            detail="\n".join(describe(disk, task.cloud.name) for disk in moved),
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
        guard(task, rest)
        _up(task, task.program(Answers(), comparison.adjustments), rest)


def _prepare(task: Task, comparison: Comparison) -> Report:
    """Refuse harmful changes, and bring the state up to date. Returns the changes that `up` will make."""
    restore.refuse_lost_volumes(task, comparison)
    guard(task, comparison.report)
    if not any(reading.stale for reading in comparison.report.readings.values()):
        return comparison.report
    restore.update_state(task, comparison)
    # `up` compares with the state, which has learned only a part: guard exactly what it will do.
    report = task.stack.preview(task.program(Answers(), comparison.adjustments))
    guard(task, report)
    return report


def _take_over(task: Task, ids: Ids) -> Comparison:
    """Import the resources, and compare again."""
    _report_ids(task, ids)
    task.stack.take_over(task.cloud, ids)
    restore.store_pinned(task)
    return _complete_imports(task, delete_retired_key(task, compare(task)))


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
                resource["outputs"].pop(restore.SHAPE, None)
    return compare(task)


def _sweep(task: Task) -> None:
    """Remove the locks of killed Pulumi processes, for a run in which no operation would run into them."""
    for who in task.stack.engine.sweep(task.stack.name):
        title = f"{task.cloud.name}: removed the lock of a dead run ({who})"
        task.stack.engine.emit(Event(kind="note", title=title))


def _up(task: Task, wanted: Program, expected: Report) -> Report:
    """Run `pulumi up`, and clear the interrupted operations from the state, because the survey has shown their results.

    The engine reports such operations with every change, never in a plan, and does not forget them itself.
    """
    done = task.stack.up(wanted, total=len(expected.changes))
    if done.pending and (count := task.stack.forget_pending()):
        text = (
            f"{task.cloud.name}: an earlier run was interrupted during {count} operations; checked their results with the cloud"
        )
        task.stack.engine.emit(Event(kind="note", title=text))
    return done


def strays_of(task: Task, report: Report) -> dict[tuple[str, str], str]:
    """Return the IDs of the resources that the preview would create, but that an interrupted run has already created."""
    there = {(one.token, one.name): one.id for one in task.found if one.token}
    ids = {}
    for change in report.changes.values():
        known = there.get((change.token, task.plan.named(change.name)))
        if change.action == "create" and known:
            ids[(change.token, change.name)] = known
    return ids


def find_tagless(
    stack: EngineStack, patterns: Mapping[str, str], report: Report, taking: Callable[[Ids], Program]
) -> dict[tuple[str, str], str]:
    """Find existing resources without tags, which a killed Pulumi process or a lost response has left out of the state.

    No survey lists them; a plan that imports one fails if it does not exist. One that depends on a missing resource cannot exist,
    so only a few are tried.
    """
    wanted = {
        (change.token, change.name): change.inputs
        for change in report.changes.values()
        if change.action == "create" and patterns.get(change.token)
    }
    if not wanted:
        return {}
    begun = {(token, name): properties for token, name, properties in stack.half_made()}
    ids = {}
    for key, inputs in wanted.items():
        ident = import_id(patterns[key[0]], begun.get(key, inputs))
        if ident:
            with suppress(MachinesError):
                readings = stack.preview(taking({key: ident})).readings.values()
                live = next((reading.live for reading in readings if (reading.token, reading.name) == key), None)
                if is_own_part(inputs, live or {}):
                    ids[key] = ident
    return ids


def import_id(pattern: str, properties: Mapping[str, object]) -> str:
    """Format a resource's import ID from `pattern` and its `properties`. Return "" if the ID is not known yet."""
    try:
        ident = pattern.format_map({key: _word(value) for key, value in properties.items()})
    except (KeyError, IndexError):
        return ""
    return "" if UNKNOWN in ident else ident


class Word(str):
    """A property value for an ID or command template. The format spec selects a part: `/-1` is the part after the last slash."""

    def __format__(self, spec: str) -> str:
        return self.split(spec[0])[int(spec[1:])] if spec and UNKNOWN not in self else str(self)


def _word(value: object) -> Word:
    """Convert whole floats to integers, because JSON has only one number type."""
    return Word(int(value) if isinstance(value, float) else value)


def guard(task: Task, report: Report) -> None:
    """Refuse replacements, updates that erase a disk, and deletions of parts of remaining nodes. Raises MachinesError."""
    staying = {server.name for server in task.plan.servers} - task.gone
    owned = [(node_of(change.name, staying | task.gone), change) for change in report.changes.values()]
    bad = [
        (node, change)
        for node, change in owned
        if change.token not in task.cloud.fluid
        and (change.action == "replace" or _wipes(task, change) or (change.action == "delete" and node in staying))
    ]
    if bad and _drops_balancer(task, bad, report):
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
            detail="\n".join([*(in_words(change) for _, change in bad), *([REPLACING_DELETES] if all(nodes) else [])]),
            where=nodes[-1],
            hint=_way_out(nodes),
        )


def _drops_balancer(task: Task, bad: Sequence[tuple[str, Change]], report: Report) -> bool:
    """Return whether the refused changes only delete the targets of a load balancer that was removed from the spec.

    The targets are named after nodes.
    """
    members = {server.name for server in task.plan.servers if server.role == "control-plane"}
    are_targets = all(change.action == "delete" and node in members for node, change in bad)
    deletes_shared = any(change.action == "delete" and not task.node_of(change.name) for change in report.changes.values())
    return are_targets and deletes_shared and not task.plan.balance


def _wipes(task: Task, change: Change) -> bool:
    return change.action == "update" and not changed_properties(change).isdisjoint(task.cloud.wipes.get(change.token, ()))


def _way_out(nodes: Sequence[str]) -> str:
    if not all(nodes):
        return "revert the change of these properties in the spec"
    return f"sloth up {' '.join(f'--replace {node}' for node in nodes)}"


def in_words(change: Change) -> str:
    because = f" because of {', '.join(change.causes)}" if change.causes else ""
    return f"{change.action} {change.name} ({change.token.rpartition(':')[2]}){because}"


def _missing(task: Task, known: Collection[str]) -> frozenset[str]:
    """Return the `known` servers that the survey does not list.

    Only those that this run can recreate: others have no user-data here and are left to another run.
    """
    there = {one.node for one in task.found if one.kind == "server"}
    wanted = {server.name for server in task.plan.servers if server.user_data.reveal()}
    return frozenset((wanted & frozenset(known)) - there)


def _answers(note: Note) -> Answers:
    return Answers(shared=dict(note.shared), balancer=note.balancer)


def _report_ids(task: Task, strays: Mapping[tuple[str, str], str]) -> None:
    names = ", ".join(sorted(name for _, name in strays))
    text = f"{task.cloud.name}: importing resources that an interrupted run created: {names}"
    task.stack.engine.emit(Event(kind="note", title=text))
