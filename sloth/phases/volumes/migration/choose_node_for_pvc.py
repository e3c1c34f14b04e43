"""Chooses a node for a PVC's data on which the scheduler will be able to start the PVC's pods."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from sloth.analytics.eviction_and_etcd_thresholds import find_eviction_reserve, list_eviction_thresholds
from sloth.analytics.node_and_pod_model import Amounts, read_amounts
from sloth.analytics.simulate_pod_scheduling import find_shortage
from sloth.errors import Interrupted, KubernetesError
from sloth.kube.workloads.object_relations import selects
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import HOSTNAME, fits_node
from sloth.model.match_affinity_and_taints import is_node_ready, list_untolerated_taints, selects_node
from sloth.model.node_step_types import Result
from sloth.model.text_formatting import format_size
from sloth.node_setup.labels_taints_kubelet_config import kubelet_settings
from sloth.phases.volumes.migration.find_pods_using_pvcs import User

Object = Mapping[str, Any]
# These taints are ignored because they lag behind the node's Ready condition.
_READINESS_TAINTS = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")
_DISK_SIGNALS = ("nodefs.available", "imagefs.available")


@dataclass(frozen=True)
class DiskSpace:
    """The free and total space, in bytes, of the disk on which a node would store a volume's directory."""

    free: int
    total: int
    reserve: int = 0  # the kubelet evicts pods if less than this is free
    has_folder: bool = False  # whether an interrupted run already created the directory


def parse_disk_space(answer: object, node: str, cluster: Cluster) -> DiskSpace | None:
    """Parse a node's response to the query for free disk space, or return None if there is no valid response."""
    if isinstance(answer, Interrupted):
        raise answer
    match = re.fullmatch(r"(\d+) (\d+)( folder)?", " ".join(answer.out.split())) if isinstance(answer, Result) else None
    if not match:
        return None
    total, free = int(match[1]) * 1024, int(match[2]) * 1024
    thresholds = list_eviction_thresholds(kubelet_settings(cluster.node(node), cluster, {}), cluster.version)
    return DiskSpace(
        total=total, free=free, reserve=int(find_eviction_reserve(total, _DISK_SIGNALS, thresholds)), has_folder=bool(match[3])
    )


@dataclass
class Placement:
    """Chooses the node for each PVC from the given nodes, pods and volumes. `homes` holds the PVCs that are already placed."""

    nodes: Mapping[str, Object]  # the Node objects of the nodes that can receive data
    users: Sequence[User]
    homes: dict[str, str]  # PVC -> the node that has its data
    # PVC -> the spec of its volume, for volumes that are not directories on a node.
    other_volumes: Mapping[str, Object] = field(default_factory=dict)

    def list_sibling_claims(self, claim: str) -> set[str]:
        """List the other PVCs that this PVC's pods use."""
        return {other for user in self._list_pods_of_claim(claim) for other in user.claims} - {claim}

    def list_fitting(self, claim: str) -> list[str]:
        """List the nodes on which the PVC's pods can run."""
        return [name for name in self.nodes if not any(self._list_scheduling_obstacles(claim, name))]

    def choose(
        self, claim: str, rooms: Mapping[str, DiskSpace], size: int, *, preferred: Collection[str] = (), any_node: bool = False
    ) -> tuple[str, list[str]]:
        """Return the best node that has `size` bytes free, along with any warnings. Raises KubernetesError.

        With `any_node`, a node is chosen even if the PVC's pods cannot run on any node.
        """
        lacks = {name: _describe_space_shortage(rooms.get(name), size) for name in self.nodes}
        misfits = {name: next(self._list_scheduling_obstacles(claim, name), "") for name in self.nodes}
        fitting = [name for name in self.nodes if not lacks[name] and (any_node or not misfits[name])]
        if not fitting:
            reasons = {name: lacks[name] if any_node else misfits[name] or lacks[name] for name in sorted(self.nodes)}
            detail = "\n".join(f"{name}: {reason}" for name, reason in reasons.items())
            if full := [name for name in rooms if reasons[name] == lacks[name]]:
                summary = f"no node has room for PVC {claim}"
                raise KubernetesError("volumes/no-room", summary, detail=detail, hint=f"sloth ssh {full[0]} -- df -h")
            summary = f"no running node can take PVC {claim}"
            raise KubernetesError("volumes/no-folder", summary, detail=detail, hint="sloth nodes list")
        beside = {self.homes.get(other) for other in self.list_sibling_claims(claim)}

        def rank(name: str) -> tuple[object, ...]:
            room = rooms[name]
            return (
                bool(misfits[name]),
                name not in beside,
                bool(self._describe_resource_shortage(claim, name, preempts=False)),
                not room.has_folder,
                name not in preferred,
                not self._list_pods_of_claim(claim) and bool(list_untolerated_taints({}, self._get_node_taints(name))),
                room.free - size < room.reserve,
                list(self.homes.values()).count(name),
                -room.free,
                name,
            )

        best = min(fitting, key=rank)
        return best, [f"no pod of PVC {claim} can start on {best}: {misfits[best]}"] if misfits[best] else []

    def _list_pods_of_claim(self, claim: str) -> list[User]:
        return [user for user in self._pods_with_claims if claim in user.claims]

    @cached_property
    def _pods_with_claims(self) -> list[User]:
        return [user for user in self.users if user.claims]

    def _find_node_of_pod(self, user: User) -> str:
        """Return the node on which the pod runs or will run."""
        return next((self.homes[claim] for claim in sorted(user.claims) if claim in self.homes), user.node)

    def _describe_resource_shortage(self, claim: str, name: str, *, preempts: bool) -> str:
        """Describe the resources that the node lacks for the PVC's pods. With `preempts`, lower-priority pods do not count."""
        allocatable = read_amounts(self.nodes[name].get("status", {}).get("allocatable", {}))
        users = self._list_pods_of_claim(claim)
        coming = [user for user in users if not user.is_ending] or users[:1]  # count a terminating pod and its replacement once
        if not allocatable or not coming:
            return ""
        others = [peer for peer in self.users if claim not in peer.claims and self._find_node_of_pod(peer) == name]
        if preempts and all(user.spec.get("preemptionPolicy") != "Never" for user in coming):
            lowest = min(user.priority for user in coming)
            others = [peer for peer in others if peer.priority >= lowest]
        others = [peer for peer in others if not peer.is_ending or self._is_awaiting_replacement(peer)]
        shortage = find_shortage(_sum_requests(coming), _sum_requests(others), allocatable)
        return f"it cannot meet the requests of {coming[0].title}: {shortage}" if shortage else ""

    def _is_awaiting_replacement(self, ending: User) -> bool:
        """Return whether a terminating pod stands in for a replacement pod that has not been created yet."""
        return bool(ending.claims) and all(user.is_ending for claim in ending.claims for user in self._list_pods_of_claim(claim))

    def _get_node_labels(self, name: str) -> dict[str, str]:
        return {HOSTNAME: name, **(self.nodes[name]["metadata"].get("labels") or {})}

    def _get_node_taints(self, name: str) -> list[Object]:
        return [taint for taint in self.nodes[name].get("spec", {}).get("taints") or () if taint["key"] not in _READINESS_TAINTS]

    def _list_scheduling_obstacles(self, claim: str, name: str) -> Iterator[str]:
        """Yield each reason why a pod of the PVC cannot run on the node. The last reason may be an empty string."""
        labels = self._get_node_labels(name)
        if not is_node_ready(self.nodes[name]):
            yield "it is not Ready"
        if self.nodes[name].get("spec", {}).get("unschedulable"):
            yield "it is cordoned"
        for user in self._list_pods_of_claim(claim):
            if not selects_node(user.spec, name, labels) or user.spec.get("nodeName", name) != name:
                yield f"{user.title} selects other nodes"
            for taint in list_untolerated_taints(user.spec, self._get_node_taints(name)):
                yield f"{user.title} does not tolerate its taint {taint['key']}"
            for other in sorted(user.claims - {claim}):
                if self.homes.get(other, name) != name or not fits_node(self.other_volumes.get(other, {}), name, labels):
                    yield f"{user.title} also has PVC {other}, which is on {self.homes.get(other, 'other nodes')}"
            for peer in self.users:
                if claim not in peer.claims and self._has_anti_affinity_conflict(user, peer, labels):
                    yield f"an anti-affinity keeps {user.title} away from {peer.title}"
        yield self._describe_resource_shortage(claim, name, preempts=True)

    def _has_anti_affinity_conflict(self, user: User, peer: User, labels: Mapping[str, str]) -> bool:
        """Return whether a required anti-affinity of either pod keeps `user` off a node with these labels."""
        if user.namespace != peer.namespace:
            return False
        node = self._find_node_of_pod(peer)
        if node not in self.nodes:
            return False
        keys = [*_list_anti_affinity_keys(user, peer), *_list_anti_affinity_keys(peer, user)]
        return any(key in labels and labels[key] == self._get_node_labels(node).get(key) for key in keys)


def _sum_requests(users: Sequence[User]) -> Amounts:
    total: Counter[str] = Counter()
    for user in users:
        total.update(user.requests)
    return total


def _describe_space_shortage(room: DiskSpace | None, size: int) -> str:
    if room is None:
        return "its disk could not be checked"
    return f"it has {format_size(room.free)} free, and needs {format_size(size)}" if room.free < size else ""


def _list_anti_affinity_keys(user: User, other: User) -> Iterator[str]:
    """Yield the topology keys of the required anti-affinity terms that select the other pod."""
    rules = (user.spec.get("affinity") or {}).get("podAntiAffinity") or {}
    for term in rules.get("requiredDuringSchedulingIgnoredDuringExecution") or ():
        if other.namespace in (term.get("namespaces") or [user.namespace]) and selects(
            term.get("labelSelector"), dict(other.labels)
        ):
            yield term["topologyKey"]
