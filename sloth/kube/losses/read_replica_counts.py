"""Reads replica counts: in the objects of operators, behind the `scale` subresource, and in autoscalers."""

from __future__ import annotations

from sloth.kube.builtin_kinds import BY_NAME
from sloth.kube.generator_calls import Call
from sloth.kube.losses.cached_cluster_reader import Reader
from sloth.kube.losses.object_properties import is_custom, namespace_of, spec_of
from sloth.kube.merge_patch import apply_merge_patch
from sloth.kube.wire import Object

_COUNTS = ("instances", "replicas", "count", "size")  # as operators of databases name them


def simulate_scaling(live: Object, replicas: int) -> Call[Object | None]:
    """Return the object as its `scale` subresource would leave it; None if its field of replicas is unknown."""
    path = yield from read_replicas_path(Reader(), live)
    if not path:
        return None
    *parents, last = path.lstrip(".").split(".")
    patch: Object = {last: replicas}
    for key in reversed(parents):
        patch = {key: patch}
    return apply_merge_patch(live, patch)


def read_replicas_path(reader: Reader, live: Object) -> Call[str]:
    """Return the path of the field that the `scale` subresource sets, or "" if the field is unknown."""
    if not is_custom(live) or "replicas" in spec_of(live):
        return ".spec.replicas"
    kind = yield from reader.find_kind(live)
    if kind is None:
        return ""
    definition = yield from reader.read_one(BY_NAME["crd"], kind.full_name)
    for version in spec_of(definition or {}).get("versions") or ():
        if live["apiVersion"] == f"{kind.group}/{version['name']}":
            scale = (version.get("subresources") or {}).get("scale") or {}
            return str(scale.get("specReplicasPath", ""))
    return ""


def get_min_replicas(autoscaler: Object) -> int:
    """Return the lowest number of replicas that an autoscaler sets."""
    minimum = spec_of(autoscaler).get("minReplicas")
    return minimum if isinstance(minimum, int) else 1


def can_scale_lower(live: Object, result: Object) -> bool:
    """Tell whether a changed autoscaler can end pods that it kept before."""
    before = spec_of(live)
    after = spec_of(result)
    if before.get("scaleTargetRef") != after.get("scaleTargetRef"):
        return True
    return get_min_replicas(result) < get_min_replicas(live) or after.get("maxReplicas", 0) < before.get("maxReplicas", 0)


def read_scale_target(reader: Reader, autoscaler: Object) -> Call[Object | None]:
    """Read the object that an autoscaler scales, if objects of that kind can delete PVCs."""
    reference = spec_of(autoscaler).get("scaleTargetRef")
    if not isinstance(reference, dict) or not (reference.get("kind") == "StatefulSet" or is_custom(reference)):
        return None
    kind = yield from reader.find_kind(reference)
    if kind is None:
        return None
    items = yield from reader.read_all([kind], namespace_of(autoscaler), whole=True)
    return next((item for item in items if item["metadata"]["name"] == reference.get("name")), None)


def has_decreased_count(before: object, after: object, key: str = "") -> bool:
    """Tell whether an instance count anywhere in a spec decreases or is removed."""
    if isinstance(before, dict):
        remaining = after if isinstance(after, dict) else {}
        return any(has_decreased_count(value, remaining.get(name), name) for name, value in before.items())
    if isinstance(before, list):
        return any(has_decreased_count(item, _find_counterpart(item, index, after)) for index, item in enumerate(before))
    return key in _COUNTS and isinstance(before, int) and (not isinstance(after, int) or after < before)


def _find_counterpart(item: object, index: int, items: object) -> object:
    """Find an item in the changed list: by its name, or else by its position."""
    if not isinstance(items, list):
        return None
    if isinstance(item, dict) and "name" in item:
        return next((other for other in items if isinstance(other, dict) and other.get("name") == item["name"]), None)
    return items[index] if index < len(items) else None
