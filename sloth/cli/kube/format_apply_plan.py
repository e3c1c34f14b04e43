"""Formats the plan of an apply as text for people."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from sloth.kube.applying.field_diff import Field
from sloth.kube.applying.rejection_errors import describe_interruption
from sloth.model.text_formatting import make_printable

if TYPE_CHECKING:
    from sloth.kube.applying.apply_set_members import Entry
    from sloth.kube.applying.plan_types import Change, Plan

_SIGNS = {"create": "+", "change": "~", "recreate": "±", "same": "=", "delete": "-", "keep": "!"}
_WORDS = {
    "create": "to create",
    "change": "to change",
    "recreate": "to recreate",
    "same": "unchanged",
    "delete": "to delete",
    "keep": "kept although not in the set",
}


def format_apply_plan(plan: Plan) -> str:
    """Format a plan with one line per object, indented lines for the object's fields, and the totals."""
    lines: list[str] = []
    for change in plan.changes:
        if change.action == "same" and not change.stays:
            continue
        lines.append(f"{_SIGNS[change.action]} {format_object_name(change)}{'  (predicted)' if change.predicted else ''}")
        lines += [f"    {why}" for why in change.why]
        lines += [f"    recreated: {describe_interruption(change.entry.kind)}"] if change.why else []
        lines += [
            f"    {each.path}: {_indent_value(each.before)} → {_indent_value(each.after)}"
            for each in map(Field.redact, change.fields)
        ]
        lines += [
            f"    {each.path}: {_indent_value(each.before)} stays, {_describe_field_owners(change)}"
            for each in map(Field.redact, change.stays)
        ]
        lines += [f"    Warning: {_indent_value(loss.text)}" for loss in change.losses]
    counts: Counter[str] = Counter(change.action for change in plan.changes)
    words = [f"{counts[action]} {word}" for action, word in _WORDS.items() if counts[action]]
    return make_printable("\n".join([*lines, ", ".join(words) or "nothing to apply"]), lines=True)


def _indent_value(text: str) -> str:
    """Indent further lines, so that a value cannot look like a line of the plan."""
    return text.replace("\n", "\n        ") or "-"


def _format_kind(entry: Entry) -> str:
    return f"{entry.kind.lower()}.{entry.group}".rstrip(".")


def _describe_field_owners(change: Change) -> str:
    """Name the managers that set a field that the manifest lacks, and the option that removes the field."""
    options = " ".join(f"--take-over {name}" for name in change.holders)
    return f"set by {', '.join(change.holders)}; {options} removes it"


def format_object_name(change: Change) -> str:
    """Format the changed object's kind and name, such as `deployment.apps shop/web`."""
    entry = change.entry
    return f"{_format_kind(entry)} {entry.namespace}/{entry.name}" if entry.namespace else f"{_format_kind(entry)} {entry.name}"
