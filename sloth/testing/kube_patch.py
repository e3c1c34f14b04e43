"""How a server changes objects: merge patch (RFC 7396), JSON patch (RFC 6902), strategic merge patch."""

from __future__ import annotations

import copy
from collections.abc import Mapping
from typing import Any

from sloth.kube.shape import Shape
from sloth.kube.strategic_merge import PatchError, strategic_merge


class Refused(Exception):
    """The patch cannot be carried out: HTTP status, reason, message, causes."""

    def __init__(self, status: int, reason: str, message: str, causes: list[dict[str, str]] | None = None) -> None:
        super().__init__(message)
        self.status, self.reason, self.message, self.causes = status, reason, message, causes or []


def merge_patch(target: Any, patch: Any) -> Any:
    """RFC 7396."""
    if not isinstance(patch, dict):
        return copy.deepcopy(patch)
    found = dict(target) if isinstance(target, dict) else {}
    for key, value in patch.items():
        if value is None:
            found.pop(key, None)
        else:
            found[key] = merge_patch(found.get(key), value)
    return found


def json_patch(target: Any, operations: list[dict[str, Any]]) -> Any:
    """RFC 6902: add, remove, replace, test, copy, move. Raises Refused."""
    found = copy.deepcopy(target)
    for each in operations:
        parts = [part.replace("~1", "/").replace("~0", "~") for part in each["path"].split("/")[1:]]
        if each["op"] == "test":
            if _at(found, parts) != each["value"]:
                raise Refused(422, "Invalid", f"testing path {each['path']} failed")
        elif each["op"] in ("add", "replace"):
            _put(found, parts, copy.deepcopy(each["value"]), replace=each["op"] == "replace")
        elif each["op"] == "remove":
            _take(found, parts)
        else:
            origin = [part.replace("~1", "/").replace("~0", "~") for part in each["from"].split("/")[1:]]
            value = _take(found, origin) if each["op"] == "move" else copy.deepcopy(_at(found, origin))
            _put(found, parts, value, replace=False)
    return found


def _at(target: Any, parts: list[str]) -> Any:
    for part in parts:
        try:
            target = target[int(part)] if isinstance(target, list) else target[part]
        except (KeyError, IndexError, ValueError, TypeError) as error:
            raise Refused(422, "Invalid", f"there is no /{'/'.join(parts)}") from error
    return target


def _put(target: Any, parts: list[str], value: Any, *, replace: bool) -> None:
    parent = _at(target, parts[:-1])
    if isinstance(parent, list):
        at = len(parent) if parts[-1] == "-" else int(parts[-1])
        parent[at : at + replace] = [value]
    else:
        parent[parts[-1]] = value  # a replacement of what is not there is made, as a kube-apiserver does against the RFC


def _take(target: Any, parts: list[str]) -> Any:
    parent = _at(target, parts[:-1])
    _at(parent, parts[-1:])
    return parent.pop(int(parts[-1]) if isinstance(parent, list) else parts[-1])


def strategic(target: Mapping[str, Any], patch: Any, shape: Shape) -> dict[str, Any]:
    """A strategic merge patch. Raises Refused."""
    try:
        return strategic_merge(target, patch, shape)
    except PatchError as error:
        raise Refused(400, "BadRequest", str(error)) from error


def changed(before: Mapping[str, Any], after: Mapping[str, Any]) -> bool:
    """Whether an object is another one, what the server itself keeps in it aside."""
    return _bare(before) != _bare(after)


def _bare(item: Mapping[str, Any]) -> dict[str, Any]:
    meta = {
        key: value
        for key, value in item.get("metadata", {}).items()
        if key not in ("resourceVersion", "managedFields", "generation")
    }
    owners = [{**each, "time": ""} for each in item.get("metadata", {}).get("managedFields") or ()]
    return {**item, "metadata": meta, "owners": owners}
