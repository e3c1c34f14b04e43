"""Compares two revisions of a record. Secrets are compared, but never shown."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import fields, is_dataclass, replace
from functools import partial
from typing import Any

from sloth.model.redaction import hide_secrets
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret, mask

_IGNORED_FIELDS = ("revision", "runs", "history", "spec_edits", "applied_values", "secret_histories")
Path = tuple[str, ...]


def diff_records(old: Record, new: Record) -> list[dict[str, Any]]:
    """Return each difference's path, old value and new value, in the record's order.

    A wholly added or removed part is one row.
    """
    before, after = (_children(_mark_secrets(record)) for record in (old, new))
    return [row for name in before if name not in _IGNORED_FIELDS for row in _diff_values((name,), before[name], after[name])]


def _mark_secrets(record: Record) -> Record:
    hide = partial(hide_secrets, hide=lambda value: Secret(str(value), known=False))
    goal = replace(record.goal, document=hide(record.goal.document)) if record.goal else None
    return replace(record, document=hide(record.document), goal=goal)


def format_differences(rows: Sequence[Mapping[str, Any]]) -> str:
    """Format the differences for people, with `~` for changed, `+` for added and `-` for removed."""
    found = []
    for row in rows:
        sign = "~" if row["before"] and row["after"] else "+" if row["after"] else "-"
        values = f"{row['before']} -> {row['after']}" if sign == "~" else row["after"] or row["before"]
        found.append(f"{sign} {row['path']}: {values}")
    return "\n".join(found) or "no difference"


def _diff_values(path: Path, old: Any, new: Any) -> Iterator[dict[str, Any]]:
    before, after = _children(old), _children(new)
    if old == new:
        return
    if not (_is_container(old) and _is_container(new)):
        yield {"path": ".".join(path), "before": _format_value(old), "after": _format_value(new)}
        return
    for name in [*before, *(each for each in after if each not in before)]:
        if name in before and name in after:
            yield from _diff_values((*path, name), before[name], after[name])
        else:
            yield {
                "path": ".".join((*path, name)),
                "before": _format_value(before.get(name)),
                "after": _format_value(after.get(name)),
            }


def _is_container(value: Any) -> bool:
    return is_dataclass(value) or isinstance(value, (Mapping, list, tuple))


def _children(value: Any) -> dict[str, Any]:
    """Return the members of a value by name. A list item is keyed by its `name`, or else by its index."""
    if is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in fields(value)}
    if isinstance(value, Mapping):
        return {str(key): item for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return {str(_get_item_name(item) or number): item for number, item in enumerate(value)}
    return {}


def _get_item_name(item: Any) -> Any:
    return item.get("name") if isinstance(item, Mapping) else getattr(item, "name", "")


def _format_value(value: Any) -> str:
    if value is None or value == "":
        return ""
    if _is_container(value):
        return "present"
    return "a secret" if isinstance(value, Secret) else mask(str(value))
