"""Simulates node failures, and counts how many more pods of a given shape fit into the cluster."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from sloth.analytics.node_and_pod_model import Pod, Snapshot, read_amounts, sum_pod_resources
from sloth.analytics.simulate_pod_scheduling import Filters, Scheduler, selects_node
from sloth.kube.wire import Object
from sloth.kube.workloads.find_pod_workload import Key, build_object_key, format_key
from sloth.kube.workloads.object_relations import selects
from sloth.kube.workloads.typed_view_base import Map, number, part, parts
from sloth.model.predicted_outage_types import NO_CONTROLLER

_MAX_SIMULATED_NODES = 12  # nodes of a pool whose loss is simulated: the fullest


@dataclass(frozen=True, kw_only=True)
class Stranded:
    """A pod that is not rescheduled. `needs_room` means that another node could run the pod."""

    pod: str
    why: str
    needs_room: bool = False


@dataclass(frozen=True, kw_only=True)
class Outage:
    """A workload that loses all ready pods. `returns` means that at least one pod can start on another node."""

    kind: str
    namespace: str
    name: str
    returns: bool


@dataclass(frozen=True, kw_only=True)
class Failure:
    """The predicted effects of a node failure.

    `moved` pods start on another node, `budgets` fall below their minimum, and `volumes` are PVCs that no other node can reach.
    `members` refers to etcd on the control-plane nodes, and is unknown for a managed cluster.
    """

    nodes: list[str]
    moved: int
    stranded: list[Stranded]
    outages: list[Outage]
    budgets: list[str]
    volumes: list[str]
    members: int
    members_left: int
    quorum: bool

    @property
    def lacks_room(self) -> bool:
        return any(each.needs_room for each in self.stranded)


@dataclass(frozen=True, kw_only=True)
class Room:
    """The number of additional pods that fit on a node. `limit` names what prevents another pod."""

    node: str
    count: int
    limit: str


@dataclass(frozen=True, kw_only=True)
class Fit:
    """The number of additional pods that fit. If a ResourceQuota is the tighter limit, `quota` names that quota."""

    count: int
    nodes: list[Room]
    quota: str


def simulate_node_failure(snapshot: Snapshot, names: Collection[str]) -> Failure:
    """Simulate the failure of the nodes in `names`: reschedule their pods, and return the predicted effects."""
    scheduler = Scheduler(snapshot, names)
    lost = [pod for name in names for pod in snapshot.by_node[name] if not pod.belongs_to_node]
    stranded = reschedule_pods(scheduler, [pod for pod in lost if not pod.folders])
    for pod in (pod for pod in lost if pod.folders):  # the scheduler would start it elsewhere, but without its data
        stranded[pod] = Stranded(pod=f"{pod.namespace}/{pod.name}", why=f"its volume {pod.folders[0]} is a hostPath")
    volumes = {
        f"{pod.namespace}/{claim}" for pod in stranded for claim in (*_list_unreachable_claims(scheduler, pod), *pod.folders)
    }
    members = [each for each in scheduler.nodes.values() if each.is_control_plane]
    members_left = sum(each.ready for each in members)
    quorum = not members or members_left > len(members) // 2
    return Failure(
        nodes=sorted(names),
        moved=len(lost) - len(stranded) if quorum else 0,
        stranded=list(stranded.values()),
        outages=list(_find_outages(snapshot, names, {each.workload for each in lost}, stranded if quorum else lost)),
        budgets=[line for each in snapshot.budgets if (line := _describe_violated_budget(snapshot, names, each))],
        volumes=sorted(volumes),
        members=len(members),
        members_left=members_left,
        quorum=quorum,
    )


def reschedule_pods(scheduler: Scheduler, pods: Collection[Pod]) -> dict[Pod, Stranded]:
    """Reschedule pods that have lost their node, by priority and the largest first. Returns the pods that fit on no node."""

    def rank(pod: Pod) -> tuple[int, int, int, str]:
        return -number(pod.spec, "priority"), -pod.requests.get("memory", 0), -pod.requests.get("cpu", 0), pod.name

    stranded: dict[Pod, Stranded] = {}
    for pod in sorted(pods, key=rank):
        name = f"{pod.namespace}/{pod.name}"
        if claims := _list_unreachable_claims(scheduler, pod):
            stranded[pod] = Stranded(pod=name, why=f"no other node reaches its volume {claims[0]}")
        elif not pod.owner:
            stranded[pod] = Stranded(pod=name, why=NO_CONTROLLER)
        elif why := scheduler.place(pod):
            stranded[pod] = Stranded(pod=name, why=why, needs_room=True)
    return stranded


def _list_unreachable_claims(scheduler: Scheduler, pod: Pod) -> list[str]:
    nodes = scheduler.nodes.values()
    return [claim for claim, where in pod.volumes.items() if not any(x.ready and selects_node(where, x) for x in nodes)]


def simulate_each_node_failure(snapshot: Snapshot) -> Iterator[Failure]:
    """Simulate the failure of one node at a time. In a large pool, only the fullest nodes are simulated."""
    scheduler, tried = Scheduler(snapshot), dict.fromkeys((each.pool for each in snapshot.nodes.values()), 0)
    for name in sorted(snapshot.nodes, key=lambda each: (-scheduler.compute_load(each), each)):
        tried[snapshot.nodes[name].pool] += 1
        if tried[snapshot.nodes[name].pool] <= _MAX_SIMULATED_NODES:
            yield simulate_node_failure(snapshot, [name])


def _find_outages(snapshot: Snapshot, failed: Collection[str], hit: set[Key], stranded: Collection[Pod]) -> Iterator[Outage]:
    for key in sorted(hit):
        ready = [each for each in snapshot.by_workload[key] if each.ready]
        if ready and all(each.node in failed for each in ready):
            yield Outage(**key._asdict(), returns=any(each not in stranded for each in ready))


def _describe_violated_budget(snapshot: Snapshot, failed: Collection[str], budget: Object) -> str:
    key, selector, status = build_object_key("", budget), budget["spec"].get("selector"), part(budget, "status")
    lost = (pod for name in failed for pod in snapshot.by_node[name] if pod.ready and pod.namespace == key.namespace)
    count = sum(selects(selector, dict(pod.labels)) for pod in lost)
    left, needed = max(0, number(status, "currentHealthy") - count), number(status, "desiredHealthy")
    return f"{format_key(key)}: {left} healthy, {needed} needed" if count and left < needed else ""


def simulate_added_nodes(snapshot: Snapshot, like: str, count: int) -> Snapshot:
    """Return the snapshot with `count` copies of the node `like`, each with that node's DaemonSet pods and static pods."""
    model, nodes, pods = snapshot.nodes[like], dict(snapshot.nodes), list(snapshot.pods)
    taints = [each for each in model.taints if not each["key"].startswith("node.kubernetes.io/")]  # those of its conditions
    for name in (f"new node {each + 1}" for each in range(count)):
        labels = {**model.labels, "kubernetes.io/hostname": name}
        nodes[name] = replace(model, name=name, labels=labels, taints=taints, ready=True, cordoned=False)
        pods += [replace(each, node=name) for each in snapshot.by_node[like] if each.belongs_to_node]
    return replace(snapshot, nodes=nodes, pods=pods)


def simulate_node_removal(snapshot: Snapshot, name: str) -> Snapshot | None:
    """Return the snapshot after the node is drained and removed, or None if a pod would not restart or would lose its data."""
    scheduler = Scheduler(replace(snapshot, nodes={key: each for key, each in snapshot.nodes.items() if key != name}))
    leaving = [each for each in snapshot.by_node[name] if not each.belongs_to_node]
    leaving.sort(key=lambda each: (-each.requests.get("memory", 0), -each.requests.get("cpu", 0)))
    if any(not each.owner or each.uses_host_path or scheduler.place(each) for each in leaving):
        return None
    return replace(snapshot, nodes=scheduler.nodes, pods=scheduler.pods)


def count_fitting_pods(snapshot: Snapshot, pod: Pod, quotas: Sequence[Object] = ()) -> Fit:
    """Count how many more copies of `pod` fit into the cluster. `quotas` are the ResourceQuotas of the pod's namespace."""
    filters = Filters(Scheduler(snapshot), pod)
    counts, before = dict.fromkeys(sorted(snapshot.nodes), 0), -1
    # In rounds, because a copy on one node can open another: topology spread.
    while before < (before := sum(counts.values())):
        for name in counts:
            if not filters.find_obstacle(snapshot.nodes[name]):
                filters.add(snapshot.nodes[name])
                counts[name] += 1
    rooms = [Room(node=name, count=count, limit=filters.find_obstacle(snapshot.nodes[name])) for name, count in counts.items()]
    count, quota = min([(before, ""), *(each for quota in quotas for each in _count_pods_within_quota(quota, pod))])
    return Fit(count=count, nodes=rooms, quota=quota)


def _count_pods_within_quota(quota: Object, pod: Pod) -> Iterator[tuple[int, str]]:
    """Yield how many more copies of `pod` each limit of the quota allows (kubernetes.io, "Resource Quotas").

    A pod is rejected if it lacks a request or limit that the quota counts.
    """
    limits, spec = sum_pod_resources(pod.spec, "limits"), quota["spec"]
    needs = {**pod.requests, "count/pods": 1, **{f"requests.{name}": each for name, each in pod.requests.items()}}
    needs |= {f"limits.{name}": each for name, each in limits.items()}
    scopes: list[Map] = [{"scopeName": each, "operator": "Exists"} for each in spec.get("scopes") or ()]
    if not all(
        _is_in_quota_scope(each, pod, limits) for each in (*scopes, *parts(part(spec, "scopeSelector"), "matchExpressions"))
    ):
        return
    used = read_amounts(part(part(quota, "status"), "used"))
    for name, most in read_amounts(part(spec, "hard")).items():
        title = f"{format_key(build_object_key('', quota))} ({name})"
        if needs.get(name):
            yield max(0, most - used.get(name, 0)) // needs[name], title
        elif name not in needs and name.rpartition(".")[2] in ("cpu", "memory"):
            yield 0, f"{title}, which the pod does not state"


def _is_in_quota_scope(scope: Map, pod: Pod, limits: dict[str, int]) -> bool:
    if scope["scopeName"] == "PriorityClass":
        named = {"PriorityClass": pod.spec["priorityClassName"]} if pod.spec.get("priorityClassName") else {}
        return selects({"matchExpressions": [{**scope, "key": "PriorityClass"}]}, named)
    asks, ends = (
        any(each.get(x) for each in (pod.requests, limits) for x in ("cpu", "memory")),
        "activeDeadlineSeconds" in pod.spec,
    )
    facts = {"BestEffort": not asks, "NotBestEffort": asks, "Terminating": ends, "NotTerminating": not ends}
    return facts.get(scope["scopeName"], False)
