"""Compares one stack with its cloud, without writing any state."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from sloth.errors import MachinesError
from sloth.model.cloud_drift import Corrections, DriftRules, LiveResource, LiveStack, LiveValues, Marks
from sloth.model.progress_event_types import Event
from sloth.pulumi.build_stack_program import Adjustments, Answers
from sloth.pulumi.decide_which_drift_to_undo import (
    Policy,
    StateUpdate,
    ToleratedDrift,
    find_tolerated_drift,
    plan_state_update,
    treat_import_diffs_as_drift,
)
from sloth.pulumi.external_change_notices import report_newly_kept, warn_about_lost_settings
from sloth.pulumi.find_externally_added_resources import (
    ExternalAdditions,
    find_added_attachments,
    find_added_entries,
    find_external_additions,
    get_live_resources,
)
from sloth.pulumi.find_resources_only_in_state import has_original_name_and_tags, is_on_other_server, map_server_ids
from sloth.pulumi.preserve_external_values import correct_stored_inputs
from sloth.pulumi.property_ownership import Kept
from sloth.pulumi.read_resources_outside_stacks import PulumiReader
from sloth.pulumi.read_sizes_and_prevent_shrinking import find_small_disks, treat_resizes_as_drift
from sloth.pulumi.stack import to_camel_case
from sloth.pulumi.stack_with_plan import Task
from sloth.pulumi.translate_progress_events import Change, Report, ResourceReading


@dataclass(kw_only=True)
class Comparison:
    """How a cloud differs from the plan of a stack."""

    report: Report  # what the engine would change
    answers: Answers
    adjustments: Adjustments
    update: StateUpdate
    unrestored: list[Change] = field(default_factory=list)  # drift that stays
    lost_volumes: list[Change] = field(default_factory=list)  # deleted data volumes of servers that still exist
    spared: dict[str, ResourceReading] = field(default_factory=dict)  # by URN: taken volumes of nodes that go
    added: ExternalAdditions = field(default_factory=ExternalAdditions)
    small_disks: dict[str, LiveResource] = field(default_factory=dict)  # by node: servers whose system disks must grow

    def as_plan(self) -> Report:
        """Return all findings as a report of changes. Drift that `up` does not undo has the action `keep`."""
        changes = {urn: change for urn, change in self.report.changes.items() if urn not in self.spared}
        for volume in self.lost_volumes:
            changes[volume.urn] = replace(volume, action="keep", causes=("deleted",))
        for urn, reading in self.report.readings.items():
            if reading.name in self.small_disks:
                update = changes.get(urn, Change(token=reading.token, name=reading.name, action="update", urn=urn))
                changes[urn] = replace(update, causes=(*update.causes, "disk"))
        for index, change in enumerate([*self.unrestored, *self.added.changes()]):
            changes[str(index)] = change
        return replace(self.report, changes=changes)


@dataclass
class _CloudQuery:
    """A cloud query that runs inside a Pulumi program. A failure is recorded, and does not end the program."""

    ask: Callable[[], Any] | None
    answer: Any = field(default=None, repr=False)
    failure: str = ""

    def __call__(self) -> None:
        if self.ask is None:
            return
        try:
            self.answer = self.ask()
        except Exception as error:  # the SDK has no class for a refusal
            self.failure = str(error)


def compare_stack_with_cloud(task: Task) -> Comparison:
    """Read every resource from the cloud and preview the program.

    This runs Pulumi once, or twice if the program needs adjustments. Raises SlothError.
    """
    rules = task.cloud.drift_rules()
    question = _CloudQuery(rules.question)
    plain = Adjustments(question=question)
    report, answers = _preview(task, plain)
    _refuse_unreadable_resources(task, rules, report)
    imported = correct_stored_inputs(task.stack, report, plain.marks)
    taken = _find_repurposed_volumes(task, report)
    resources = {name: resource for name, resource in get_live_resources(report).items() if name not in taken}
    live = LiveStack(plan=task.plan, resources=resources, found=task.found, answer=question.answer)
    corrections = rules.corrections(live) if rules.corrections else {}
    added, hidden = _find_additions_and_hidden(task, rules, live, question)
    _add_hidden_updates(report, hidden)
    policy = replace(_build_drift_policy(task, rules), taken=taken, marks=_mark_corrected_as_needed(plain.marks, corrections))
    entries = find_added_entries(rules, live.resources)
    tolerated = _find_tolerated_drift(task, report, policy, imported)
    with added.tolerate_lookup_errors():
        _tolerate_added_keys(task, live, tolerated, policy)
    unrestored = [
        replace(change, action="keep", causes=tuple(sorted(tolerated.reported[change.name])))
        for change in report.changes.values()
        if tolerated.reported.get(change.name)
    ]
    adjustments = Adjustments(
        ignored=tolerated.ignored, kept=tolerated.kept, entries=entries, corrections=corrections, marks=plain.marks
    )
    report.changes = {urn: change for urn, change in report.changes.items() if not tolerated.covers(change)}
    # What remains may only follow from a change that is ignored now.
    if corrections or entries or (report.changes and tolerated):
        report, answers = _preview(task, adjustments)
        _add_hidden_updates(report, hidden)
    update = plan_state_update(report, policy, tolerated)
    for urn, reading in report.readings.items():
        if urn in report.changes and reading.name in hidden:  # a refresh would not tell them
            update.patch.setdefault(urn, {}).update(hidden[reading.name])
    if not question.failure:
        added.kept += find_added_attachments(rules, report)
    return Comparison(
        report=report,
        answers=answers,
        adjustments=adjustments,
        update=update,
        added=added,
        small_disks=find_small_disks(task, live.resources),
        unrestored=unrestored,
        spared={urn: item for urn, item in report.readings.items() if item.name in task.gone_volumes.intersection(policy.taken)},
        lost_volumes=[
            change for change in _find_deleted_volumes(task, report) if task.find_owner_node(change.name) in live.resources
        ],
    )


def _find_tolerated_drift(task: Task, report: Report, policy: Policy, imported: Collection[str]) -> ToleratedDrift:
    """Find the differences that `up` does not restore, including those on servers whose URN is in `imported`."""
    disk = task.cloud.sizing.system_disk
    ordered = {disk.path if disk else "", *(to_camel_case(key) for key, _, _ in task.cloud.starts.values())}
    ordered.update(task.cloud.write_only.values())
    servers = {server.name for server in task.plan.servers}
    presumed = {}
    for urn, change in report.changes.items():
        if urn in imported and change.name in servers and change.action in ("update", "replace"):
            presumed[change.name] = treat_import_diffs_as_drift(change, report.readings[urn], policy, ordered)
    tolerated = find_tolerated_drift(report, policy)
    for name, items in presumed.items():
        if items:  # `keeping` stores sloth's own values, so that later runs see drift too
            tolerated.kept.setdefault(name, []).extend(items)
    return tolerated


def _find_additions_and_hidden(
    task: Task, rules: DriftRules, live: LiveStack, question: _CloudQuery
) -> tuple[ExternalAdditions, LiveValues]:
    """Find the added resources and the values that the plugin does not read. A refresh shows neither."""
    if question.failure:
        return ExternalAdditions(unread=question.failure), {}
    added = find_external_additions(rules, live, PulumiReader(task.cloud, task.stack.engine), has_network=task.shared is None)
    hidden: LiveValues = {}
    if rules.hidden:
        with added.tolerate_lookup_errors():
            hidden = rules.hidden(live)
    return added, {name: values for name, values in hidden.items() if task.find_owner_node(name) not in task.leaving | task.gone}


def _tolerate_added_keys(task: Task, live: LiveStack, tolerated: ToleratedDrift, policy: Policy) -> None:
    """Exclude a secret property from the drift if the only change is that keys were added outside sloth.

    Pulumi masks secret properties, so the cloud plugin must inspect the property.
    """
    find = task.cloud.drift_rules().added_keys
    sealed = {name: key for name, keys in tolerated.reported.items() for key in keys if key in policy.sealed}
    servers = {name: live.resources[name] for name in sealed if name in live.resources}
    if find is None or not servers:
        return
    for name, keys in find(replace(live, resources=servers), PulumiReader(task.cloud, task.stack.engine)).items():
        tolerated.reported[name].remove(sealed[name])
        tolerated.kept.setdefault(name, []).extend(Kept(path=(sealed[name], key)) for key in keys)


def _mark_corrected_as_needed(marks: Mapping[str, Marks], corrections: Corrections) -> dict[str, Marks]:
    """Return `marks` with the properties that the plugin's rules correct marked as needed."""
    result = dict(marks)
    for name, values in corrections.items():
        before = marks.get(name, Marks())
        result[name] = replace(before, needed=[*before.needed, *map(to_camel_case, values)])
    return result


def warn_about_drift(task: Task, comparison: Comparison, *, remember: bool = True) -> None:
    """Report the drift that `up` cannot undo, and the outside changes that `up` newly keeps.

    With `remember`, the kept changes are not reported again.
    """
    report_newly_kept(task.stack, task.cloud.name, comparison.adjustments.kept, comparison.added, remember=remember)
    warn_about_lost_settings(task, comparison.report, comparison.adjustments.kept, remember=remember)
    texts = [
        f"{change.name}: {', '.join(change.causes)} changed at the cloud; not restored, because that could disrupt its use"
        for change in comparison.unrestored
    ]
    for volume in _find_deleted_volumes(task, comparison.report):
        if volume in comparison.lost_volumes:
            texts.append(f"volume {volume.name} was deleted at the cloud, with its data")
        else:
            texts.append(f"volume {volume.name} was deleted with its server; the new one is empty")
    for item in comparison.spared.values():
        texts.append(f"volume {item.name} ({item.id}) is not deleted with its node: it was moved, or has lost its tags")
    for text in (*texts, *comparison.added.warnings()):
        task.stack.engine.emit(Event(kind="warning", title=f"{task.cloud.name}: {text}"))


def _preview(task: Task, adjustments: Adjustments) -> tuple[Report, Answers]:
    """Preview against the cloud. Nothing is recreated for a node that leaves, or for which this run has no user-data."""
    answers = Answers()
    report = task.stack.preview(task.program(answers, adjustments), refresh=True)
    treat_resizes_as_drift(task, report)
    skipped = task.leaving | {server.name for server in task.plan.servers if not server.user_data.reveal()}
    deleted = {urn: reading.name for urn, reading in report.readings.items() if reading.live is None}
    lost_servers = skipped & set(deleted.values())
    unattached = {f"{name}-attachment" for name in _find_repurposed_volumes(task, report)}
    for urn, reading in list(report.readings.items()):
        node = task.find_owner_node(reading.name)
        if node in lost_servers or (urn in deleted and (node in skipped or reading.name in unattached)):
            report.changes.pop(urn, None)
            # The state keeps it as it is, so that `up` sees no reason to create it.
            report.readings[urn] = replace(reading, live=reading.live or {}, declared=reading.stored)
    return report, answers


def _refuse_unreadable_resources(task: Task, rules: DriftRules, report: Report) -> None:
    """Raise MachinesError if a resource could not be read although the survey lists it, to avoid creating a duplicate."""
    listed = {(found.token, found.id) for found in task.found if found.token in rules.misread}
    for reading in report.readings.values():
        if reading.live is None and (reading.token, reading.id) in listed:
            raise MachinesError(
                "cloud/failed",
                f"{task.cloud.name}: {reading.name} is listed, but could not be read",
                detail=f"its id is {reading.id}; no second one was created",
                where=task.cloud.name,
                hint="wait a minute, then run the command again",
            )


def _add_hidden_updates(report: Report, hidden: LiveValues) -> None:
    """Add to `report` the updates that Pulumi will find once its state contains the cloud's `hidden` values."""
    for urn, reading in report.readings.items():
        if values := hidden.get(reading.name):
            reading.stale = True
            reading.live = {**(reading.live or {}), **values}
            update = Change(token=reading.token, name=reading.name, action="update", causes=tuple(values), urn=urn)
            change = report.changes.get(urn, update)
            report.changes[urn] = replace(change, diffs=(*change.diffs, *values))


def _build_drift_policy(task: Task, rules: DriftRules) -> Policy:
    return Policy(
        protected={server.name for server in task.plan.servers} | _volume_names(task),
        attaching={rules.holder, *rules.restored},
        sealed={key for keys in task.cloud.sealed.values() for key in keys},
        fluid=task.cloud.fluid,
        resent=rules.resent,
    )


def _volume_names(task: Task) -> set[str]:
    return {f"{server.name}-{volume.name}" for server in task.plan.servers for volume in server.volumes}


def _find_repurposed_volumes(task: Task, report: Report) -> set[str]:
    """Find the data volumes that someone has attached to another server, or whose cluster tags were removed."""
    key = task.cloud.drift_rules().holder
    names = _volume_names(task) | task.gone_volumes
    ids = {reading.name: reading.id for reading in report.readings.values()} | map_server_ids(task.found)
    taken = set()
    for reading in report.readings.values():
        if reading.name not in names or not reading.live:
            continue
        is_moved = is_on_other_server(
            reading.stored, reading.live, holder=key, server=ids.get(task.find_owner_node(reading.name))
        )
        is_marked = has_original_name_and_tags(
            reading.stored, reading.live, name=task.plan.named(reading.name), cluster_id=task.plan.cluster_id
        )
        if is_moved or not (is_marked or any(found.id == reading.id for found in task.found)):
            taken.add(reading.name)
    return taken


def _find_deleted_volumes(task: Task, report: Report) -> list[Change]:
    names = _volume_names(task)
    recreated = [change for urn, change in report.changes.items() if change.action == "create" and urn in report.readings]
    return [change for change in recreated if change.name in names]
