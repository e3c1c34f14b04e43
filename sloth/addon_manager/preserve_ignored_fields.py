"""Preserves the live values of the fields that an addon's `ignore` lists.

A field that another field manager owns is omitted, so that sloth does not overwrite that manager's concurrent changes. Every
other ignored field is sent with its live value, because server-side apply would otherwise remove the field.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.apply_set import is_helm_manager
from sloth.addon_manager.find_chart_generated_secrets import SecretKey, list_secret_values
from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import fetch_live_objects, get_object_identity
from sloth.addon_manager.run_helm_hooks import list_hook_events
from sloth.kube.applying.field_diff import find_list_key
from sloth.kube.applying.managed_field_set_operations import extract_fields, unite_field_sets, value_at
from sloth.kube.convert_secret_string_data import fold_string_data
from sloth.model.addon_settings import IgnoreRule

if TYPE_CHECKING:
    from sloth.kube import Client


@dataclass(frozen=True)
class _LiveField:
    """A part of a live object, with the fields that sloth (`ours`) and others (`theirs`) manage there. None means not owned."""

    value: Any = None
    ours: Mapping[str, Any] | None = None
    theirs: Mapping[str, Any] | None = None

    def field(self, key: str) -> _LiveField:
        return self._descend(f"f:{key}", self.value.get(key) if isinstance(self.value, dict) else None)

    def item(self, item: Object) -> _LiveField:
        steps = (*(self.ours or ()), *(self.theirs or ()))
        return self._descend(next((step for step in steps if value_at([item], [step])), ""), item)

    def _descend(self, step: str, value: Any) -> _LiveField:
        return _LiveField(value, (self.ours or {}).get(step), (self.theirs or {}).get(step))

    def get_value_to_apply(self) -> Any:
        """Return the value to apply so that this part stays unchanged, or None to omit the part."""
        if self.ours is not None:
            return extract_fields(self.value, self.ours)
        return self.value if self.theirs is None else None


def preserve_ignored_fields(objects: Sequence[Object], rules: Sequence[IgnoreRule], client: Client) -> list[Object]:
    """Return the objects, adjusted so that applying them changes no ignored field. New objects keep all their fields."""
    found = list(objects)
    covered = [index for index, item in enumerate(objects) if _list_ignored_paths(item, rules)]
    for index, live in zip(covered, fetch_live_objects([objects[index] for index in covered], client), strict=True):
        if live:
            found[index] = _preserve_object_fields(objects[index], rules, _read_field_owners(live, client.manager))
    return found


def without_ignored(objects: Sequence[Object], rules: Sequence[IgnoreRule]) -> list[Object]:
    """Return the objects without their ignored fields, for a comparison."""
    return [_preserve_object_fields(item, rules, _LiveField()) for item in objects]


def list_ignored_keys(objects: Sequence[Object], rules: Sequence[IgnoreRule]) -> set[SecretKey]:
    """Return the keys of Secrets that no run changes. The rules do not cover hooks."""
    members = [item for item in objects if not list_hook_events(item)]
    return list_secret_values(members).keys() - list_secret_values(without_ignored(members, rules)).keys()


def describe_unused_rules(objects: Sequence[Object], rules: Sequence[IgnoreRule]) -> list[str]:
    """Return a note for each rule that covers no object."""
    unused = [rule for rule in rules if not any(_list_ignored_paths(item, [rule]) for item in objects)]
    return [f"`ignore` matches no object: {rule.kind} {rule.name}".strip() for rule in unused]


def _list_ignored_paths(item: Object, rules: Sequence[IgnoreRule]) -> list[str]:
    return [path for rule in rules if rule.covers(*get_object_identity(item)) for path in rule.fields]


def _read_field_owners(live: Object, manager: str) -> _LiveField:
    ours: list[Object] = []
    theirs: list[Object] = []
    for entry in live["metadata"].get("managedFields") or ():
        is_ours = (entry.get("manager"), entry.get("operation")) == (manager, "Apply") or is_helm_manager(entry)
        (ours if is_ours else theirs).append(entry.get("fieldsV1") or {})
    return _LiveField(live, unite_field_sets(ours), unite_field_sets(theirs))


def _preserve_object_fields(item: Object, rules: Sequence[IgnoreRule], live: _LiveField) -> Object:
    for path in _list_ignored_paths(item, rules):
        item = _preserve_field(fold_string_data(item), live, "." + path.replace("\\.", "."))
    return item


def _preserve_field(wanted: Any, live: _LiveField, path: str) -> Any:
    if not path:
        return live.get_value_to_apply()
    if path.startswith("[") and isinstance(wanted, list):
        return _preserve_in_list(wanted, live, path)
    if path.startswith(".") and isinstance(wanted, dict | None):
        return _preserve_in_map(wanted, live, path)
    return wanted


def _preserve_in_map(wanted: Object | None, live: _LiveField, path: str) -> Object | None:
    """Preserve the live value at `path` in a map.

    Keys may contain dots, as `tls.crt` does, so the existing keys decide where the path is split.
    """
    found = dict(wanted or {})
    for key in {**found, **(live.value if isinstance(live.value, dict) else {})}:
        if not path.startswith(f".{key}"):
            continue
        found[key] = _preserve_field(found.get(key), live.field(key), path.removeprefix(f".{key}"))
        if found[key] is None:
            del found[key]
    return found or (wanted if wanted == {} else None)


def _preserve_in_list(wanted: list[Any], live: _LiveField, path: str) -> list[Any]:
    selector, _, rest = path[1:].partition("]")
    present = live.value if isinstance(live.value, list) else []
    key = find_list_key(wanted, present)
    found = []
    for index, item in enumerate(wanted):
        twins = [other for other in present if other[key] == item[key]] if key else present[index : index + 1]
        is_new = bool(present) and not twins
        if is_new or selector not in ("*", str(item[key] if key else index)):
            found.append(item)
        else:
            found.append(_preserve_field(item, live.item(twins[0]) if twins else _LiveField(), rest))
    return [item for item in found if item is not None]
