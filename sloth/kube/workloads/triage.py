"""Decides which pods a drain evicts, leaves on the node, or evicts only with explicit permission.

The rules and their order are kubectl's (kubernetes.io, "Safely Drain a Node"; kubectl reference, `drain`), except that DaemonSet
pods always stay, because their controller would recreate them at once.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from sloth.kube.resource import format_object_key
from sloth.kube.wire import Object
from sloth.kube.workloads.object_relations import controller

MIRROR = "kubernetes.io/config.mirror"


@dataclass(frozen=True, slots=True)
class Allow:
    """The pods that a drain may evict despite a loss: single pods by `namespace/name`, or whole categories."""

    pods: Collection[str] = ()
    empty_dirs: bool = False
    unmanaged: bool = False


@dataclass(frozen=True, slots=True)
class Triage:
    """A node's pods, classified for a drain. `left` and `refused` pair each pod with the reason."""

    evict: tuple[Object, ...]
    left: tuple[tuple[Object, str], ...]
    refused: tuple[tuple[Object, str], ...]


def triage(pods: Sequence[Object], allow: Allow, orphaned: Collection[str] = (), keep: Collection[str] = ()) -> Triage:
    """Classify pods for a drain. `orphaned` holds the uids of deleted DaemonSets, whose pods will not be recreated."""
    evict, left, refused = [], [], []
    for pod in pods:
        why = "it fits on no other node" if format_object_key(pod) in keep else _find_reason_to_leave(pod, orphaned)
        if why:
            left.append((pod, why))
            continue
        why = "" if format_object_key(pod) in allow.pods else _find_reason_to_refuse(pod, allow)
        if why:
            refused.append((pod, why))
        else:
            evict.append(pod)
    return Triage(tuple(evict), tuple(left), tuple(refused))


def find_owning_daemon_sets(pods: Sequence[Object]) -> set[tuple[str, str, str]]:
    """Return the namespace, name and uid of each DaemonSet that owns one of `pods`."""
    owners = [(pod["metadata"]["namespace"], controller(pod) or {}) for pod in pods]
    return {(namespace, owner["name"], owner["uid"]) for namespace, owner in owners if owner.get("kind") == "DaemonSet"}


def _find_reason_to_leave(pod: Object, orphaned: Collection[str]) -> str:
    if MIRROR in (pod["metadata"].get("annotations") or {}):
        return "a static pod: its node makes it"
    owner = controller(pod) or {}
    if owner.get("kind") == "DaemonSet" and owner["uid"] not in orphaned and not _is_finished(pod):
        return f"of DaemonSet {owner['name']}"
    return ""


def _find_reason_to_refuse(pod: Object, allow: Allow) -> str:
    if _is_finished(pod):
        return ""
    if not allow.empty_dirs and any("emptyDir" in each for each in pod["spec"].get("volumes") or ()):
        return "has an emptyDir, whose data is lost"
    owner = controller(pod)
    if not allow.unmanaged and owner is None:
        return "nothing manages it, so it does not come back"
    if not allow.unmanaged and owner and owner.get("kind") == "DaemonSet":
        return f"its DaemonSet {owner['name']} is gone, so it does not come back"
    return ""


def _is_finished(pod: Object) -> bool:
    return (pod.get("status") or {}).get("phase") in ("Succeeded", "Failed")
