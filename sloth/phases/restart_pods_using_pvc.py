"""Finds and restarts the pods that use a PVC."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from sloth.errors import KubernetesError
from sloth.kube import ApiError, Client
from sloth.kube.threads import sleep
from sloth.model.local_volume_types import Volume, list_pod_claims

Object = Mapping[str, Any]
POD_TERMINATION_SECONDS = 300  # how long to wait for pods to terminate


def refuse_unmanaged_pods(client: Client, volume: Volume, *, but_pending: bool = False) -> None:
    """Raise KubernetesError if a pod that uses the PVC has no controller to recreate it.

    With `but_pending`, pending pods are ignored. They are waiting for the volume's directory and need no restart.
    """
    for pod in list_pods(client, volume):
        meta = pod["metadata"]
        if not meta.get("ownerReferences") and not has_ended(pod) and not (but_pending and _is_pending(pod)):
            raise KubernetesError(
                "volumes/unmanaged-pod",
                f"pod {meta['name']} uses PVC {volume.claim}, and no controller would create it again",
                detail="Save the pod's manifest, delete the pod, and repeat the command.",
                hint=f"sloth kube get pod {meta['name']} --namespace {meta['namespace']} --output yaml",
            )


def restart_pods(volume: Volume, client: Client, _say: object = None, *, but_pending: bool = False) -> bool:
    """Delete the unfinished pods that use the volume, and wait until they are gone. Raises SlothError."""
    if not volume.bound:
        return False
    refuse_unmanaged_pods(client, volume, but_pending=but_pending)
    pods = [pod for pod in list_pods(client, volume) if pod["metadata"].get("ownerReferences") and not has_ended(pod)]
    for meta in (pod["metadata"] for pod in pods):
        with ignore_api_statuses(404, 409):
            client.delete("pods", meta["name"], meta["namespace"], uid=meta["uid"])
    deleted = {pod["metadata"]["uid"] for pod in pods}
    for _ in range(POD_TERMINATION_SECONDS):
        if not (left := [pod["metadata"] for pod in list_pods(client, volume) if pod["metadata"]["uid"] in deleted]):
            return bool(pods)
        sleep(1.0)
    raise KubernetesError(
        "kube/still-there",
        f"pod {left[0]['name']} has not ended after {POD_TERMINATION_SECONDS} s, "
        f"and still has the earlier data of {volume.title}",
        hint=f"sloth kube describe pod {left[0]['name']} --namespace {left[0]['namespace']}",
    )


def delete_claim(client: Client, volume: Volume, meta: Object, deleted_nodes: Collection[str] = ()) -> None:
    """Delete the PVC and its pods, and wait until the PVC is gone. Raises SlothError."""
    # The PVC remains while a scheduled pod refers to it, and new pods are not scheduled in the meantime (kubernetes.io,
    # "Persistent Volumes").
    client.delete("persistentvolumeclaims", meta["name"], meta["namespace"], uid=meta["uid"])
    for pod in list_pods(client, volume):
        grace = 0 if pod["spec"].get("nodeName") in deleted_nodes else None  # no kubelet is left to confirm the termination
        with ignore_api_statuses(404, 409):
            client.delete("pods", pod["metadata"]["name"], meta["namespace"], uid=pod["metadata"]["uid"], grace=grace)
    for _ in range(POD_TERMINATION_SECONDS):
        if find_bound_claim(client, volume) is None:
            return
        sleep(1.0)
    raise KubernetesError(
        "kube/still-there",
        f"PVC {volume.claim} still exists after {POD_TERMINATION_SECONDS} s",
        detail="\n".join(f"pod {pod['metadata']['name']} uses it" for pod in list_pods(client, volume)),
        hint=f"sloth kube describe persistentvolumeclaim {meta['name']} --namespace {meta['namespace']}",
    )


def find_bound_claim(client: Client, volume: Volume) -> Object | None:
    """Return the PVC that is bound to the volume, ignoring a newer PVC with the same name."""
    namespace, _, name = volume.claim.partition("/")
    claim = client.look_up([(client.resource("persistentvolumeclaims"), namespace, name)])[0] if name else None
    return claim if claim and claim["spec"].get("volumeName") == volume.name else None


def has_ended(pod: Object) -> bool:
    return pod.get("status", {}).get("phase") in ("Succeeded", "Failed")


def _is_pending(pod: Object) -> bool:
    return bool(pod.get("status", {}).get("phase") == "Pending")


def list_pods(client: Client, volume: Volume) -> list[Object]:
    return [pod for pod in client.each("pods", volume.claim.partition("/")[0]) if volume.claim in list_pod_claims(pod)]


@contextmanager
def ignore_api_statuses(*statuses: int) -> Iterator[None]:
    try:
        yield
    except ApiError as error:
        if error.status not in statuses:
            raise
