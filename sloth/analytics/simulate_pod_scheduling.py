"""Simulates where a pod may run, with the filters of kube-scheduler but without preemption.

Sources: kubernetes.io, "Assigning Pods to Nodes", "Taints and Tolerations", "Pod Topology Spread Constraints".
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import islice

from sloth.analytics.node_and_pod_model import Amounts, Node, Pod, Snapshot, sum_requests
from sloth.kube.workloads.object_relations import selects
from sloth.kube.workloads.typed_view_base import Map, part, parts, text
from sloth.model import match_affinity_and_taints

_REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
_CORDON = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}
# Of more than 100 nodes, kube-scheduler too compares only some that fit, and goes round ("Scheduler Performance Tuning").
_ALL_COMPARED, _SOME_COMPARED = 100, 4


class Scheduler:
    """A simulated cluster that schedules pods. The `failed` nodes stay in the cluster, as in Kubernetes, but have no pods."""

    def __init__(self, snapshot: Snapshot, failed: Collection[str] = ()) -> None:
        self.namespaces = snapshot.namespaces
        self.nodes = {name: replace(each, ready=False) if name in failed else each for name, each in snapshot.nodes.items()}
        self.pods = [each for each in snapshot.pods if each.node in self.nodes and each.node not in failed]
        self.used = {name: sum_requests(snapshot.by_node[name]) for name in self.nodes}
        self.repelling = [each for each in self.pods if _list_affinity_terms(each, "podAntiAffinity")]
        self._start = 0  # where the search for the next pod's node begins

    def place(self, pod: Pod) -> str:
        """Schedule `pod` on the emptiest node that accepts it. Returns "" on success, or the reasons why no node fits."""
        filters = Filters(self, pod)
        nodes, compared = list(self.nodes.values()), None
        if len(nodes) > _ALL_COMPARED:
            self._start = (self._start + _SOME_COMPARED) % len(nodes)
            nodes, compared = nodes[self._start :] + nodes[: self._start], _SOME_COMPARED
        if free := list(islice((x.name for x in nodes if x.ready and not filters.find_obstacle(x)), compared)):
            filters.add(self.nodes[min(free, key=self.compute_load)])
            return ""
        counted = Counter(filters.find_obstacle(node) for node in self.nodes.values() if node.ready).most_common()
        return "; ".join(f"{why} ({count})" for why, count in counted) or "no node is ready"

    def drain_nodes(self, names: Collection[str]) -> list[Pod]:
        """Drain the nodes in `names`, which then accept no pods. Returns the evicted pods."""
        evicted = [pod for pod in self.pods if pod.node in names and not pod.belongs_to_node]
        self._remove_pods(evicted)
        for name in names:
            self.nodes[name] = replace(self.nodes[name], ready=False)
        return evicted

    def forget(self, name: str) -> None:
        """Delete a node."""
        self._remove_pods([pod for pod in self.pods if pod.node == name])
        del self.nodes[name]

    def add_node(self, node: Node, own_pods: Sequence[Pod]) -> None:
        """Add a node, and count the requests of `own_pods` as already used on that node."""
        self.nodes[node.name] = node
        self.used[node.name] = sum_requests(own_pods)

    def _remove_pods(self, pods: Collection[Pod]) -> None:
        gone = set(pods)
        self.pods = [pod for pod in self.pods if pod not in gone]
        self.repelling = [pod for pod in self.repelling if pod not in gone]
        for pod in pods:
            for name, amount in pod.requests.items():
                self.used[pod.node][name] -= amount

    def compute_load(self, name: str) -> float:
        """Return the requested share of the node's CPU or memory, whichever is larger."""
        return max(self.used[name][each] / (self.nodes[name].allocatable.get(each) or 1) for each in ("cpu", "memory"))

    def is_meant(self, term: Map, holder: Pod, other: Pod) -> bool:
        """Return whether an affinity term of the pod `holder` matches the pod `other`."""
        named, selector = term.get("namespaces") or (), term.get("namespaceSelector")
        if selector is None and other.namespace not in (named or (holder.namespace,)):
            return False  # as below, but fast: most pairs of a large cluster end here
        labels = {**self.namespaces.get(other.namespace, {}), "kubernetes.io/metadata.name": other.namespace}
        near = (not named and selector is None and holder.namespace == other.namespace) or other.namespace in named
        keys = term.get("matchLabelKeys") or ()
        alike = all(other.labels.get(key) == holder.labels[key] for key in keys if key in holder.labels)
        return alike and selects(term.get("labelSelector"), dict(other.labels)) and (near or selects(selector, labels))


class _TopologyCounts:
    """The number of pods that match an affinity or spread term, for each value of the term's topology key."""

    def __init__(self, scheduler: Scheduler, pod: Pod, term: Map, nodes: Mapping[str, Node]) -> None:
        self.term, self.key, self.counts_itself = term, text(term, "topologyKey"), scheduler.is_meant(term, pod, pod)
        self.counts = {each.labels[self.key]: 0 for each in nodes.values() if self.key in each.labels}
        for other in scheduler.pods:
            if other.node in nodes and self.key in nodes[other.node].labels and scheduler.is_meant(term, pod, other):
                self.counts[nodes[other.node].labels[self.key]] += 1

    def count_at(self, node: Node) -> int | None:
        return self.counts.get(node.labels[self.key], 0) if self.key in node.labels else None

    def satisfies_affinity(self, node: Node) -> bool:
        """Return whether `node` satisfies the affinity term. The first pod of a group with affinity to itself may go anywhere."""
        here = self.count_at(node)
        return here is not None and (here > 0 or (self.counts_itself and not any(self.counts.values())))

    def satisfies_spread(self, node: Node) -> bool:
        here = self.count_at(node)
        least = min(self.counts.values()) if len(self.counts) >= (self.term.get("minDomains") or 1) else 0
        return here is not None and here + self.counts_itself - least <= self.term.get("maxSkew", 1)


class Filters:
    """Decides which nodes accept a pod and further copies of the pod."""

    def __init__(self, scheduler: Scheduler, pod: Pod) -> None:
        self._scheduler, self._pod, nodes = scheduler, pod, scheduler.nodes
        self._refusals = dict[str, str]()  # by node, once it has been tried
        self._with, self._without = (
            [_TopologyCounts(scheduler, pod, term, nodes) for term in _list_affinity_terms(pod, kind)]
            for kind in ("podAffinity", "podAntiAffinity")
        )
        self._spread = [
            _TopologyCounts(
                scheduler, pod, term, {name: node for name, node in nodes.items() if _counts_for_spread(term, pod, node)}
            )
            for term in parts(pod.spec, "topologySpreadConstraints")
            if term.get("whenUnsatisfiable") == "DoNotSchedule"
        ]
        self._repelled = {
            (term["topologyKey"], nodes[other.node].labels.get(term["topologyKey"]))
            for other in scheduler.repelling
            for term in _list_affinity_terms(other, "podAntiAffinity")
            if scheduler.is_meant(term, other, pod)
        }
        self._ports = _list_host_ports(pod)
        self._port_taken = (
            {each.node for each in scheduler.pods if self._ports & _list_host_ports(each)} if self._ports else set()
        )

    def find_obstacle(self, node: Node) -> str:
        """Return why `node` does not accept the pod, or "" if it does."""
        if node.name not in self._refusals:
            self._refusals[node.name] = _find_node_obstacle(self._pod, node)
        if refusal := self._refusals[node.name]:
            return refusal
        if shortage := find_shortage(self._pod.requests, self._scheduler.used[node.name], node.allocatable):
            return shortage
        if node.name in self._port_taken:
            return "host port in use"
        if any(each.count_at(node) for each in self._without) or not self._repelled.isdisjoint(node.labels.items()):
            return "pod anti-affinity"
        if not all(each.satisfies_affinity(node) for each in self._with):
            return "pod affinity"
        return "" if all(each.satisfies_spread(node) for each in self._spread) else "topology spread"

    def add(self, node: Node) -> None:
        """Schedule one copy of the pod on `node`."""
        scheduler, placed = self._scheduler, replace(self._pod, node=node.name)
        scheduler.pods.append(placed)
        scheduler.repelling += [placed] if self._without else []
        for name, amount in placed.requests.items():
            scheduler.used[node.name][name] += amount
        if self._ports:
            self._port_taken.add(node.name)
        for each in (*self._with, *self._without, *self._spread):
            if each.counts_itself and node.labels.get(each.key) in each.counts:
                each.counts[node.labels[each.key]] += 1


def find_shortage(requests: Amounts, used: Amounts, allocatable: Amounts) -> str:
    """Name the resource that a node lacks for the additional `requests`, or return "" if the requests fit."""
    for name, amount in requests.items():
        if amount and used.get(name, 0) + amount > allocatable.get(name, 0):
            return "pod limit" if name == "pods" else f"too little {name}"
    return ""


def _find_node_obstacle(pod: Pod, node: Node) -> str:
    """Return why `node` does not accept `pod` regardless of other pods, or "" if there is no such reason."""
    if not node.ready:
        return "not ready"
    if node.cordoned and _find_untolerated_taint(pod, [_CORDON]):
        return "cordoned"
    if taint := _find_untolerated_taint(pod, node.taints):
        return f"taint {taint}"
    if not _is_node_selected(pod, node):
        return "node selector or affinity"
    return "" if all(selects_node(each, node) for each in pod.volumes.values()) else "its volume is elsewhere"


def _counts_for_spread(constraint: Map, pod: Pod, node: Node) -> bool:
    """Return whether `node` counts for a topology spread constraint.

    By default a node that is down still counts, which is why a strict spread blocks pods after the loss of a zone.
    """
    tainted = constraint.get("nodeTaintsPolicy") == "Honor" and (not node.ready or _find_untolerated_taint(pod, node.taints))
    return not tainted and (constraint.get("nodeAffinityPolicy") == "Ignore" or _is_node_selected(pod, node))


def _find_untolerated_taint(pod: Pod, taints: Iterable[Map]) -> str:
    return next((text(taint, "key") for taint in match_affinity_and_taints.list_untolerated_taints(pod.spec, taints)), "")


def _is_node_selected(pod: Pod, node: Node) -> bool:
    return match_affinity_and_taints.selects_node(pod.spec, node.name, node.labels)


def selects_node(selector: Map, node: Node) -> bool:
    """Return whether a NodeSelector matches the node."""
    return match_affinity_and_taints.matches_affinity_terms(parts(selector, "nodeSelectorTerms"), node.name, node.labels)


def _list_affinity_terms(pod: Pod, kind: str) -> list[Map]:
    return parts(part(part(pod.spec, "affinity"), kind), _REQUIRED) if "affinity" in pod.spec else []


def _list_host_ports(pod: Pod) -> set[tuple[int, str]]:
    ports = (port for each in parts(pod.spec, "containers") for port in parts(each, "ports"))
    field = "containerPort" if pod.spec.get("hostNetwork") else "hostPort"
    return {(port[field], port.get("protocol") or "TCP") for port in ports if port.get(field)}
