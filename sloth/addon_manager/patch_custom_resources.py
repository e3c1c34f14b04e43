"""Applies patches to custom resources.

A patch is a JSON merge patch, except that lists in pod and Service specs are merged by their usual keys. Operators embed pod
templates in custom resources, and a patch of one container must not drop the other containers.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

_MERGE_KEYS = {
    **dict.fromkeys(("containers", "initContainers", "ephemeralContainers", "env", "volumes", "imagePullSecrets"), ("name",)),
    "volumeMounts": ("mountPath",),
    "volumeDevices": ("devicePath",),
    "hostAliases": ("ip",),
    "topologySpreadConstraints": ("topologyKey",),
    "ports": ("port", "containerPort"),  # of a Service, of a container
}


def apply_custom_patch(value: Any, patch: Any, field: str = "") -> Any:
    """Return `value` with `patch` merged into it. New items of a list come last."""
    if isinstance(patch, Mapping):
        old = value if isinstance(value, Mapping) else {}
        kept = {key: item for key, item in old.items() if key not in patch}
        return kept | {key: apply_custom_patch(old.get(key), item, key) for key, item in patch.items() if item is not None}
    if isinstance(value, list) and isinstance(patch, list) and (key := _find_merge_key(field, patch)):
        found = list(value)
        for item in patch:
            indexes = (at for at, old in enumerate(value) if isinstance(old, Mapping) and old.get(key) == item[key])
            if (index := next(indexes, None)) is None:
                found.append(item)
            else:
                found[index] = apply_custom_patch(found[index], item)
        return found
    return patch


def _find_merge_key(field: str, patch: Sequence[Any]) -> str:
    """Return the key that identifies the items of the list `field`, or "" unless all items of `patch` have the key."""
    keys = _MERGE_KEYS.get(field, ())
    return next((key for key in keys if all(isinstance(item, Mapping) and key in item for item in patch)), "")
