"""Finds the PVCs that a StatefulSet deletes. Source: kubernetes.io, "StatefulSets", PersistentVolumeClaim retention."""

from __future__ import annotations

import re
from collections.abc import Container, Iterable

from sloth.kube.builtin_kinds import BY_NAME
from sloth.kube.generator_calls import Call
from sloth.kube.losses.cached_cluster_reader import Reader
from sloth.kube.losses.object_properties import namespace_of, owners_of, spec_of
from sloth.kube.losses.write_and_loss_types import Loss, make_loss
from sloth.kube.wire import Object

LEFT_BY = "sloth.dev/left-by"
"""The label of pods that the recreation of the named StatefulSet still has to delete."""
_RETENTION = "persistentVolumeClaimRetentionPolicy"
_OCCASIONS = {"whenDeleted": "deleted", "whenScaled": "scaled down"}


def deletes_claims(item: Object, occasion: str) -> bool:
    """Tell whether this is a StatefulSet whose policy for `whenDeleted` or `whenScaled` is Delete."""
    policy = spec_of(item).get(_RETENTION)
    return item["kind"] == "StatefulSet" and isinstance(policy, dict) and policy.get(occasion) == "Delete"


def is_orphaned_to_recreate(live: Object) -> bool:
    """Tell whether a recreation by an apply deletes this object without its dependents, so that its PVCs stay."""
    return live.get("apiVersion") == "apps/v1" and deletes_claims(live, "whenDeleted")


def get_pod_ordinals(item: Object) -> range:
    """Return the numbers of the set's pods."""
    spec = spec_of(item)
    start = (spec.get("ordinals") or {}).get("start") or 0
    replicas = spec.get("replicas")
    return range(start, start + (1 if replicas is None else replicas))


def find_ordinal(pod: Object, name: str, uid: str) -> int | None:
    """Return a pod's ordinal in the StatefulSet with this name and uid.

    Returns None if the pod's name does not match, or if the pod has another controller.
    """
    prefix, _, number = pod["metadata"]["name"].rpartition("-")
    is_foreign = any(owner.get("controller") and owner.get("uid") != uid for owner in owners_of(pod))
    return int(number) if prefix == name and number.isdecimal() and not is_foreign else None


def build_claim_name_pattern(item: Object, templates: Iterable[str] = ()) -> str:
    """Return a regular expression for the names of a StatefulSet's PVCs. Its capture group is the pod's ordinal.

    The expression matches the PVCs of the given `templates`, or of any template if none is given.
    """
    prefix = "|".join(map(re.escape, templates)) or ".+"
    name = re.escape(item["metadata"].get("name", ""))
    return rf"(?:{prefix})-{name}-(\d+)"


def read_claims(reader: Reader, item: Object, ordinals: Container[int], staying: range = range(0)) -> Call[list[Object]]:
    """Read the claims of the set's pods that are in `ordinals` and not in `staying`."""
    templates = spec_of(item).get("volumeClaimTemplates") or ()
    if not templates:
        return []
    pattern = build_claim_name_pattern(item, [template["metadata"]["name"] for template in templates])
    claims = yield from reader.read_all([BY_NAME["pvc"]], namespace_of(item), whole=True)
    found = []
    for claim in claims:
        match = re.fullmatch(pattern, claim["metadata"]["name"])
        if match and int(match[1]) in ordinals and int(match[1]) not in staying:
            found.append(claim)
    return found


def read_dropped_claims(reader: Reader, live: Object, result: Object) -> Call[list[Object]]:
    """Read the PVCs that are deleted because the StatefulSet gets fewer pods or other ordinals."""
    if not deletes_claims(result, "whenScaled"):
        return []
    before = get_pod_ordinals(live)
    if not deletes_claims(live, "whenScaled"):
        # The new policy also takes the claims of pods that an earlier scale-down has not ended yet.
        running = (live.get("status") or {}).get("replicas") or 0
        before = range(before.start, max(before.stop, before.start + running))
    after = get_pod_ordinals(result)
    if not before or (before[0] in after and before[-1] in after):
        return []
    return (yield from read_claims(reader, live, before, after))


def read_adopted_claims(reader: Reader, item: Object, orphaning_uid: str) -> Call[list[Object]]:
    """Read the PVCs that are deleted because a new StatefulSet adopts more orphaned pods than it needs."""
    if not deletes_claims(item, "whenScaled"):
        return []
    ordinals = set()
    for pod in (yield from reader.read_all([BY_NAME["pods"]], namespace_of(item))):
        ordinal = find_ordinal(pod, item["metadata"]["name"], orphaning_uid)
        if ordinal is not None and LEFT_BY not in (pod["metadata"].get("labels") or {}):
            ordinals.add(ordinal)
    if not ordinals:
        return []
    return (yield from read_claims(reader, item, ordinals, get_pod_ordinals(item)))


def find_retention_losses(live: Object, result: Object) -> list[Loss]:
    """Report each PVC retention policy of a StatefulSet that changes to Delete."""
    return [
        make_loss("exposure", live, f"deletes its claims from now on when it is {words}", [f"spec.{_RETENTION}.{occasion}"])
        for occasion, words in _OCCASIONS.items()
        if deletes_claims(result, occasion) and not deletes_claims(live, occasion)
    ]
