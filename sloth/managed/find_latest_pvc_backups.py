"""Finds the newest snapshot and the newest Velero backup of each PVC in a managed cluster."""

from __future__ import annotations

from datetime import datetime
from typing import TYPE_CHECKING, Any

from sloth.backup.pvc_coverage import is_temporary_claim
from sloth.backup.volume_selection import DATABASE_LABEL
from sloth.health.rule_input_types import ManagedClaim

if TYPE_CHECKING:
    from sloth.kube import Client

_VELERO_PVC_UID = "velero.io/pvc-uid"  # a label of PodVolumeBackups


def list_claims(client: Client, _say: object) -> list[ManagedClaim]:
    """List the bound PVCs that outlast their pods. Raises SlothError."""
    items = client.list("persistentvolumeclaims", "*")
    claims = [item["metadata"] for item in items if item["spec"].get("volumeName") and not is_temporary_claim(item["metadata"])]
    if not claims:
        return []
    snapshots, file_backups = _find_snapshot_times(client), _find_velero_times(client)
    found = []
    for meta in claims:
        name = f"{meta['namespace']}/{meta['name']}"
        taken = snapshots.get(name, 0)
        claim = ManagedClaim(
            name=name,
            is_database=DATABASE_LABEL in meta.get("labels", {}).items(),
            # A snapshot names its PVC without a UID, so an older one belongs to an earlier PVC of that name.
            snapshot_time=taken if taken >= _parse_time(meta["creationTimestamp"]) else 0,
            file_backup_time=file_backups.get(meta["uid"], 0),
        )
        found.append(claim)
    return found


def _find_snapshot_times(client: Client) -> dict[str, float]:
    """Map `NAMESPACE/NAME` of each PVC to the time of its newest usable VolumeSnapshot."""
    times: dict[str, float] = {}
    for item in _list_if_served(client, "volumesnapshots.snapshot.storage.k8s.io"):
        meta = item["metadata"]
        if item.get("status", {}).get("readyToUse") and not meta.get("deletionTimestamp"):
            claim = f"{meta['namespace']}/{item['spec']['source'].get('persistentVolumeClaimName')}"
            times[claim] = max(times.get(claim, 0), _parse_time(meta["creationTimestamp"]))
    return times


def _find_velero_times(client: Client) -> dict[str, float]:
    """Map the UID of each PVC to the time of its newest complete file backup."""
    times: dict[str, float] = {}
    for item in _list_if_served(client, "podvolumebackups.velero.io"):
        status, uid = item.get("status", {}), item["metadata"].get("labels", {}).get(_VELERO_PVC_UID, "")
        if status.get("phase") == "Completed" and status.get("completionTimestamp"):
            times[uid] = max(times.get(uid, 0), _parse_time(status["completionTimestamp"]))
    return times


def _list_if_served(client: Client, kind: str) -> list[dict[str, Any]]:
    from sloth.kube.faults import UnknownKindError  # loads the Kubernetes client

    try:
        return list(client.list(kind, "*"))
    except UnknownKindError:
        return []


def _parse_time(text: str) -> float:
    return datetime.fromisoformat(text).timestamp()
