"""Patches an invalid spec in memory, so that the cross-field rules can run and all problems are reported together.

Invalid parts are removed, and substitutes are used for missing parts. Findings that depend on those parts are dropped
(`overlaps_invalid_path`).
"""

from __future__ import annotations

import copy
from collections.abc import Iterable
from typing import Any

from sloth.config.schema_assembly import Schema
from sloth.config.schema_errors import Fault
from sloth.config.schema_validator import find_schema_errors as find_faults
from sloth.config.yaml_tree_with_positions import Path

_MAX_REPAIR_PASSES = 6  # leaving something out may show the next fault behind it
_POOLS: Path = ("spec", "pools")


def salvage_invalid_spec(document: Schema, given: Any, faults: Iterable[Fault]) -> dict[str, Any] | None:
    """A valid spec with as much of `given` as possible; None if that fails."""
    data = copy.deepcopy(given)
    remaining = list(faults)
    for _ in range(_MAX_REPAIR_PASSES):
        if not remaining:
            return dict(data)
        for fault in remaining:
            if not fault.path and fault.keyword == "type":
                return None
            _repair_schema_error(data, fault)
        remaining = find_faults(document, data)
    return None


def overlaps_invalid_path(path: Path, wrong: Iterable[Path]) -> bool:
    """Return whether `path` is one of the invalid paths in `wrong`, or an ancestor or descendant of such a path."""
    return any(path[: len(other)] == other or other[: len(path)] == path for other in wrong)


def _repair_schema_error(data: Any, fault: Fault) -> None:
    holder = _get_value_at(data, fault.path)
    if fault.in_names:
        _remove_value(data, (*fault.path, str(fault.value)))
    elif fault.keyword == "additionalProperties" and isinstance(holder, dict):
        for name in set(holder) - set(fault.schema.get("properties", {})):
            del holder[name]
    elif fault.keyword == "required" and isinstance(holder, dict):
        for name in fault.limit:
            _fill_placeholder(data, holder, fault.path, name)
    else:
        _remove_value(data, fault.path)


def _get_value_at(data: Any, path: Path) -> Any:
    for part in path:
        try:
            data = data[part]
        except (KeyError, IndexError, TypeError):
            return None
    return data


def _fill_placeholder(data: Any, holder: dict[str, Any], path: Path, name: str) -> None:
    number = path[-1] if path else 0
    known: dict[str, Any] = {
        "metadata": {"name": "cluster"},
        "spec": {"pools": [_build_placeholder_pool(0)]},
        "pools": [_build_placeholder_pool(0)],
    }
    if path[:1] == ("metadata",):
        known["name"] = "cluster"
    if path[:2] == _POOLS:
        known |= {"name": f"unnamed-{number}", "role": "worker", "address": f"unnamed-{number}"}
    if name in holder:
        return
    if name in known:
        holder[name] = known[name]
    else:
        _remove_value(data, path)


def _build_placeholder_pool(number: int) -> dict[str, Any]:
    return {"name": f"unnamed-{number}", "role": "worker"}


def _remove_value(data: Any, path: Path) -> None:
    if not path:
        return
    holder = _get_value_at(data, path[:-1])
    last = path[-1]
    if isinstance(holder, dict):
        holder.pop(str(last), None)
    elif isinstance(holder, list) and path[:-1] == _POOLS and isinstance(last, int) and last < len(holder):
        holder[last] = _build_placeholder_pool(last)  # other pools keep their index
    elif isinstance(holder, list):
        _remove_value(data, path[:-1])
