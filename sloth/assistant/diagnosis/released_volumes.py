"""Finds volumes that still hold the data of a deleted PVC.

While such a volume exists, no fix may start the workload on another disk.
"""

from __future__ import annotations

from collections.abc import Sequence

from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.assistant.diagnosis.pod_context_and_fix_builders import build_cause, build_patch_fix
from sloth.kube.wire import Object
from sloth.kube.workloads.quantity import parse_quantity
from sloth.kube.workloads.typed_view_base import part, text


def find_former_volumes(volumes: Sequence[Object], namespace: str, name: str, uid: str = "") -> list[Object]:
    """Return the volumes that were bound to an earlier PVC of this name. `uid` is the UID of the current PVC."""
    found = []
    for volume in volumes:
        reference = part(volume["spec"], "claimRef")
        same_name = (reference.get("namespace"), reference.get("name")) == (namespace, name)
        if same_name and text(reference, "uid") not in ("", uid):
            found.append(volume)
    return found


def explain_released_volume(claim: Object, volumes: Sequence[Object]) -> Cause | None:
    """Return the cause for a pending PVC whose data is on a released volume, or None if there is no such volume."""
    meta = claim["metadata"]
    former = find_former_volumes(volumes, meta["namespace"], meta["name"], meta["uid"])
    candidates = former
    if wanted := claim["spec"].get("volumeName"):
        released = [volume for volume in volumes if part(volume, "status").get("phase") == "Released"]
        candidates = [volume for volume in released if volume["metadata"]["name"] == wanted]
    if not candidates:
        return None
    names = ", ".join(volume["metadata"]["name"] for volume in candidates)
    summary = f"the data of an earlier PVC is on {names}, which is released and still reserved for that PVC"
    evidence = create_evidence("status", *map(describe_volume, candidates))
    volume = candidates[0]
    if len(candidates) > 1:
        advice = "Find out which volume has the right data, and remove spec.claimRef.uid from that one."
    elif volume not in former:
        advice = "That PVC had another name. If the data is meant for this one, remove spec.claimRef from the volume."
    else:
        advice = _find_binding_obstacle(claim, volume)
    if advice:
        return build_cause(claim, "volume-released", summary, evidence, advice=advice)
    # The claim's name stays in the reference, so that no other claim can take the volume.
    patch = {"spec": {"claimRef": {"uid": None, "resourceVersion": None}}}
    fix = build_patch_fix(volume, f"Bind the volume {names}, with its data, to the PVC {meta['name']}", patch)
    return build_cause(claim, "volume-released", summary, evidence, fix=fix)


def describe_volume(volume: Object) -> str:
    spec = volume["spec"]
    facts = [text(part(spec, "capacity"), "storage"), *spec.get("accessModes", ()), text(part(volume, "status"), "phase")]
    return f"{volume['metadata']['name']}: {', '.join(facts)}, class {spec.get('storageClassName') or 'none'}"


def _find_binding_obstacle(claim: Object, volume: Object) -> str:
    """Return advice on what to do first if the PVC cannot be bound to the volume unchanged, or else ""."""
    asked = claim["spec"]
    offered = volume["spec"]
    if volume["metadata"].get("deletionTimestamp") or offered.get("persistentVolumeReclaimPolicy") != "Retain":
        return "The volume is about to be deleted. If you need its data, set its reclaim policy to Retain now."
    fits = {
        "class": text(asked, "storageClassName") == text(offered, "storageClassName"),
        "size": parse_quantity(asked["resources"]["requests"]["storage"]) <= parse_quantity(offered["capacity"]["storage"]),
        "access modes": set(asked["accessModes"]) <= set(offered["accessModes"]),
        "volume mode": asked.get("volumeMode") == offered.get("volumeMode"),
    }
    differing = ", ".join(name for name, same in fits.items() if not same)
    return differing and f"To get the data back, recreate the PVC with the volume's {differing}, and ask again."
