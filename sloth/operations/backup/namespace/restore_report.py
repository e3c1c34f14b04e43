"""Formats the plan and the result of a namespace's restore."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence

from sloth.operations.backup.namespace.build_restore_manifests import RECREATED, RESTORE_VERSION, kind_of
from sloth.operations.backup.namespace.plan_restore import Entry, Plan
from sloth.operations.backup.namespace.read_from_backup import SavedNamespace
from sloth.terminal.format_time import format_time


def describe_plan(saved: SavedNamespace, plan: Plan) -> list[str]:
    """Return the lines that list what the restore changes and what it leaves alone."""
    lines = [f"namespace {saved.name} from {saved.manifest.name}, of {format_time(saved.manifest.taken)}"]
    lines += [f"  passed over: {sentence}" for sentence in saved.passed_over]
    kept = _filter_by_action(plan, "keep")
    lines += _format_section("create:", _list_by_kind(_filter_by_action(plan, "create")))
    lines += _format_section("overwrite:", _list_by_kind(_filter_by_action(plan, "overwrite")))
    definitions = sorted({entry.definition for entry in _filter_by_action(plan, "create") if entry.definition})
    lines += _format_section(
        f"definitions that have the version {RESTORE_VERSION} meanwhile, so that objects come with their status:", definitions
    )
    lines += _format_section("exist, and stay as they are:", _list_by_kind([entry for entry in kept if not entry.differs]))
    title = "differ from the backup, and stay as they are without --overwrite:"
    lines += _format_section(title, _list_by_kind([entry for entry in kept if entry.differs]))
    lines += _format_section("left out:", _list_omissions(_filter_by_action(plan, "omit")))
    lines += _format_section("cannot be restored:", list_failures(saved, plan))
    lines += _format_section("lost by overwriting:", plan.losses)
    lines += _format_section("at risk:", plan.writers)
    return lines + _format_section("notes:", list_notes(saved, plan))


def format_result_counts(plan: Plan) -> str:
    """Return `3 created, 1 left as found`."""
    words = {"create": "created", "overwrite": "overwritten", "keep": "left as found", "fail": "failed"}
    counts = Counter(str(entry.action) for entry in plan.entries)
    return ", ".join(f"{counts[action]} {word}" for action, word in words.items() if counts[action] or action == "create")


def list_failures(saved: SavedNamespace, plan: Plan) -> list[str]:
    unreadable = [f"{key}: it cannot be read from the backup: {reason}" for key, reason in saved.unreadable.items()]
    return [*(f"{entry.name}: {entry.note}" for entry in _filter_by_action(plan, "fail")), *unreadable]


def list_notes(saved: SavedNamespace, plan: Plan) -> list[str]:
    """List the ways in which the restored namespace differs from the backup, apart from failures."""
    backup = saved.manifest.name
    notes = [f"{entry.name}: {entry.note}" for entry in plan.entries if entry.note and entry.action not in ("omit", "fail")]
    notes += plan.earlier
    for item in plan.missing:
        kind, name = item["kind"], item["metadata"]["name"]
        command = f"sloth backup show {backup} --objects --kind {kind} --name {name}"
        notes.append(f"{kind} {name} is missing, and is no part of the namespace; to print it: {command}")
    return notes


def _filter_by_action(plan: Plan, action: str) -> list[Entry]:
    return [entry for entry in plan.entries if entry.action == action]


def _format_section(title: str, lines: Sequence[str]) -> list[str]:
    return [title, *(f"  {line}" for line in lines)] if lines else []


def _list_by_kind(entries: Iterable[Entry]) -> list[str]:
    names = defaultdict(list)
    for entry in entries:
        names[kind_of(entry.saved)].append(entry.saved["metadata"]["name"])
    return [f"{kind} {', '.join(listed)}" for kind, listed in names.items()]


def _list_omissions(entries: Sequence[Entry]) -> list[str]:
    """List the omitted objects by reason. Objects that their controllers recreate are only counted."""
    lines = []
    for reason in dict.fromkeys(entry.note for entry in entries):
        alike = [entry for entry in entries if entry.note == reason]
        counts = [f"{kind} ({count})" for kind, count in Counter(kind_of(entry.saved) for entry in alike).items()]
        lines += [f"{line}: {reason}" for line in ([", ".join(counts)] if reason == RECREATED else _list_by_kind(alike))]
    return lines
