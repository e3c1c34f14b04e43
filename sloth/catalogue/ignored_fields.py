"""Leaves the fields in an addon's `ignore` as they are in the cluster.

A field that another manager owns is left out, so that nothing is overwritten that they write meanwhile. Any other is sent with
its live value: server-side apply would remove it otherwise.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from sloth.catalogue.apply_set import is_helm_manager
from sloth.catalogue.generated import SecretKey, list_values
from sloth.catalogue.hooks import events_of
from sloth.catalogue.placement import identify, look_up
from sloth.catalogue.source import Object
from sloth.kube.applying.difference import find_list_key
from sloth.kube.applying.fields import extract, union, value_at
from sloth.kube.secret_data import as_stored
from sloth.model.addon_settings import IgnoreRule

if TYPE_CHECKING:
    from sloth.kube import Client


@dataclass(frozen=True)
class _Live:
    """A part of a live object, with the fields that sloth (`ours`) and others (`theirs`) manage there. None means not owned."""

    value: Any = None
    ours: Mapping[str, Any] | None = None
    theirs: Mapping[str, Any] | None = None

    def field(self, key: str) -> _Live:
        return self._below(f"f:{key}", self.value.get(key) if isinstance(self.value, dict) else None)

    def item(self, item: Object) -> _Live:
        steps = (*(self.ours or ()), *(self.theirs or ()))
        return self._below(next((step for step in steps if value_at([item], [step])), ""), item)

    def _below(self, step: str, value: Any) -> _Live:
        return _Live(value, (self.ours or {}).get(step), (self.theirs or {}).get(step))

    def to_send(self) -> Any:
        """Return the value to apply so that this part stays unchanged, or None to omit the part."""
        if self.ours is not None:
            return extract(self.value, self.ours)
        return self.value if self.theirs is None else None


def keep_ignored(objects: Sequence[Object], rules: Sequence[IgnoreRule], client: Client) -> list[Object]:
    """Return the objects, adjusted so that applying them changes no ignored field. New objects keep all their fields."""
    found = list(objects)
    covered = [index for index, item in enumerate(objects) if _list_paths(item, rules)]
    for index, live in zip(covered, look_up([objects[index] for index in covered], client), strict=True):
        if live:
            found[index] = _keep_all(objects[index], rules, _read_owners(live, client.manager))
    return found


def without_ignored(objects: Sequence[Object], rules: Sequence[IgnoreRule]) -> list[Object]:
    """Return the objects without their ignored fields, for a comparison."""
    return [_keep_all(item, rules, _Live()) for item in objects]


def list_ignored_keys(objects: Sequence[Object], rules: Sequence[IgnoreRule]) -> set[SecretKey]:
    """Return the keys of Secrets that no run changes. The rules do not cover hooks."""
    members = [item for item in objects if not events_of(item)]
    return list_values(members).keys() - list_values(without_ignored(members, rules)).keys()


def name_unused_rules(objects: Sequence[Object], rules: Sequence[IgnoreRule]) -> list[str]:
    """Return a note for each rule that covers no object."""
    unused = [rule for rule in rules if not any(_list_paths(item, [rule]) for item in objects)]
    return [f"`ignore` matches no object: {rule.kind} {rule.name}".strip() for rule in unused]


def _list_paths(item: Object, rules: Sequence[IgnoreRule]) -> list[str]:
    return [path for rule in rules if rule.covers(*identify(item)) for path in rule.fields]


def _read_owners(live: Object, manager: str) -> _Live:
    ours: list[Object] = []
    theirs: list[Object] = []
    for entry in live["metadata"].get("managedFields") or ():
        is_ours = (entry.get("manager"), entry.get("operation")) == (manager, "Apply") or is_helm_manager(entry)
        (ours if is_ours else theirs).append(entry.get("fieldsV1") or {})
    return _Live(live, union(ours), union(theirs))


def _keep_all(item: Object, rules: Sequence[IgnoreRule], live: _Live) -> Object:
    for path in _list_paths(item, rules):
        item = _keep(as_stored(item), live, "." + path.replace("\\.", "."))
    return item


def _keep(wanted: Any, live: _Live, path: str) -> Any:
    if not path:
        return live.to_send()
    if path.startswith("[") and isinstance(wanted, list):
        return _keep_in_list(wanted, live, path)
    if path.startswith(".") and isinstance(wanted, dict | None):
        return _keep_in_map(wanted, live, path)
    return wanted


def _keep_in_map(wanted: Object | None, live: _Live, path: str) -> Object | None:
    """Preserve the live value at `path` in a map.

    Keys may contain dots, as `tls.crt` does, so the existing keys decide where the path is split.
    """
    found = dict(wanted or {})
    for key in {**found, **(live.value if isinstance(live.value, dict) else {})}:
        if not path.startswith(f".{key}"):
            continue
        found[key] = _keep(found.get(key), live.field(key), path.removeprefix(f".{key}"))
        if found[key] is None:
            del found[key]
    return found or (wanted if wanted == {} else None)


def _keep_in_list(wanted: list[Any], live: _Live, path: str) -> list[Any]:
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
            found.append(_keep(item, live.item(twins[0]) if twins else _Live(), rest))
    return [item for item in found if item is not None]
