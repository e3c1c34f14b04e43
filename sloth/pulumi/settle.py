"""Updates one stack to its plan: preview, refuse unexpected replacements, import unrecorded resources, then change."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from sloth.contracts.cloud import Cloud
from sloth.errors import MachinesError
from sloth.model.cloud import CloudPlan, Found
from sloth.model.event import Event
from sloth.pulumi import notes
from sloth.pulumi.events import UNKNOWN, Change, Report
from sloth.pulumi.notes import Note
from sloth.pulumi.program import Answers, Ids, program
from sloth.pulumi.stack import EngineStack, Program


@dataclass(frozen=True, kw_only=True)
class Task:
    """One stack and its plan."""

    cloud: Cloud
    stack: EngineStack
    plan: CloudPlan
    shared: Mapping[str, str] | None = None  # ids from the first stack; None = this is the first
    found: Sequence[Found] = ()  # what the survey saw
    gone: frozenset[str] = frozenset()  # nodes whose machines go now
    leaving: frozenset[str] = frozenset()  # nodes that go soon: until then their resources stay as they are
    off: frozenset[str] = frozenset()  # nodes whose servers are switched off, to be started

    @property
    def folder(self) -> Path:
        """Folder of the stack's note."""
        return self.stack.engine.work

    def digest(self) -> str:
        """Digest of the plan."""
        engine = self.stack.engine
        return notes.digest(self.plan, self.shared, f"{engine.command.version} {self.cloud.sdk.module}")

    def refresh(self) -> None:
        """Remove missing resources from the state. Existing servers are not read, because some clouds return their user-data."""
        mine = {server.name for server in self.plan.servers}
        self.stack.refresh(but=[(one.token, one.node) for one in self.found if one.kind == "server" and one.node in mine])


def preview_changes(task: Task) -> tuple[Report, Answers]:
    """Preview the changes."""
    note = notes.read(task.folder, task.stack.name)
    if note is not None and note.digest == task.digest() and not _missing(task, note.servers):
        return Report(), _answers(note)
    answers = Answers()
    plain = program(task.cloud, task.plan, answers, shared=task.shared)
    return task.stack.preview(plain), answers


def settle(task: Task) -> tuple[bool, Answers]:
    """Apply the plan; return whether anything changed. Raises SlothError. After an interruption, the next call continues."""
    note = notes.read(task.folder, task.stack.name)
    missing = _missing(task, note.servers if note else ())
    if note is not None and note.digest == task.digest() and not (missing or task.off):
        return False, _answers(note)
    notes.drop(task.folder, task.stack.name)
    if task.off:
        task.stack.seen_off(task.off, task.cloud.starts)
    if missing:
        task.refresh()  # somebody deleted servers: the state has to learn it
    changed, answers = _change(task, known=note is not None)
    if not task.leaving:  # else the stack is not all that the plan says; the deletion that follows leaves a note
        servers = tuple(server.name for server in task.plan.servers)
        note = Note(digest=task.digest(), servers=servers, shared=answers.shared, balancer=answers.balancer)
        notes.write(task.folder, task.stack.name, note)
    return changed, answers


def _change(task: Task, *, known: bool) -> tuple[bool, Answers]:
    answers = Answers()
    whole = partial(program, task.cloud, task.plan, answers, shared=task.shared, still=_still(task), off=task.off)
    plain = whole()
    report, taken = Report(), False
    if known or task.found:  # else there is nothing at the cloud that could be lost
        report = _seen_through(task, plain)
        if strays := strays_of(task, report):
            report, taken = _taken_over(task, plain, strays), True
        if not known and (parts := find_tagless(task.stack, task.cloud.tagless, report, lambda ids: whole(adopt=ids))):
            # cut off, or another machine's
            report, taken = _taken_over(task, plain, parts), True
        if known and not (taken or report.changes):
            _sweep(task)
            return False, answers
    # Without a note also where nothing is to be changed: if a run was cut off while it took things over, the state may not know
    # yet what they depend on.
    done = _up(task, plain, report)
    if _missing(task, done.kept):  # nothing was seen of a cluster that this machine does not know, but the state has it
        task.refresh()
        done = _up(task, plain, Report())
    return taken or bool(done.changes), answers


def _taken_over(task: Task, plain: Program, ids: Ids) -> Report:
    """Changes that remain after the import."""
    _report_ids(task, ids)
    task.stack.take_over(task.cloud, ids)
    return _seen_through(task, plain)


def _sweep(task: Task) -> None:
    """Remove a killed engine's lock if no operation would meet it."""
    for who in task.stack.engine.sweep(task.stack.name):
        title = f"{task.cloud.name}: removed the lock of a dead run ({who})"
        task.stack.engine.emit(Event(kind="note", title=title))


def _seen_through(task: Task, plain: Program) -> Report:
    """Preview after missing servers were removed from the state. Refuses harmful changes."""
    report = task.stack.preview(plain)
    if _missing(task, report.kept):
        task.refresh()
        report = task.stack.preview(plain)
    guard(task, report)
    return report


def _up(task: Task, wanted: Program, expected: Report) -> Report:
    """Apply the changes. Results of interrupted operations are known from the survey.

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
    """Resources to create that exist at the cloud already, from an interrupted run."""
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
    """Find existing resources without tags, from a killed engine or a lost answer.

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
        ident = _ident(patterns[key[0]], begun.get(key, inputs))
        if ident:
            with suppress(MachinesError):
                stack.preview(taking({key: ident}))
                ids[key] = ident
    return ids


def _ident(pattern: str, properties: Mapping[str, object]) -> str:
    """The id for the import; "" if it is not known yet."""
    try:
        ident = pattern.format_map({key: _word(value) for key, value in properties.items()})
    except (KeyError, IndexError):
        return ""
    return "" if UNKNOWN in ident else ident


class Word(str):
    """A property in an id or a command, or a part of it: `/-1` is the last part between slashes."""

    def __format__(self, spec: str) -> str:
        return self.split(spec[0])[int(spec[1:])] if spec and UNKNOWN not in self else str(self)


def _word(value: object) -> Word:
    """Convert whole floats to integers, because JSON has only one number type."""
    return Word(int(value) if isinstance(value, float) else value)


def guard(task: Task, report: Report) -> None:
    """Refuse replacements, and deletions of parts of remaining nodes. Raises MachinesError."""
    staying = {server.name for server in task.plan.servers} - task.gone
    owned = [(node_of(change.name, staying | task.gone), change) for change in report.changes.values()]
    bad = [
        (node, change)
        for node, change in owned
        if change.token not in task.cloud.fluid
        and (change.action == "replace" or (change.action == "delete" and node in staying))
    ]
    if bad:
        nodes = sorted({node for node, _ in bad})  # "" for what nodes share
        raise MachinesError(
            "cloud/would-replace",
            f"{task.cloud.name}: {len(bad)} resources would be replaced or deleted; nothing was changed",
            detail="\n".join(in_words(change) for _, change in bad),
            where=nodes[-1],
            hint=_way_out(nodes),
        )


def _way_out(nodes: Sequence[str]) -> str:
    if not all(nodes):
        return "revert the change of these properties in the spec"
    return f"sloth up {' '.join(f'--replace {node}' for node in nodes)}"


def node_of(name: str, nodes: frozenset[str] | set[str]) -> str:
    """Node that a resource belongs to (its server, or `NODE-part`); "" if it is shared."""
    if name in nodes:
        return name
    owners = [node for node in nodes if name.startswith(f"{node}-")]
    return max(owners, key=len, default="")


def in_words(change: Change) -> str:
    because = f" because of {', '.join(change.causes)}" if change.causes else ""
    return f"{change.action} {change.name} ({change.token.rpartition(':')[2]}){because}"


def _missing(task: Task, known: Collection[str]) -> frozenset[str]:
    """Known servers that the survey does not list.

    Only those that this run can recreate: others have no user-data here and are left to another run.
    """
    there = {one.node for one in task.found if one.kind == "server"}
    wanted = {server.name for server in task.plan.servers if server.user_data.reveal()}
    return frozenset((wanted & frozenset(known)) - there)


def _still(task: Task) -> Callable[[str], bool] | None:
    """Whether a resource belongs to a leaving node: its changes are ignored so that they cannot block the removal."""
    if not task.leaving:
        return None
    nodes = {server.name for server in task.plan.servers}
    return lambda name: node_of(name, nodes) in task.leaving


def _answers(note: Note) -> Answers:
    return Answers(shared=dict(note.shared), balancer=note.balancer)


def _report_ids(task: Task, strays: Mapping[tuple[str, str], str]) -> None:
    names = ", ".join(sorted(name for _, name in strays))
    text = f"{task.cloud.name}: importing resources that an interrupted run created: {names}"
    task.stack.engine.emit(Event(kind="note", title=text))
