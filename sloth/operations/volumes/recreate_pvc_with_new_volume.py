"""Gives a PVC a new volume. A bound PVC cannot change its volume, so the PVC is recreated."""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from sloth.errors import UsageError
from sloth.kube import Client
from sloth.model.local_volume_types import Volume, build_unbound_claim, parse_persistent_volume
from sloth.phases.restart_pods_using_pvc import delete_claim, find_bound_claim, ignore_api_statuses, refuse_unmanaged_pods
from sloth.phases.volumes.list_local_volumes import is_stored_on_nodes

Object = Mapping[str, Any]
SAVED_CLAIM = "sloth.dev/claim"  # on the old volume: the claim to create, so that an interrupted run loses nothing


@dataclass(frozen=True, kw_only=True)
class Target:
    """A volume to replace."""

    volume: Volume
    old_claim: Object | None  # None if it is deleted already
    new_claim: Object | None  # None if the volume had none

    @property
    def result(self) -> str:
        """A message for the user that describes the result of the reset."""
        if self.new_claim is None:
            return f"deleted {self.volume.title}"
        if self.volume.provisioned:
            return f"PVC {self.volume.claim} is new: it gets an empty volume when a pod uses it"
        return f"PVC {self.volume.claim} is new: its volume was made by hand, so create another PersistentVolume for it"


def find_reset_targets(names: Sequence[str], client: Client, _say: object = None) -> list[Target]:
    """Find the volumes to reset. Each name is that of a volume or of a PVC. Raises UsageError, KubernetesError."""
    targets: dict[str, Target] = {}
    for item in client.list("persistentvolumes"):
        saved = item["metadata"].get("annotations", {}).get(SAVED_CLAIM)
        volume = parse_persistent_volume(item) if is_stored_on_nodes(item) else None
        wanted = {volume.name, volume.claim if volume.bound or saved else ""} & set(names) if volume else set()
        if volume and wanted:
            targets |= dict.fromkeys(wanted, _build_reset_target(client, item, volume, json.loads(saved) if saved else None))
    if missing := [name for name in names if name not in targets]:
        raise UsageError("volumes/not-found", f"no local volume found for {', '.join(missing)}", hint="sloth volumes list")
    return list({target.volume.name: target for target in targets.values()}.values())


def _build_reset_target(client: Client, item: Object, volume: Volume, saved: Object | None) -> Target:
    claim = find_bound_claim(client, volume)
    if claim:
        refuse_unmanaged_pods(client, volume)
    return Target(volume=volume, old_claim=claim, new_claim=build_unbound_claim(claim) if claim else saved)


def reset_volume(target: Target, deleted_nodes: Collection[str], client: Client, _say: object = None) -> bool:
    """Replace the claim, then delete the PersistentVolume. Raises ApiError, KubernetesError."""
    volume = target.volume
    if target.old_claim:
        # With `Retain` no provisioner deletes anything: neither data that may exist, nor the saved claim.
        saved = {"annotations": {SAVED_CLAIM: json.dumps(target.new_claim)}}
        client.patch("persistentvolumes", volume.name, {"metadata": saved, "spec": {"persistentVolumeReclaimPolicy": "Retain"}})
        delete_claim(client, volume, target.old_claim["metadata"], deleted_nodes)
    if target.new_claim:
        with ignore_api_statuses(409):  # a StatefulSet was faster
            client.create(dict(target.new_claim))
    with ignore_api_statuses(404):
        client.delete("persistentvolumes", volume.name)
    return True
