"""Handles workload fields that hold one of several alternatives, where the server has filled in the default alternative.

A Deployment that changes to `Recreate` still has the default `rollingUpdate`, which no manifest named, so server-side apply is
refused. `kubectl apply` removes the field (`retainKeys` of the strategic merge patch). sloth first takes ownership of the field,
so that the apply removes the field.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from copy import deepcopy
from typing import Any

from sloth.kube.applying.managed_field_set_operations import unite_field_sets, value_at
from sloth.kube.wire import Object

Steps = tuple[str, ...]
_VOLUMES = ("f:spec", "f:template", "f:spec", "f:volumes")
_STRATEGIES = {"Deployment": ("f:strategy", "Recreate"), "StatefulSet": ("f:updateStrategy", "OnDelete")}


def _find_switched_unions(live: Object, item: Object) -> Iterator[tuple[Steps, str]]:
    """Yield each path at which the manifest chooses another alternative, with the key of the previous alternative."""
    if item.get("apiVersion") != "apps/v1":
        return
    if item["kind"] in _STRATEGIES:
        step, choice = _STRATEGIES[item["kind"]]
        now, wanted = (value_at(each, ("f:spec", step)) for each in (live, item))
        if wanted == {"type": choice} and now and now.get("rollingUpdate"):
            yield ("f:spec", step), "rollingUpdate"
    for volume in value_at(live, _VOLUMES) or ():
        steps = (*_VOLUMES, "k:" + json.dumps({"name": volume["name"]}, separators=(",", ":")))
        keys = set(value_at(item, steps) or ()) - {"name"}
        if volume.get("emptyDir") == {} and keys and "emptyDir" not in keys:
            yield steps, "emptyDir"


def find_stale_union_fields(live: Object, item: Object) -> dict[str, Any]:
    """Return the fields of the alternatives that the manifest no longer uses, in the format of `managedFields`."""
    found = []
    for steps, key in _find_switched_unions(live, item):
        inner: dict[str, Any] = {f"f:{name}": {} for name in value_at(live, steps)[key]}
        fields: dict[str, Any] = {f"f:{key}": {".": {}, **inner} if inner else {}}
        for step in reversed(steps):
            fields = {step: fields}
        found.append(fields)
    return unite_field_sets(found)


def use_live_alternatives(live: Object, item: Object) -> Object:
    """The manifest with the alternatives of the live object, which the server accepts in a dry run."""
    return _copy_parts(item, live, [steps for steps, _ in _find_switched_unions(live, item)])


def use_manifest_alternatives(result: Object, live: Object, item: Object) -> Object:
    """Return the dry run's `result` with the manifest's alternatives put back."""
    return _copy_parts(result, item, [steps for steps, _ in _find_switched_unions(live, item)])


def _copy_parts(target: Object, source: Object, paths: list[Steps]) -> Object:
    found = deepcopy(target) if paths else target
    for steps in paths:
        part = value_at(found, steps)
        part.clear()
        part.update(deepcopy(value_at(source, steps)))
    return found
