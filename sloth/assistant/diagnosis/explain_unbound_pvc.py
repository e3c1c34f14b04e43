"""Explains why a PVC has no volume. The events come from kubernetes, pkg/controller/volume/persistentvolume."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import replace

from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.diagnosis.pod_context_and_fix_builders import (
    SETTLING_SECONDS,
    build_cause,
    build_patch_fix,
    build_suspicion,
    to_target,
)
from sloth.assistant.diagnosis.released_volumes import describe_volume, explain_released_volume
from sloth.assistant.object_lookup import find_similar_name
from sloth.kube.object_readiness import index_conditions
from sloth.kube.wire import Object
from sloth.kube.workloads.quantity import parse_quantity
from sloth.kube.workloads.typed_view_base import part, parts, text

_DEFAULT_CLASS_ANNOTATION = "storageclass.kubernetes.io/is-default-class"
_NO_PROVISIONER = "kubernetes.io/no-provisioner"
_PROVISIONING = 120  # seconds that a provisioner may take once it has begun


async def examine_claim(reader: Reader, claim: Object) -> list[Cause]:
    phase = part(claim, "status").get("phase")
    if phase == "Lost":
        return [build_cause(claim, "volume-lost", f"its volume {claim['spec'].get('volumeName')} was deleted")]
    if phase == "Bound":
        return await _check_resize(reader, claim)
    volumes = await reader.try_list("persistentvolumes")
    released = explain_released_volume(claim, volumes or ())
    return [released] if released else await _examine_pending(reader, claim, volumes)


async def _check_resize(reader: Reader, claim: Object) -> list[Cause]:
    """Explain a PVC that has not grown to the requested size, or that cannot be expanded."""
    status, name = part(claim, "status"), text(claim["spec"], "storageClassName")
    asked, has = text(part(part(claim["spec"], "resources"), "requests"), "storage"), text(part(status, "capacity"), "storage")
    if has and parse_quantity(asked) > parse_quantity(has):
        said = [f"{text(each, 'type')} {text(each, 'message')}" for each in parts(status, "conditions")]
        events = await reader.list_events(claim)
        evidence = (*create_evidence("status", *said), *create_evidence("event", *(text(each, "message") for each in events[:1])))
        return [
            build_suspicion(claim, "resize-pending", f"it requests {asked}, but still has {has}", "it may yet grow", evidence)
        ]
    if {"resize", "resized", "expand", "expanded", "grow", "enlarge", "bigger"} & set(reader.complaint.words):
        own = await reader.get("storageclasses", "", name)
        if own and not own.get("allowVolumeExpansion"):
            return [build_cause(claim, "no-expansion", f"it cannot grow: its storage class {name} has no allowVolumeExpansion")]
    return []


async def _examine_pending(reader: Reader, claim: Object, volumes: Sequence[Object] | None) -> list[Cause]:
    """Explain a pending PVC that has no released volume. `volumes` is None if the user may not list PersistentVolumes."""
    events, name = await reader.list_events(claim), claim["spec"].get("storageClassName")
    evidence = create_evidence("event", text(events[0], "message") if events else "")
    classes = await reader.try_list("storageclasses")
    own = next((each for each in classes or () if each["metadata"]["name"] == name), {})
    age = reader.measure_age(claim["metadata"].get("creationTimestamp"))
    if classes is not None and not own and not _needs_static_volume(claim, volumes or ()):
        cause = _explain_missing_class(claim, name, classes)
        if volumes is None:
            advice = "Ask an administrator whether a PersistentVolume has its data already."
            cause = replace(cause, fix=None, guess="", advice=advice)
        return [cause]
    if failed := next((each for each in events if each.get("reason") == "ProvisioningFailed"), None):
        failure = create_evidence("event", text(failed, "message"))
        return [build_cause(claim, "provisioning-failed", "its volume cannot be created", failure)]
    provisioner = text(own, "provisioner")
    selected = "volume.kubernetes.io/selected-node" in part(claim["metadata"], "annotations")
    waits = own.get("volumeBindingMode") == "WaitForFirstConsumer" or (
        events and events[0].get("reason") == "WaitForFirstConsumer"
    )
    if waits and not selected and not (provisioner == _NO_PROVISIONER and await _has_waiting_pod(reader, claim)):
        return [build_cause(claim, "claim-waits", "it gets its volume when a pod that uses it is scheduled", weight="passing")]
    if provisioner in ("", _NO_PROVISIONER):
        spec = claim["spec"]
        free = [
            x
            for x in volumes or ()
            if part(x, "status").get("phase") != "Bound" or x["metadata"]["name"] == spec.get("volumeName")
        ]
        size = text(part(part(spec, "resources"), "requests"), "storage")
        evidence += create_evidence(
            "spec", f"it asks for {size}, {', '.join(spec.get('accessModes', ()))}, class {name or 'none'}"
        )
        evidence += create_evidence(
            "spec", *(f"{key}: {json.dumps(spec[key])}" for key in ("volumeName", "selector") if key in spec)
        )
        summary, weight = (
            "no free PersistentVolume has its class, size and access mode",
            "fault" if age > SETTLING_SECONDS else "passing",
        )
        evidence += create_evidence("status", *map(describe_volume, free[:4]))
        return [build_cause(claim, "no-matching-volume", summary, evidence, weight=weight)]
    begun = any(each.get("reason") == "Provisioning" for each in events)
    asked = [each.get("firstTimestamp") for each in events if each.get("reason") == "ExternalProvisioning"]
    late = min([age, *map(reader.measure_age, asked)]) > (_PROVISIONING if begun else SETTLING_SECONDS)
    word = provisioner.rpartition("/")[2].partition(".")[0]
    leads = tuple(to_target(each) for each in await reader.list("deployments.apps") if word in each["metadata"]["name"])
    summary, advice = f"the provisioner {provisioner} has not created its volume", "Check that it is installed and runs."
    return [
        build_cause(
            claim, "provisioner-silent", summary, evidence, advice=advice, leads=leads, weight="fault" if late else "passing"
        )
    ]


async def _has_waiting_pod(reader: Reader, claim: Object) -> bool:
    """Return whether the scheduler has searched for a volume for a pod that uses this PVC, and found none."""
    for pod in await reader.list("pods", claim["metadata"]["namespace"]):
        names = [part(each, "persistentVolumeClaim").get("claimName") for each in parts(pod["spec"], "volumes")]
        said = text(index_conditions(pod).get("PodScheduled", {}), "message")
        if claim["metadata"]["name"] in names and "available persistent volumes" in said:
            return True
    return False


def _needs_static_volume(claim: Object, volumes: Sequence[Object]) -> bool:
    """Return whether the PVC asks for a manually created volume.

    Such volumes need no StorageClass, and a new class would give the PVC an empty disk.
    """
    spec = claim["spec"]
    name = spec.get("storageClassName")
    if name == "" or spec.get("volumeName") or spec.get("selector"):
        return True
    same_class = [volume for volume in volumes if text(volume["spec"], "storageClassName") == (name or "")]
    return any(name or part(volume, "status").get("phase") != "Bound" for volume in same_class)


def _explain_missing_class(claim: Object, name: str | None, classes: list[Object]) -> Cause:
    by_name = {each["metadata"]["name"]: each for each in classes}
    defaults = [
        key for key, each in by_name.items() if part(each["metadata"], "annotations").get(_DEFAULT_CLASS_ANNOTATION) == "true"
    ]
    meant = find_similar_name(name or "", by_name) or next(iter(defaults or (by_name if len(by_name) == 1 else ())), "")
    evidence = create_evidence("status", f"storage classes: {', '.join(by_name) or 'none'}")
    if name is None:
        title = f"Give the PVC {claim['metadata']['name']} the class {meant}"
        fix = build_patch_fix(claim, title, {"spec": {"storageClassName": meant}}) if meant else None
        return build_cause(claim, "no-storage-class", "it names no storage class, and none is the default", evidence, fix=fix)
    summary = f"its storage class {name} is not found"
    guess = f"Recreate the PVC with the class {meant}" if meant else ""
    advice = "Create the class, or recreate the PVC: its class is immutable."
    return build_cause(claim, "missing-storage-class", summary, evidence, guess=guess, advice=advice)
