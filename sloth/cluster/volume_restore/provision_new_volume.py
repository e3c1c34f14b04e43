"""Provisions a new volume for a PVC that is being restored, using the PVC's storage class.

The volume is filled through a temporary scratch PVC and only then bound to the real PVC, so no application sees partial data.
"""

from __future__ import annotations

import json
import math
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from sloth.backup.pvc_coverage import SCRATCH
from sloth.cluster.volume_restore.create_local_pv_and_pvc import (
    INHERITED_SPEC_FIELDS,
    find_claim,
    read_storage_class,
    refuse_taken_name,
    require_namespace,
)
from sloth.cluster.volume_restore.mount_pvcs_and_stop_workloads import restore_token
from sloth.cluster.volume_restore.request_and_result_types import Object, RestoreRequest
from sloth.errors import KubernetesError
from sloth.kube import Client
from sloth.model.local_volume_types import Volume, VolumeCopy, build_unbound_claim
from sloth.phases.restart_pods_using_pvc import delete_claim, ignore_api_statuses, refuse_unmanaged_pods

_HANDOVER = "sloth.dev/handover"  # annotates a filled volume until it is bound, so that an interrupted run can resume
_DEFAULT_CLASS = "storageclass.kubernetes.io/is-default-class"
_SIZE_FACTOR = 2.5  # volume size as a multiple of the data size, because a later restore unpacks next to the existing data


@dataclass(frozen=True)
class NewVolume:
    """The Kubernetes API calls that give a PVC a new volume. Each method is safe to repeat, and raises SlothError."""

    claim: Object  # the manifest of the PVC to create
    scratch: str  # the name of the scratch claim
    notes: tuple[str, ...] = ()
    filled: str = ""  # the volume that an interrupted run has already filled from the same backup

    @property
    def namespace(self) -> str:
        return str(self.claim["metadata"]["namespace"])

    def create_scratch_claim(self, client: Client, _say: object = None) -> bool:
        meta = {"namespace": self.namespace, "name": self.scratch, "labels": {SCRATCH: "true"}}
        if find_claim(client, f"{self.namespace}/{self.scratch}"):
            return False
        client.create({**self.claim, "metadata": meta})
        return True

    def read_volume(self, client: Client, _say: object = None) -> Object:
        """Return the PersistentVolume of the scratch PVC."""
        scratch = client.get("persistentvolumeclaims", self.scratch, self.namespace)
        return client.get("persistentvolumes", scratch["spec"]["volumeName"])

    def hand_over(self, volume: str, file: str, annotations: Mapping[str, str], client: Client, _say: object = None) -> bool:
        """Bind the filled volume to the real PVC. The PVC's previous volume is kept, with the reclaim policy `Retain`."""
        name = self.claim["metadata"]["name"]
        present = find_claim(client, f"{self.namespace}/{name}")
        if present is None or present["spec"].get("volumeName") != volume:
            note = json.dumps({"claim": self.claim, "scratch": self.scratch, "file": file})
            # A `claimRef` without a UID reserves the volume by PVC name. No provisioner then deletes the volume, and a PVC that a
            # StatefulSet recreates is bound to it.
            reserved = {"claimRef": {"name": name, "uid": None, "resourceVersion": None}}
            meta = {"annotations": {**annotations, _HANDOVER: note}}
            client.patch("persistentvolumes", volume, {"metadata": meta, "spec": reserved})
        scratch = find_claim(client, f"{self.namespace}/{self.scratch}")
        if scratch:
            delete_claim(client, _as_volume(scratch), scratch["metadata"])
        if present and present["spec"].get("volumeName", volume) != volume:
            former = _as_volume(present)
            with ignore_api_statuses(404):
                client.patch("persistentvolumes", former.name, {"spec": {"persistentVolumeReclaimPolicy": "Retain"}})
            delete_claim(client, former, present["metadata"])
        with ignore_api_statuses(409):
            client.create({**self.claim, "spec": {**self.claim["spec"], "volumeName": volume}})
        # The API server rejects this patch if the PVC was bound to another volume in the meantime.
        client.patch("persistentvolumeclaims", name, {"spec": {"volumeName": volume}}, self.namespace)
        client.patch("persistentvolumes", volume, {"metadata": {"annotations": {_HANDOVER: None}}})
        return True


def plan_new_volume(wanted: RestoreRequest, copy: VolumeCopy, client: Client, _say: object = None) -> NewVolume:
    """Build the PVC's manifest, and check that a storage class can provision its volume. Changes nothing. Raises SlothError."""
    begun = _find_unfinished_handover(client, wanted.claim, copy.file)
    if begun:
        return begun
    present = find_claim(client, wanted.claim)
    if present and wanted.source:
        refuse_taken_name(wanted.claim)
    if not wanted.manifest:  # a namespace restore makes its plan before it creates the namespace
        require_namespace(client, wanted.claim, is_lost=not wanted.source)
    claim, notes = _build_claim_manifest(client, wanted, copy, present)
    claim["spec"].pop("selector", None)  # provisioners do not create volumes for PVCs with a selector
    storage_class = _choose_storage_class(client, wanted.claim, read_storage_class(claim))
    claim["spec"]["storageClassName"] = storage_class
    size = claim["spec"]["resources"]["requests"]["storage"]
    notes.insert(0, f"PVC {wanted.claim} gets a new volume of {size}, of the class {storage_class}")
    if present and present["spec"].get("volumeName"):
        former = _as_volume(present)
        refuse_unmanaged_pods(client, former)
        notes.append(f"the PVC and its pods are created again; its former volume {former.name} stays, with the policy Retain")
    token = restore_token([wanted.claim, storage_class, size, present["metadata"]["uid"] if present else ""])
    return NewVolume(claim, f"sloth-{token}", tuple(notes))


def _find_unfinished_handover(client: Client, claim: str, file: str) -> NewVolume | None:
    for item in client.each("persistentvolumes"):
        note = json.loads(item["metadata"].get("annotations", {}).get(_HANDOVER, "{}"))
        is_waiting = note.get("file") == file and not item["spec"].get("claimRef", {}).get("uid")
        if is_waiting and "{namespace}/{name}".format(**note["claim"]["metadata"]) == claim:
            name = item["metadata"]["name"]
            return NewVolume(note["claim"], note["scratch"], (f"an earlier run has filled its new volume {name}",), name)
    return None


def _build_claim_manifest(
    client: Client, wanted: RestoreRequest, copy: VolumeCopy, present: Object | None
) -> tuple[dict[str, Any], list[str]]:
    """Return the manifest of the PVC to create, and a note for the user if its class and size had to be guessed."""
    known = present or wanted.manifest
    if known:
        return build_unbound_claim(known), []
    namespace, _, name = wanted.claim.partition("/")
    meta = {"namespace": namespace, "name": name}
    source = find_claim(client, copy.claim)
    if source:
        return build_unbound_claim(
            {"metadata": meta, "spec": {key: value for key, value in source["spec"].items() if key in INHERITED_SPEC_FIELDS}}
        ), []
    gibibytes = max(1, math.ceil(_SIZE_FACTOR * max(max(part.unpacked, part.size) for part in copy.parts) / 2**30))
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": f"{gibibytes}Gi"}}}
    command = f"sloth backup restore --namespace {copy.claim.partition('/')[0]}"
    return build_unbound_claim({"metadata": meta, "spec": spec}), [
        f"a volume backup records no class or size; `{command}` restores those too"
    ]


def _choose_storage_class(client: Client, claim: str, name: str | None) -> str:
    """Return the named storage class, or the default class if `name` is None.

    Raises KubernetesError if the class does not exist or has no provisioner.
    """
    newest_first = sorted(client.each("storageclasses"), key=lambda item: item["metadata"]["creationTimestamp"], reverse=True)
    for item in newest_first:
        meta = item["metadata"]
        is_default = meta.get("annotations", {}).get(_DEFAULT_CLASS) == "true"
        is_wanted = is_default if name is None else meta["name"] == name
        if is_wanted and item["provisioner"] != "kubernetes.io/no-provisioner":
            return str(meta["name"])
    detail = f"the class {name} is not found, or has no provisioner" if name else "it has no class"
    summary = f"no storage class creates a volume for PVC {claim}"
    raise KubernetesError("volumes/no-class", summary, detail=detail, hint="sloth explain volumes/no-class")


def _as_volume(claim: Object) -> Volume:
    name = "{namespace}/{name}".format(**claim["metadata"])
    return Volume(name=claim["spec"]["volumeName"], nodes=(), claim=name, bound=True)
