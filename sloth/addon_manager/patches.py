"""Applies the spec's patches to the objects of an addon, as `kubectl patch` does.

Built-in kinds take strategic merge patches. kubectl rejects strategic merge patches for custom kinds, which `apply_custom_patch`
handles instead.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from sloth.addon_manager.patch_custom_resources import apply_custom_patch
from sloth.errors import ConfigError
from sloth.kube.strategic_merge import PatchError, find_directives, strategic_merge, supports_strategic_merge
from sloth.model.spec import AddonSpec


def apply_addon_patches(objects: Sequence[dict[str, Any]], addon_spec: AddonSpec, *, whole: bool = True) -> list[dict[str, Any]]:
    """Return the objects with the spec's patches applied.

    `whole` means that `objects` are all objects of the addon, so each patch must find a target.

    Raises ConfigError.
    """
    found = list(objects)
    for patch in addon_spec.patches:
        targets = [index for index, each in enumerate(found) if _is_patch_target(each, patch, addon_spec.namespace or "default")]
        if whole and not targets:
            in_namespace = f" in {patch['namespace']}" if patch.get("namespace") else ""
            raise ConfigError(
                "addons/no-patch-target",
                f"{addon_spec.name} has no {patch['kind']} {patch['name']}{in_namespace} to patch",
                detail="\n".join(sorted({f"{each['kind']} {each['metadata']['name']}" for each in objects})),
                where="spec.addons",
                hint=f"sloth addons show {addon_spec.name} --manifests",
            )
        for index in targets:
            try:
                found[index] = _apply_patch(found[index], patch["patch"])
            except PatchError as error:
                raise ConfigError(
                    "addons/invalid-patch",
                    f"{addon_spec.name}: the patch for {patch['kind']} {patch['name']} cannot be applied",
                    detail=str(error),
                    where="spec.addons",
                    hint="correct the patch in the spec",
                ) from None
    return found


def _is_patch_target(item: Mapping[str, Any], patch: Mapping[str, Any], default_namespace: str) -> bool:
    namespace = item["metadata"].get("namespace") or default_namespace
    wanted = (patch["kind"], patch["name"], patch.get("namespace") or namespace)
    return (item["kind"], item["metadata"]["name"], namespace) == wanted


def _apply_patch(item: dict[str, Any], patch: Mapping[str, Any]) -> dict[str, Any]:
    if supports_strategic_merge(item):
        found = strategic_merge(item, patch)
        # kubectl leaves these in the object, and the server then refuses an unknown field.
        if path := next(find_directives(found), ""):
            raise PatchError(path, "this directive has no effect here: the list is replaced as a whole, or the item is new")
    else:
        if path := next(find_directives(patch), ""):
            raise PatchError(path, "a custom kind takes no directives")
        found = apply_custom_patch(item, patch)
    meta = found.get("metadata")
    if not (found.get("apiVersion") and found.get("kind") and isinstance(meta, dict) and meta.get("name")):
        raise PatchError("", "a patch cannot delete its object, nor its `apiVersion`, `kind` or `metadata.name`")
    return found
