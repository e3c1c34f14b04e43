"""Strategic merge patches, with the result of `kubectl patch` and of the API server: directives, keys of lists and order.

The format is described in kubernetes/community, contributors/devel/sig-api-machinery/strategic-merge-patch.md. What that leaves
open follows k8s.io/apimachinery, pkg/util/strategicpatch. tests/kube/test_strategic_merge.py compares with the real kubectl.
"""

from __future__ import annotations

import copy
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from sloth.kube.merge_schema import MergeSchema, get_builtin_merge_schema

_PATCH = "$patch"
_RETAIN = "$retainKeys"
_ORDER = "$setElementOrder"
_DELETE = "$deleteFromPrimitiveList"


class PatchError(ValueError):
    """A patch that cannot be applied. The message names the field but no value, which may be a secret."""

    def __init__(self, path: str, why: str) -> None:
        super().__init__(f"{path.removeprefix('.')}: {why}" if path else why)


def supports_strategic_merge(item: Mapping[str, Any]) -> bool:
    """Whether the object's kind is built in. Custom resources take JSON merge patches only."""
    return bool(_get_merge_schema(item).schema)


def strategic_merge(item: Mapping[str, Any], patch: Any, shape: MergeSchema | None = None) -> dict[str, Any]:
    """Return a patched copy of an object. `shape`: by default that of the object's kind. Raises PatchError."""
    if not isinstance(patch, Mapping):
        raise PatchError("", "a strategic merge patch is a map")
    return _merge_map(copy.deepcopy(dict(item)), copy.deepcopy(dict(patch)), shape or _get_merge_schema(item), "")


def find_directives(value: Any, path: str = "") -> Iterator[str]:
    """Yield the path of each patch directive, such as `$patch`.

    A patched object still contains directives where the patch had nothing to merge with.
    """
    if isinstance(value, Mapping):
        for name, inner in value.items():
            if name.partition("/")[0] in (_PATCH, _RETAIN, _ORDER, _DELETE):
                yield f"{path}.{name}".removeprefix(".")
            yield from find_directives(inner, f"{path}.{name}")
    elif isinstance(value, list):
        for index, inner in enumerate(value):
            yield from find_directives(inner, f"{path}[{index}]")


def _get_merge_schema(item: Mapping[str, Any]) -> MergeSchema:
    return get_builtin_merge_schema(str(item.get("apiVersion")), str(item.get("kind")))


def _merge_map(item: dict[str, Any], patch: dict[str, Any], shape: MergeSchema, path: str) -> dict[str, Any]:
    if _PATCH in patch:
        return _apply_map_directive(patch, path)
    if _RETAIN in patch:
        item = _retain_keys(item, patch, path)
    orders = {_parse_directive_field(name, _ORDER, path): order for name, order in patch.items() if name.startswith(_ORDER)}
    found = dict(item)
    for name, order in orders.items():
        if not all(isinstance(each, list) for each in (order, item.get(name, []), patch.get(name, []))):
            raise PatchError(f"{path}.{name}", f"`{_ORDER}` and its field must be lists")
        if name in item or name in patch:
            found[name] = _merge_in_order(item.get(name), patch.get(name), order, shape.field(name), f"{path}.{name}")
    for name, value in patch.items():
        if not (name in orders or name == _RETAIN or name.startswith((_ORDER, _DELETE))):
            _merge_field(found, name, value, shape.field(name), f"{path}.{name}")
    for directive, values in patch.items():
        if directive.startswith(_DELETE):
            _delete_values(found, _parse_directive_field(directive, _DELETE, path), values, shape, path)
    return found


def _apply_map_directive(patch: dict[str, Any], path: str) -> dict[str, Any]:
    if patch[_PATCH] not in ("replace", "delete"):
        raise PatchError(path, f"`{_PATCH}` must be `replace` or `delete`")
    return {name: value for name, value in patch.items() if name != _PATCH} if patch[_PATCH] == "replace" else {}


def _retain_keys(item: dict[str, Any], patch: dict[str, Any], path: str) -> dict[str, Any]:
    names = patch[_RETAIN]
    if not isinstance(names, list):
        raise PatchError(path, f"`{_RETAIN}` must be a list")
    for name, value in patch.items():
        if value is not None and name not in names and not name.startswith((_RETAIN, _ORDER, _DELETE)):
            raise PatchError(path, f"the patch sets `{name}`, which is missing in `{_RETAIN}`")
    return {name: value for name, value in item.items() if name in names}


def _parse_directive_field(directive: str, prefix: str, path: str) -> str:
    head, slash, name = directive.partition("/")
    if head != prefix or not slash:
        raise PatchError(path, f"`{directive}` must have the form `{prefix}/FIELD`")
    return name


def _merge_field(item: dict[str, Any], name: str, value: Any, shape: MergeSchema, path: str) -> None:
    old = item.get(name)
    if isinstance(old, dict) and isinstance(value, dict):
        item[name] = value if shape.replaced else _merge_map(old, value, shape, path)
    elif isinstance(old, list) and isinstance(value, list):
        item[name] = _merge_list(old, value, shape, path) if shape.merged else value
    elif value is None or _has_directive(value):
        item.pop(name, None)
    else:
        item[name] = _strip_directives(value, nulls=True)


def _delete_values(item: dict[str, Any], name: str, values: Any, shape: MergeSchema, path: str) -> None:
    old = item.get(name)
    if values is None:
        item.pop(name, None)
    elif isinstance(old, list) and isinstance(values, list):
        if _is_list_of_maps([*old, *values], f"{path}.{name}"):
            item[name] = _merge_list(old, values, shape.field(name), f"{path}.{name}")
        else:
            item[name] = [each for each in old if each not in values]


def _has_directive(value: Any) -> bool:
    return isinstance(value, dict) and _PATCH in value


def _strip_directives(value: Any, *, nulls: bool) -> Any:
    """Drop the maps with `$patch`, and nulls, from a new value: there is nothing that they could remove."""
    if isinstance(value, dict):
        kept = {name: each for name, each in value.items() if not (_has_directive(each) or (nulls and each is None))}
        return {name: _strip_directives(each, nulls=nulls) for name, each in kept.items()}
    if isinstance(value, list):
        return [_strip_directives(each, nulls=nulls) for each in value if not _has_directive(each)]
    return value


def _is_list_of_maps(items: Sequence[Any], path: str) -> bool:
    types = {type(each) for each in items}
    if len(types) > 1 or types & {list, type(None)}:
        raise PatchError(path, "the items of a merged list must be all maps or all plain values of one type")
    return dict in types


def _list_item_keys(items: Sequence[Any], key: str, path: str) -> list[Any]:
    """Return the values that identify the items: their merge keys, or the items themselves if there is no key."""
    if not key:
        if any(isinstance(each, dict) for each in items):
            raise PatchError(path, "this list has no merge key")
        return list(items)
    if not all(isinstance(each, dict) and key in each for each in items):
        raise PatchError(path, f"each item needs its merge key `{key}`")
    return [each[key] for each in items]


def _merge_list(old: list[Any], patch: list[Any], shape: MergeSchema, path: str) -> list[Any]:
    key = shape.merge_key
    if not _is_list_of_maps([*old, *patch], path):
        merged = list(dict.fromkeys([*old, *patch]))
        return _order_merged_items(merged, _list_item_keys(merged, key, path), patch, old)
    old, patch = _apply_list_directives(old, patch, key, path)
    merged, keys, patch_keys = list(old), _list_item_keys(old, key, path), _list_item_keys(patch, key, path)
    for identity, each in zip(patch_keys, patch, strict=True):
        if identity in keys:  # the first of several with one key, such as a port with two protocols
            index = keys.index(identity)
            merged[index] = _merge_map(merged[index], each, shape.item, f"{path}[{index}]")
        else:
            merged.append(each)
            keys.append(identity)
    return _order_merged_items(merged, _list_item_keys(merged, key, path), patch_keys, keys[: len(old)])


def _apply_list_directives(old: list[Any], patch: list[Any], key: str, path: str) -> tuple[list[Any], list[Any]]:
    """Return the items that remain, and those that are to be merged into them."""
    directives = [each[_PATCH] for each in patch if _has_directive(each)]
    if any(each not in ("replace", "delete") for each in directives):
        raise PatchError(path, f"`{_PATCH}` must be `replace` or `delete`")
    deleted = _list_item_keys([each for each in patch if each.get(_PATCH) == "delete"], key, path)
    plain = [each for each in patch if not _has_directive(each)]
    if "replace" in directives:
        return plain, []
    return [each for each in old if key not in each or each[key] not in deleted], plain


def _merge_in_order(old: list[Any] | None, patch: list[Any] | None, order: list[Any], shape: MergeSchema, path: str) -> list[Any]:
    """Merge a list that has `$setElementOrder`."""
    key = shape.merge_key
    wanted = _list_item_keys(order, key, path)
    if not old and not patch:
        raise PatchError(path, f"`{_ORDER}` for an empty list")
    _is_list_of_maps([*(old or ()), *(patch or ())], path)
    given = _list_item_keys([each for each in patch or () if not _has_directive(each)], key, path)
    remaining = iter(wanted)
    if wanted and not all(each in remaining for each in given):
        raise PatchError(path, f"the items of the patch are not in the order of `{_ORDER}`")
    before = _list_item_keys(old or (), key, path)
    if old is None or patch is None:
        merged = old or _strip_directives(patch, nulls=False)
    elif not shape.merged:
        merged = patch
    else:
        merged = _merge_list(old, patch, shape, path)
        if key and not any(each.get(_PATCH) == "replace" for each in patch):
            # Kubernetes edits the list in place, so new items count as old ones where deleted items have made room.
            left = _list_item_keys(_apply_list_directives(old, patch, key, path)[0], key, path)
            before = [*left, *(each for each in given if each not in left)][: len(old)]
    return _order_merged_items(merged, _list_item_keys(merged, key, path), wanted, before)


def _order_merged_items(items: list[Any], keys: list[Any], wanted: list[Any], before: list[Any]) -> list[Any]:
    """Sort the items that the patch names into the patch's order. Other items stay before the items that they preceded.

    So a new item comes first, unless the patch names an existing one before it.
    """
    pairs = list(zip(keys, items, strict=True))
    named = sorted((each for each in pairs if each[0] in wanted), key=lambda each: wanted.index(each[0]))
    rank = {index: before.index(key) for index, key in enumerate(keys) if key not in wanted and key in before}
    others = [pairs[index] for index in sorted(rank, key=rank.__getitem__)]
    others += [each for each in pairs if each[0] not in wanted and each[0] not in before]
    found = []
    for key, item in named:
        while others and key in before and others[0][0] in before[: before.index(key)]:
            found.append(others.pop(0)[1])
        found.append(item)
    return found + [item for _, item in others]
