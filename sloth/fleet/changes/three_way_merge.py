"""Merges Kubernetes objects three ways, applying the user's changes on top of the changes that others have made since."""

from __future__ import annotations

from typing import Any

from sloth.kube.applying.field_diff import find_list_key
from sloth.kube.merge_patch import is_json_equal
from sloth.kube.wire import Object

_ABSENT: Any = object()
# To remove one of these maps is to remove its entries: what others have added to it stays.
_LOOSE = {"labels", "annotations", "data", "binaryData", "nodeSelector"}
_SERVER_FIELDS = {"managedFields", "resourceVersion", "generation", "uid", "creationTimestamp", "selfLink"}
_COUNTERS = {"deployment.kubernetes.io/revision", "deprecated.daemonset.template.generation"}


def strip_server_fields(item: Object) -> Object:
    """Return the object without the status and the metadata that the cluster writes itself."""
    meta = {key: value for key, value in item["metadata"].items() if key not in _SERVER_FIELDS}
    meta["annotations"] = {key: value for key, value in (meta.get("annotations") or {}).items() if key not in _COUNTERS}
    return {**{key: value for key, value in item.items() if key != "status"}, "metadata": meta}


def merge_three_way(base: Object, mine: Object, theirs: Object) -> tuple[Object, list[str]]:
    """Return the merged object, and the paths that both sides changed differently. In such conflicts, `mine` wins."""
    clashes: list[str] = []
    return _merge_value(base, mine, theirs, "", clashes), clashes


def _merge_value(base: Any, mine: Any, theirs: Any, path: str, clashes: list[str]) -> Any:
    if is_json_equal(mine, base):
        return theirs
    if is_json_equal(theirs, base) or is_json_equal(theirs, mine):
        return mine
    if path.rpartition(".")[2] in _LOOSE:
        mine, theirs = ({} if each is _ABSENT else each for each in (mine, theirs))
    if base is _ABSENT and isinstance(mine, (dict, list)):
        base = type(mine)()
    if all(isinstance(each, dict) for each in (base, mine, theirs)):
        pairs = ((key, f"{path}.{key}" if path else key) for key in {**theirs, **mine})
        return _merge_entries(base, mine, theirs, dict(pairs), clashes)
    if all(isinstance(each, list) for each in (base, mine, theirs)):
        key = find_list_key(base, mine)
        if key and key == find_list_key(mine, theirs):
            return _merge_list(*({item[key]: item for item in each} for each in (base, mine, theirs)), path=path, clashes=clashes)
    clashes.append(path)
    return mine


def _merge_list(base: Object, mine: Object, theirs: Object, *, path: str, clashes: list[str]) -> list[Any]:
    kept_order = list(mine) == [name for name in base if name in mine]
    names = {**theirs, **mine} if kept_order else {**mine, **theirs}
    return list(_merge_entries(base, mine, theirs, {name: f"{path}[{name}]" for name in names}, clashes).values())


def _merge_entries(base: Object, mine: Object, theirs: Object, paths: dict[str, str], clashes: list[str]) -> Object:
    merged = {
        key: _merge_value(base.get(key, _ABSENT), mine.get(key, _ABSENT), theirs.get(key, _ABSENT), path, clashes)
        for key, path in paths.items()
    }
    return {key: value for key, value in merged.items() if value is not _ABSENT}
