"""Applies patches for the fake API server: merge patch (RFC 7396), JSON patch (RFC 6902) and strategic merge patch."""

from __future__ import annotations

import copy
from collections.abc import Mapping
from typing import Any

from sloth.kube.json_patch import apply_json_patch
from sloth.kube.merge_schema import MergeSchema
from sloth.kube.strategic_merge import PatchError, strategic_merge


class Refused(Exception):
    """The fake API server rejects a patch or another request. Holds the HTTP status, reason, message and causes."""

    def __init__(self, status: int, reason: str, message: str, causes: list[dict[str, str]] | None = None) -> None:
        super().__init__(message)
        self.status, self.reason, self.message, self.causes = status, reason, message, causes or []


def merge_patch(target: Any, patch: Any) -> Any:
    """Apply a JSON merge patch (RFC 7396)."""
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
    """Apply a JSON patch (RFC 6902). Raises Refused if the patch cannot be applied."""
    try:
        return apply_json_patch(target, operations)
    except PatchError as error:
        raise Refused(422, "Invalid", str(error)) from error


def strategic_merge_patch(target: Mapping[str, Any], patch: Any, shape: MergeSchema) -> dict[str, Any]:
    """Apply a strategic merge patch. Raises Refused if the patch cannot be applied."""
    try:
        return strategic_merge(target, patch, shape)
    except PatchError as error:
        raise Refused(400, "BadRequest", str(error)) from error


def has_changed(before: Mapping[str, Any], after: Mapping[str, Any]) -> bool:
    """Return whether the object has changed, ignoring the metadata that the server itself maintains."""
    return _strip_server_fields(before) != _strip_server_fields(after)


def _strip_server_fields(item: Mapping[str, Any]) -> dict[str, Any]:
    meta = {
        key: value
        for key, value in item.get("metadata", {}).items()
        if key not in ("resourceVersion", "managedFields", "generation")
    }
    owners = [{**each, "time": ""} for each in item.get("metadata", {}).get("managedFields") or ()]
    return {**item, "metadata": meta, "owners": owners}
