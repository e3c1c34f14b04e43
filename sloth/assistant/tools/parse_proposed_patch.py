"""Reads the patch that a model proposes."""

from __future__ import annotations

from typing import Any

from sloth.assistant.object_lookup import Target
from sloth.errors import UsageError
from sloth.files import parse_yaml_like_go
from sloth.files.compose_limited_yaml import TooLarge, UnreadableYaml
from sloth.fleet.changes.parse_manifests import check_path_segments
from sloth.fleet.request_scope import Scope
from sloth.kube.json_patch import apply_json_patch
from sloth.kube.merge_patch import create_merge_patch
from sloth.kube.strategic_merge import PatchError
from sloth.model.change import PatchObject

_WRITE_OPERATIONS = ("add", "replace", "remove")  # `copy`, `move` and `test` read values, also those that the model may not see


def parse_yaml_documents(text: str) -> list[Any]:
    """Parse YAML or JSON documents. Return an empty list if `text` is neither."""
    try:
        return [value for value, _ in parse_yaml_like_go.parse_documents(text)]
    except (UnreadableYaml, TooLarge):
        return []


async def read_patch(scope: Scope, target: Target, text: str) -> PatchObject:
    """Convert a model's patch to a change.

    A JSON patch becomes a merge patch, because its list positions could refer to other entries by the time of the approval.
    Raises SlothError.
    """
    documents = parse_yaml_documents(text)
    patch = documents[0] if len(documents) == 1 else None
    if isinstance(patch, dict):
        return PatchObject(kind=target.kind, name=target.name, namespace=target.namespace, patch=patch)
    if not isinstance(patch, list) or not all(isinstance(step, dict) and step.get("op") in _WRITE_OPERATIONS for step in patch):
        raise _build_bad_patch_error("the patch is not one object, nor a list of add, replace and remove")
    check_path_segments(target.name, target.namespace)
    live = await scope.client.get(target.kind, target.name, target.namespace or scope.namespace or None)
    try:
        patched = apply_json_patch(live, patch)
    except PatchError as error:
        raise _build_bad_patch_error(str(error)) from None
    if not isinstance(patched, dict):
        raise _build_bad_patch_error("the patch leaves no object")
    return PatchObject(
        kind=target.kind, name=target.name, namespace=target.namespace, patch=create_merge_patch(live, patched), how="merge"
    )


def _build_bad_patch_error(why: str) -> UsageError:
    return UsageError("assistant/bad-call", f"propose_patch: {why}", hint='{"spec":{"replicas":3}}')
