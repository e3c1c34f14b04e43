"""Changes of the spec to objects of an addon: maps are merged, `null` removes a field, and lists are merged by the item's key.

A list is merged where Kubernetes does so in a strategic merge patch (`patchMergeKey` in k8s.io/api); other lists are replaced.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from sloth.errors import ConfigError
from sloth.model.spec import AddonSpec

_KEYS = {
    **dict.fromkeys(("containers", "initContainers", "ephemeralContainers", "env", "volumes", "imagePullSecrets"), "name"),
    "volumeMounts": "mountPath",
    "volumeDevices": "devicePath",
    "hostAliases": "ip",
    "topologySpreadConstraints": "topologyKey",
}
_PORTS = ("port", "containerPort")  # of a Service, of a container


def patched(objects: Sequence[dict[str, Any]], wish: AddonSpec, *, whole: bool = True) -> list[dict[str, Any]]:
    """The objects with the patches of the spec. Raises ConfigError for a patch without its object, if they are `whole`."""
    found = list(objects)
    for patch in wish.patches:
        at = next((i for i, each in enumerate(found) if _is(each, patch)), None)
        if at is None and not whole:
            continue
        if at is None:
            known = sorted({f"{each['kind']} {each['metadata']['name']}" for each in objects})
            raise ConfigError(
                "addons/no-patch-target",
                f"{wish.name} has no {patch['kind']} {patch['name']} to patch",
                detail="\n".join(known),
                where="spec.addons",
                hint=f"sloth addons show {wish.name} --manifests",
            )
        found[at] = merged(found[at], patch["patch"])
    return found


def _is(item: Mapping[str, Any], patch: Mapping[str, Any]) -> bool:
    return bool(item["kind"] == patch["kind"] and item["metadata"]["name"] == patch["name"])


def merged(value: Any, patch: Any, field: str = "") -> Any:
    """The value with the patch on top."""
    if isinstance(value, Mapping) and isinstance(patch, Mapping):
        kept = {key: item for key, item in value.items() if key not in patch}
        return kept | {key: merged(value.get(key), item, key) for key, item in patch.items() if item is not None}
    if isinstance(value, list) and isinstance(patch, list) and (key := _key(field, patch)):
        places = {item.get(key): at for at, item in enumerate(value)}
        found = list(value)
        for item in patch:
            at = places.get(item[key])
            if at is None:
                found.append(item)
            else:
                found[at] = merged(found[at], item)
        return found
    return patch


def _key(field: str, patch: Sequence[Any]) -> str:
    """The field that tells the items of this list apart, if all items have it."""
    keys = _PORTS if field == "ports" else (_KEYS.get(field, ""),)
    return next((key for key in keys if key and all(isinstance(item, Mapping) and key in item for item in patch)), "")
