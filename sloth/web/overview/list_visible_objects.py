"""Lists the cluster objects that one user can see through the Kubernetes API. Objects are trimmed as they arrive."""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

from sloth.fleet.list_permitted_objects import choose_namespace, list_if_permitted
from sloth.kube import AsyncClient
from sloth.kube.wire import Object
from sloth.kube.workloads.find_pod_workload import WORKLOADS, Key, find_workload
from sloth.kube.workloads.object_health import ENDED, is_leftover_pod, read_state
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.pod_resources import sum_resource
from sloth.kube.workloads.times import when
from sloth.kube.workloads.typed_view_base import part, parts, text

_KINDS = (*WORKLOADS.values(), "poddisruptionbudgets.policy", "resourcequotas")
LATELY = timedelta(days=1)


@dataclass
class Inventory:
    """The objects and pod counts that one user can see. `namespace` is `*` for all.

    Pods count for their workload, or else for themselves. `unread` lists the kinds that RBAC hides.
    """

    namespace: str
    now: datetime = field(default_factory=lambda: datetime.now(UTC))
    objects: dict[str, list[Object]] = field(default_factory=lambda: defaultdict(list))
    unread: list[str] = field(default_factory=list)
    pods: int = 0
    ready_pods: int = 0
    requests: dict[str, dict[str, float]] = field(default_factory=lambda: defaultdict(lambda: defaultdict(float)))  # by node
    states: Counter[str] = field(default_factory=Counter)  # of pods
    out_of_memory: set[Key] = field(default_factory=set)

    def count_pod(self, pod: Object) -> None:
        """Add one pod to the sums."""
        spec, status, owner = part(pod, "spec"), part(pod, "status"), find_workload(pod)
        state = read_state(pod)
        manager = controller(pod)
        if manager and is_leftover_pod(text(status, "phase"), text(manager, "kind")):
            return
        self.states[state.words] += 1
        if status.get("phase") in ENDED:
            return
        self.pods += "deletionTimestamp" not in pod["metadata"]
        self.ready_pods += state.tone == "good"
        if node := text(spec, "nodeName"):
            self.requests[node]["pods"] += 1
            for resource in ("cpu", "memory"):
                self.requests[node][resource] += float(sum_resource(spec, "requests", resource))
        for container in parts(status, "containerStatuses"):
            last = part(part(container, "lastState"), "terminated")
            if last.get("reason") == "OOMKilled" and self.now - (when(last.get("finishedAt")) or self.now) < LATELY:
                self.out_of_memory.add(owner)


async def take_inventory(client: AsyncClient, namespace: str) -> Inventory:
    """List and count the pods, nodes and workloads that the client may read. Raises SlothError."""
    found = Inventory(await choose_namespace(client, namespace))
    async for pod in list_if_permitted(client, "pods", found.namespace, found.unread):
        found.count_pod(pod)
    for kind in ("nodes", *_KINDS):
        async for item in list_if_permitted(client, kind, found.namespace, found.unread):
            found.objects[kind].append(_strip_unused_fields(item))
    return found


def _strip_unused_fields(item: Object) -> Object:
    """Remove the bulky fields that no rule reads from the object."""
    for entry in item["metadata"].get("managedFields") or ():  # the judge reads their times
        entry.pop("fieldsV1", None)
    for holder, name in (("metadata", "annotations"), ("status", "images")):
        (item.get(holder) or {}).pop(name, None)
    ((item.get("spec") or {}).get("template") or {}).pop("spec", None)
    return item
