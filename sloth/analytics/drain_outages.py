"""Predicts which workloads are down while nodes are drained, removed and added, by simulating each step as a node failure."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace

from sloth.analytics.capacity import Stranded, reschedule_pods
from sloth.analytics.find_pods_pinned_by_zonal_disks import CONDITION_TAINT_PREFIX, list_stranded_disks, relabel_for_location
from sloth.analytics.node_and_pod_model import Node, Pod, Snapshot, build_snapshot
from sloth.analytics.simulate_pod_scheduling import Scheduler, selects_node
from sloth.kube.losses.concurrent_pvc_writers import IN_DRAIN, describe_second_writer
from sloth.kube.losses.count_pvc_writers import REPLACING_AT_ONCE, count_writers
from sloth.kube.resource import format_object_key
from sloth.kube.wire import Object
from sloth.kube.workloads.disruption_budgets import allowed
from sloth.kube.workloads.eviction_pacing import REPLICATED
from sloth.kube.workloads.find_pod_workload import WORKLOADS, Key
from sloth.kube.workloads.object_relations import selects
from sloth.kube.workloads.typed_view_base import Map, number, part, parts
from sloth.model.managed_cluster_types import GROUP_LABEL, POOL_LABEL
from sloth.model.predicted_outage_types import (
    Downtime,
    Fate,
    Join,
    Leave,
    NodeStep,
    Outages,
    describe_lost_volume,
    sort_downtimes,
)
from sloth.model.text_formatting import make_printable
from sloth.node_setup.labels_taints_kubelet_config import parse_taint as read_taint

KINDS = ("nodes", "persistentvolumes", "poddisruptionbudgets", "namespaces", "pods")  # what a prediction reads
_KIND_NAMES = {plural: kind for kind, plural in WORKLOADS.items()}
_MACHINE_LABEL_WORDS = ("kubernetes.io/", "topology", "csi", "region")  # in the keys of labels that kubelets and drivers set


def build_lean_snapshot(objects: Mapping[str, Iterable[Object]]) -> Snapshot:
    """Build a snapshot with only the pod fields that the simulation needs. Terminating pods are left out."""
    pods = [_strip_pod(pod) for pod in objects["pods"] if not pod["metadata"].get("deletionTimestamp")]
    return build_snapshot({kind: pods if kind == "pods" else list(objects[kind]) for kind in KINDS}, {})


def _strip_pod(pod: Object) -> Object:
    spec, status = dict(part(pod, "spec")), part(pod, "status")
    spec["volumes"] = [each for each in parts(spec, "volumes") if "persistentVolumeClaim" in each]
    kept = ["resources", "ports", "restartPolicy"]
    if spec["volumes"]:
        kept += ["volumeMounts", "volumeDevices"]
    for field in ("containers", "initContainers"):
        spec[field] = [{key: x[key] for key in kept if key in x} for x in parts(spec, field)]
    metadata = {key: value for key, value in pod["metadata"].items() if key not in ("managedFields", "annotations")}
    ready = [each for each in parts(status, "conditions") if each["type"] == "Ready"]
    return {"metadata": metadata, "spec": spec, "status": {"phase": status.get("phase"), "conditions": ready}}


def predict_outages(snapshot: Snapshot, steps: Sequence[NodeStep], *, off: Collection[str] = ()) -> Outages:
    """Simulate `steps`, and return the outages.

    `off` lists nodes that are known to be down, which Kubernetes notices only after a while.
    """
    nodes = {name: replace(node, ready=False) if name in off else node for name, node in snapshot.nodes.items()}
    pods = [replace(pod, ready=False) if pod.node in off else pod for pod in snapshot.pods]
    simulation = _Simulation(replace(snapshot, nodes=nodes, pods=pods))
    for step in steps:
        if isinstance(step, Join):
            simulation.join(step)
        else:
            simulation.leave(step)
    return simulation.conclude()


class _Simulation:
    """The simulated cluster between two steps. A pod that has found a node counts as ready again at the next step."""

    def __init__(self, snapshot: Snapshot) -> None:
        self._before = snapshot
        self._scheduler = Scheduler(snapshot)
        self._ready = Counter(pod.workload for pod in self._scheduler.pods if pod.ready)
        self._waiting: dict[Pod, Stranded] = {}  # for a node that takes them
        self._lost: dict[Pod, Stranded] = {}  # no node will
        self._down: dict[Key, Downtime] = {}
        self._evicted: set[Key] = set()
        self._drained: set[str] = set()
        self._remarks: dict[str, None] = {}
        self._writers = Counter(
            (pod.namespace, claim) for pod in snapshot.pods for claim in self._list_written_shared_claims(pod)
        )

    def leave(self, step: Leave) -> None:
        self._schedule_waiting_pods()
        nodes = [self._scheduler.nodes[name] for name in step.nodes if name in self._scheduler.nodes]
        evicted = self._scheduler.drain_nodes({node.name for node in nodes})
        stranded = reschedule_pods(self._scheduler, evicted)
        self._drained.update(step.nodes)
        self._evicted |= {pod.workload for pod in evicted}
        for pods in _group_by_workload(pod for pod in evicted if pod.ready):
            self._record_downtime(pods, stranded, step)
        for pod in evicted:
            self._note_host_path_data(pod)
            if pod.is_running_job:
                self._remarks[make_printable(f"the drain of {pod.node} may end the Job's pod {pod.namespace}/{pod.name}")] = None
            if pod not in stranded:
                self._note_second_writer(pod)
        self._ready.subtract(pod.workload for pod in stranded if pod.ready)
        self._waiting |= stranded
        if step.wipes:
            self._mark_lost_volumes(nodes)
        for node in nodes:
            if step.returns:
                stays_cordoned = node.cordoned and not node.held and not step.wipes
                self._scheduler.nodes[node.name] = replace(as_ready_node(node), cordoned=stays_cordoned)
            elif step.wipes:
                self._scheduler.forget(node.name)

    def _note_host_path_data(self, pod: Pod) -> None:
        for claim in pod.folders:
            title = name_workload(pod)
            remark = f"on another node, {title} starts without the data of PVC {claim}, which is a hostPath on {pod.node}"
            self._remarks[remark] = None

    def _note_second_writer(self, pod: Pod) -> None:
        if pod.owner not in REPLACING_AT_ONCE:
            return
        for claim in self._list_written_shared_claims(pod):
            if self._writers[pod.namespace, claim] == 1:
                self._remarks[describe_second_writer(claim, pod.namespace, IN_DRAIN).text] = None

    def _list_written_shared_claims(self, pod: Pod) -> list[str]:
        if not self._before.shares or not pod.spec.get("volumes"):
            return []
        return [
            claim for claim in count_writers({"kind": "Pod", "spec": pod.spec}) if (pod.namespace, claim) in self._before.shares
        ]

    def _record_downtime(self, pods: Sequence[Pod], stranded: Mapping[Pod, Stranded], step: Leave) -> None:
        """Record the downtime of a workload, if `pods` are all of its ready pods."""
        first = pods[0]
        if len(pods) < self._ready[first.workload] or first.owner == "Job":  # a Job serves nobody
            return
        earlier = self._down.get(first.workload)
        if all(pod in stranded for pod in pods):
            self._down[first.workload] = _describe_downtime(pods, "waits-for-node", stranded[first].why)
        elif earlier is None and not self._is_last_pod_protected(pods, step):
            self._down[first.workload] = _describe_downtime(pods, "moves")

    def _is_last_pod_protected(self, pods: Sequence[Pod], step: Leave) -> bool:
        """Return whether the drain or a disruption budget keeps the last pod running until another pod is ready elsewhere."""
        if len(pods) == 1:
            return False
        return (step.hands_over and pods[0].owner in REPLICATED) or any(
            allowed(budget)
            and number(part(budget, "status"), "desiredHealthy")
            and format_object_key(budget) not in step.forced_budgets
            for budget in self._before.budgets
            if budget["metadata"]["namespace"] == pods[0].namespace
            and all(selects(budget["spec"].get("selector"), dict(pod.labels)) for pod in pods)
        )

    def _mark_lost_volumes(self, nodes: Sequence[Node]) -> None:
        """Mark the waiting pods whose volumes are lost with `nodes`.

        A new machine can attach a disk in its zone, but not a directory of the old machine, even if it has the same name.
        """
        for pod in list(self._waiting):
            for claim, where in pod.volumes.items():
                holder = next((node for node in nodes if selects_node(where, node)), None)
                if holder and not selects_node(where, _clone_node(holder, f"successor of {holder.name}")):
                    stranded = self._waiting.pop(pod)
                    self._lost[pod] = replace(stranded, why=describe_lost_volume(claim, holder.name))
                    break

    def join(self, step: Join) -> None:
        member = self._scheduler.nodes.get(step.name)
        model = member or self._choose_template_node(step)
        if model is None:
            return
        node = relabel_for_location(member or as_ready_node(_clone_node(model, step.name)), step.location)
        labels = dict(node.labels)
        is_alike = model.pool == step.labels.get(POOL_LABEL) and labels.get(GROUP_LABEL) == step.labels.get(GROUP_LABEL)
        if not (member or step.like or is_alike):
            labels = {key: value for key, value in labels.items() if is_machine_label(key)}
            pool = step.labels.get(POOL_LABEL, step.name)
            guessed = "size" if step.location else "size and zone"
            self._remarks[f"this assumes that the new nodes of pool {pool} have the {guessed} of {model.name}"] = None
        taints = node.taints if step.taints is None else [*_list_condition_taints(node), *map(read_taint, step.taints)]
        node = replace(node, labels={**labels, **step.labels}, taints=taints)
        if member:
            self._scheduler.nodes[node.name] = node
        else:
            self._scheduler.add_node(node, [pod for pod in self._before.by_node[model.name] if pod.belongs_to_node])

    def _choose_template_node(self, step: Join) -> Node | None:
        def rank(node: Node) -> tuple[bool, bool, bool, str]:
            is_other_role = node.is_control_plane != step.is_control_plane
            return node.pool != step.labels.get(POOL_LABEL), is_other_role, step.location not in node.places, node.name

        return self._before.nodes.get(step.like) or min(self._before.nodes.values(), key=rank, default=None)

    def _schedule_waiting_pods(self) -> None:
        """Schedule the waiting pods on nodes that have returned or joined. Runs once for many joins, which is much faster."""
        stranded = reschedule_pods(self._scheduler, list(self._waiting))
        self._ready.update(pod.workload for pod in self._waiting if pod.ready and pod not in stranded)
        self._waiting = stranded

    def conclude(self) -> Outages:
        self._schedule_waiting_pods()
        stranded = {**self._waiting, **self._lost}
        for pods in _group_by_workload(stranded):
            fate: Fate = "fewer-pods" if self._ready[pods[0].workload] else "stays-down"
            lasting = _describe_downtime(pods, fate, stranded[pods[0]].why)
            if fate == "fewer-pods" and pods[0].workload in self._down:
                lasting = replace(lasting, why=f"{lasting.why}; it is also down for a while")
            self._down[pods[0].workload] = lasting
        # A dead node attaches nothing now, and must be replaceable while its whole zone is down.
        living = {name for name, node in self._before.nodes.items() if node.ready and name in self._drained}
        moved = [pod for pod in self._before.pods if pod.node in living and not pod.belongs_to_node]
        return Outages(
            workloads=sort_downtimes(self._down.values()),
            assumptions=list(self._remarks) if self._evicted else [],
            evicted=frozenset((key.namespace, key.name) for key in self._evicted),
            stranded=list_stranded_disks(moved, self._scheduler.nodes.values()),
        )


def _group_by_workload(pods: Iterable[Pod]) -> Iterable[list[Pod]]:
    """Group pods by their workload."""
    groups = defaultdict(list)
    for pod in pods:
        groups[pod.workload].append(pod)
    return groups.values()


def _describe_downtime(pods: Sequence[Pod], fate: Fate, why: str = "") -> Downtime:
    key = pods[0].workload
    kind = _KIND_NAMES.get(key.kind) or pods[0].owner or "Pod"
    return Downtime(kind=kind, namespace=key.namespace, name=key.name, fate=fate, why=why, nodes=sorted({x.node for x in pods}))


def name_workload(pod: Pod) -> str:
    """Return the pod's workload, as in `Deployment shop/web`."""
    return _describe_downtime([pod], "moves").title


def _clone_node(node: Node, name: str) -> Node:
    """Return a copy of `node` with another name.

    The name also changes in labels, because storage drivers have their own labels with the node's name.
    """
    own = {node.name, node.labels.get("kubernetes.io/hostname")}
    return replace(node, name=name, labels={key: name if value in own else value for key, value in node.labels.items()})


def as_ready_node(node: Node) -> Node:
    """Return a copy of the node that is ready and not cordoned."""
    taints = [taint for taint in node.taints if not taint["key"].startswith(CONDITION_TAINT_PREFIX)]
    return replace(node, taints=taints, ready=True, cordoned=False)


def _list_condition_taints(node: Node) -> list[Map]:
    return [taint for taint in node.taints if taint["key"].startswith(CONDITION_TAINT_PREFIX)]


def is_machine_label(label: str) -> bool:
    return any(word in label for word in _MACHINE_LABEL_WORDS) and not label.startswith("node-role.")
