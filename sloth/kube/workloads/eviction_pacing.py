"""Decides how many replicas of a workload a drain may evict now, so that the workload keeps serving."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from sloth.errors import KubernetesError
from sloth.kube.resource import format_object_key
from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import read_state
from sloth.kube.workloads.object_relations import controller

REPLICATED = {"ReplicaSet": "replicasets", "StatefulSet": "statefulsets", "ReplicationController": "replicationcontrollers"}
GRACE = 20.0  # seconds in which a controller creates a pod, and the scheduler finds it a node
_UNAVAILABLE_DIVISOR = 4  # a quarter of the replicas may be away, as in a Deployment's own rollout


def is_serving(pod: Object) -> bool:
    """Return whether the pod is Ready and not terminating."""
    return read_state(pod).tone == "good"


def find_controller_uid(pod: Object) -> str:
    """Return the uid of the pod's controller, or ""."""
    return str((controller(pod) or {}).get("uid", ""))


@dataclass(frozen=True)
class Replicas:
    """The pods of one controller on all nodes."""

    wanted: int
    pods: Sequence[Object]

    @property
    def serving(self) -> list[Object]:
        return [pod for pod in self.pods if is_serving(pod)]

    @property
    def placed(self) -> list[Object]:
        """The scheduled pods that do not serve: they are starting, failing, or terminating before they get a successor."""
        return [
            pod for pod in self.pods if (pod.get("spec") or {}).get("nodeName") and not is_serving(pod) and not _has_ended(pod)
        ]

    def count_evictable(self, waited: float, limit: float) -> int:
        """Count the serving pods that may be evicted now.

        The drain has spent `waited` of its `limit` seconds waiting for the other replicas.
        """
        serving = len(self.serving)
        missing = max(0, self.wanted - serving)
        if waited >= min(GRACE, limit):
            if not self.placed:  # the others have no node, and waiting gives them none
                return serving
            starting = [pod for pod in self.placed if read_state(pod).tone != "bad"]
            missing = min(missing, len(starting)) if waited < limit else 0
        step = max(1, self.wanted // _UNAVAILABLE_DIVISOR)
        return max(0, min(step - missing, serving - 1))


def _has_ended(pod: Object) -> bool:
    return (pod.get("status") or {}).get("phase") in ("Succeeded", "Failed")


def last_replica_error(node: str, owner: str, replicas: Replicas, seconds: float) -> KubernetesError:
    """Return the error for a drain that would evict a workload's only serving pod."""
    lines = [f"{format_object_key(pod)}: {read_state(pod).words}" for pod in replicas.placed]
    first = replicas.placed[0]["metadata"]
    return KubernetesError(
        "node/last-replica",
        f"{node} has the last ready pod of {owner}, and no other became ready in {seconds:g} s; it stays cordoned",
        detail="\n".join([*lines, f"repair them and repeat the command; or accept the outage: sloth nodes drain {node}"]),
        where=node,
        hint=f"sloth kube describe pod {first['name']} -n {first['namespace']}",
    )
