"""Lists the fields in which a spec differs from the spec that is saved in the state."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from sloth.config.load import load_recorded_spec

_MAX_LISTED_PATHS = 8


def list_edited_settings(recorded: Mapping[str, Any], raw: Mapping[str, Any]) -> list[str]:
    """List the paths at which the spec `raw` differs from `recorded`, except for pool counts and added or removed hosts."""
    if not recorded or recorded == raw:
        return []
    paths = _list_differences(load_recorded_spec(recorded).raw, raw, "")  # loading adds the defaults of this version
    return [path for path in paths if not _is_node_membership_path(path)]


def list_node_edits(recorded: Mapping[str, Any], raw: Mapping[str, Any]) -> list[str]:
    """List the edited settings that affect nodes, which excludes addon settings and settings that only permit a command."""
    paths = list_edited_settings(recorded, raw)
    others = ("spec.addons", "spec.isolateApplications", "spec.protect", "spec.state", "spec.selfHeal")
    return [path for path in paths if not path.startswith(others)]


def format_extra_edits_warning(paths: Sequence[str]) -> str:
    """Return the warning for a command that applies these spec edits in addition to its own work."""
    return f"these edits of the spec are applied too: {', '.join(paths)}"


def format_edited_paths(paths: Sequence[str]) -> str:
    """Format the first few paths as a comma-separated list, followed by the number of remaining paths."""
    more = f" and {len(paths) - _MAX_LISTED_PATHS} more" if len(paths) > _MAX_LISTED_PATHS else ""
    return ", ".join(path.removeprefix("spec.") for path in paths[:_MAX_LISTED_PATHS]) + more


def digest_values_by_path(value: object, path: str, digest: Callable[[object], str]) -> Iterator[tuple[str, str]]:
    """Yield each path with the digest of its value.

    An unnamed list item is keyed by its digest, so moving the item does not count as an edit.
    """
    items = _children_by_path_segment(value)
    if items is None and isinstance(value, list):
        items = {f"[#{digest(item)}]": True for item in value}
    yield path, digest(value if items is None else {})
    for key, item in (items or {}).items():
        yield from digest_values_by_path(item, f"{path}{key}".lstrip("."), digest)


def _is_node_membership_path(path: str) -> bool:
    pool, _, field = path.partition("].")
    return pool.startswith("spec.pools[") and (field == "count" or (field.startswith("hosts[") and field.endswith("]")))


def _list_differences(before: object, now: object, path: str) -> Iterator[str]:
    old, new = _children_by_path_segment(before), _children_by_path_segment(now)
    if old is not None and new is not None:
        for key in {**old, **new}:
            yield from _list_differences(old.get(key), new.get(key), f"{path}{key}".lstrip("."))
    elif before != now:
        yield path


def _children_by_path_segment(value: object) -> dict[str, object] | None:
    """Map path segments (`.key` or `[name]`) to the items of a mapping, or of a list of named entries."""
    if isinstance(value, Mapping):
        return {f".{key}": item for key, item in value.items()}
    if isinstance(value, list) and all(isinstance(item, Mapping) and "name" in item for item in value):
        return {f"[{item['name']}]": item for item in value}
    return None
