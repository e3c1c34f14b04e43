"""Provides the checks and cleanup that removing Longhorn needs, besides the deletion of its objects."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sloth.addon_manager.apply_set import delete_object
from sloth.addon_manager.longhorn.read_replica_status import NAMESPACE, get_volume_handle, selects_instance_manager
from sloth.errors import KubernetesError
from sloth.model.text_formatting import pluralize

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.wire import Object


def refuse_volumes_in_use(client: Client) -> None:
    """Raise KubernetesError if a pod uses a Longhorn volume.

    After Longhorn's removal, nothing could detach or repair the volume.
    """
    owners = (item["spec"].get("claimRef") for item in client.each("persistentvolumes") if get_volume_handle(item))
    claims = {(owner["namespace"], owner["name"]) for owner in owners if owner}
    users = [
        f"{namespace}/{pod['metadata']['name']}"
        for namespace in sorted({namespace for namespace, _ in claims})
        for pod in client.each("pods", namespace)
        if any((namespace, claim) in claims for claim in _list_mounted_claims(pod))
    ]
    if users:
        raise KubernetesError(
            "addons/volumes-in-use",
            f"Longhorn's volumes are in use by {pluralize(len(users), 'pod')}: nothing was deleted",
            detail="\n".join(users),
            hint="sloth explain addons/volumes-in-use",
        )


def _list_mounted_claims(pod: Object) -> list[str]:
    if not pod["spec"].get("nodeName") or pod.get("status", {}).get("phase") in ("Succeeded", "Failed"):
        return []
    volumes = pod["spec"].get("volumes", ())
    named = [volume["persistentVolumeClaim"]["claimName"] for volume in volumes if "persistentVolumeClaim" in volume]
    return named + [f"{pod['metadata']['name']}-{volume['name']}" for volume in volumes if "ephemeral" in volume]


def delete_orphaned_budgets(client: Client) -> None:
    """Delete the disruption budgets that only Longhorn's manager removes, unless a manager still runs.

    These budgets would block every drain.
    """
    managers = client.list("daemonsets", NAMESPACE, fields="metadata.name=longhorn-manager")
    if any(not manager["metadata"].get("deletionTimestamp") for manager in managers):
        return
    for budget in client.list("poddisruptionbudgets", NAMESPACE):
        if selects_instance_manager(budget["spec"].get("selector") or {}):
            delete_object(client, "poddisruptionbudgets", budget["metadata"]["name"], NAMESPACE)
