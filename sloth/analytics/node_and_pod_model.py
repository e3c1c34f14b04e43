"""Models the nodes and pods of a cluster at one point in time, with their resources as the scheduler counts them."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property, lru_cache

from sloth.kube.losses.count_pvc_writers import is_multi_node_writable
from sloth.kube.object_readiness import has_ready_condition
from sloth.kube.wire import Object
from sloth.kube.workloads.find_pod_workload import Key, find_workload
from sloth.kube.workloads.object_health import is_node_ready
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.pod_resources import sum_resource
from sloth.kube.workloads.quantity import parse_quantity
from sloth.kube.workloads.typed_view_base import Map, part, parts, text
from sloth.model.money import Money, parse_money
from sloth.model.node import CORDONED_ANNOTATION

PRICE_ANNOTATION = "sloth.dev/monthly-price"  # annotation of a node
_POOLS = (
    "sloth.dev/pool", "eks.amazonaws.com/nodegroup", "cloud.google.com/gke-nodepool", "kubernetes.azure.com/agentpool",
    "karpenter.sh/nodepool",
)  # fmt: skip
_LOCATION_LABELS = ("topology.kubernetes.io/zone", "topology.kubernetes.io/region")
Amounts = dict[str, int]  # millicores of `cpu`; bytes or pieces of the rest


@dataclass(frozen=True, kw_only=True)
class Node:
    """A node in a snapshot. `price` is per month.

    `held` means that a sloth operation has cordoned the node and will uncordon it.
    """

    name: str
    allocatable: Amounts
    labels: Mapping[str, str] = field(default_factory=dict)
    taints: Sequence[Map] = ()
    ready: bool = True
    cordoned: bool = False
    held: bool = False
    price: Money | None = None

    @property
    def is_control_plane(self) -> bool:
        return "node-role.kubernetes.io/control-plane" in self.labels

    @property
    def pool(self) -> str:
        named = (self.labels[each] for each in _POOLS if each in self.labels)
        return next(named, "control-plane" if self.is_control_plane else "workers")

    @property
    def places(self) -> list[str]:
        """The node's zone and region, as far as they are known."""
        return [self.labels[each] for each in _LOCATION_LABELS if each in self.labels]


@dataclass(frozen=True, kw_only=True, eq=False)
class Pod:
    """A pod in a snapshot. `owner` is its controller's kind, and `volumes` maps each claim to its volume's node selector."""

    name: str
    workload: Key
    requests: Amounts
    spec: Map = field(default_factory=dict)
    status: Map = field(default_factory=dict)
    labels: Mapping[str, str] = field(default_factory=dict)
    node: str = ""
    owner: str = ""
    ready: bool = True
    volumes: Mapping[str, Map] = field(default_factory=dict)
    folders: Sequence[str] = ()  # its claims with a `hostPath` that no affinity ties to a node

    @property
    def namespace(self) -> str:
        return self.workload.namespace

    @property
    def belongs_to_node(self) -> bool:
        """Whether the pod is a DaemonSet's pod or a static pod, which is created and deleted with its node."""
        return self.owner in ("DaemonSet", "Node")

    @property
    def is_running_job(self) -> bool:
        """Whether the pod belongs to a Job and has a node. While an init container runs, the phase is still Pending."""
        return self.owner == "Job" and bool(self.node)

    @property
    def uses_host_path(self) -> bool:
        """Whether the pod may keep data on its node, although the scheduler would start the pod on any other node."""
        sources = [part(volume, "hostPath") for volume in parts(self.spec, "volumes")]
        return bool(self.folders) or any(source and source.get("type") not in ("Socket", "CharDevice") for source in sources)


@dataclass(frozen=True, kw_only=True)
class Snapshot:
    """The nodes, pods and disruption budgets of a cluster, without finished pods. `namespaces` holds each namespace's labels."""

    nodes: Mapping[str, Node]
    pods: Sequence[Pod]
    budgets: Sequence[Object] = ()
    namespaces: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    shares: frozenset[tuple[str, str]] = frozenset()  # namespace and name of the claims that two nodes can mount at once

    @cached_property
    def by_node(self) -> Mapping[str, list[Pod]]:
        found = defaultdict(list)
        for pod in self.pods:
            found[pod.node].append(pod)
        return found

    @cached_property
    def by_workload(self) -> Mapping[Key, list[Pod]]:
        found = defaultdict(list)
        for pod in self.pods:
            found[pod.workload].append(pod)
        return dict(found)


def build_snapshot(objects: Mapping[str, Sequence[Object]], prices: Mapping[str, Money]) -> Snapshot:
    """Build a snapshot from `objects`, keyed by the plural of their kind.

    `prices` take precedence over the nodes' annotations.
    """
    volumes = {
        (text(claim, "namespace"), text(claim, "name")): selector
        for each in objects.get("persistentvolumes", ())
        if (claim := part(each["spec"], "claimRef")) and (selector := part(part(each["spec"], "nodeAffinity"), "required"))
    }
    folders = {
        (text(claim, "namespace"), text(claim, "name"))
        for each in objects.get("persistentvolumes", ())
        if (claim := part(each["spec"], "claimRef")) and "hostPath" in each["spec"]
    } - volumes.keys()
    shares = [part(each["spec"], "claimRef") for each in objects.get("persistentvolumes", ()) if is_multi_node_writable(each)]
    running = (each for each in objects.get("pods", ()) if part(each, "status").get("phase") not in ("Succeeded", "Failed"))
    return Snapshot(
        nodes={node.name: node for node in (_read_node(each, prices) for each in objects.get("nodes", ()))},
        pods=[read_pod(each, volumes, folders) for each in running],
        shares=frozenset((text(claim, "namespace"), text(claim, "name")) for claim in shares),
        budgets=objects.get("poddisruptionbudgets", ()),
        namespaces={each["metadata"]["name"]: part(each["metadata"], "labels") for each in objects.get("namespaces", ())},
    )


def read_pod(pod: Object, volumes: Mapping[tuple[str, str], Map], folders: Container[tuple[str, str]] = ()) -> Pod:
    """Convert a pod object to a `Pod`. `volumes` are node selectors, by namespace and claim.

    A pod of a Job or an operator has that owner as its workload.
    """
    meta, spec, owner, workload = pod["metadata"], part(pod, "spec"), controller(pod) or {}, find_workload(pod)
    if workload.kind == "pods" and owner.get("kind") not in (None, "Node"):
        workload = Key(f"{owner['kind'].lower()}s", workload.namespace, owner["name"])
    claims = [(workload.namespace, text(part(each, "persistentVolumeClaim"), "claimName")) for each in parts(spec, "volumes")]
    return Pod(
        name=meta["name"],
        workload=workload,
        requests={**sum_pod_resources(spec, "requests"), "pods": 1},
        spec=spec,
        status=part(pod, "status"),
        labels=part(meta, "labels"),
        node=text(spec, "nodeName"),
        owner=owner.get("kind", ""),
        ready=has_ready_condition(pod),
        volumes={each[1]: volumes[each] for each in claims if each in volumes},
        folders=tuple(each[1] for each in claims if each in folders),
    )


def sum_pod_resources(spec: Map, which: str) -> Amounts:
    """Return the total `requests` or `limits` of a pod. Pod-level values take precedence over the containers' sum (KEP-2837)."""
    containers = [*parts(spec, "containers"), *parts(spec, "initContainers")]
    names = {name for each in containers for name in part(part(each, "resources"), which)} | set(part(spec, "overhead"))
    names |= set(part(part(spec, "resources"), which))
    return read_amounts({name: f"{sum_resource(spec, which, name):f}" for name in names})


def read_amounts(quantities: Map) -> Amounts:
    return {name: _read_amount(str(each), name.rpartition(".")[2] == "cpu") for name, each in quantities.items()}


@lru_cache(maxsize=4096)
def _read_amount(written: str, is_cpu: bool) -> int:
    return math.ceil(parse_quantity(written) * (1000 if is_cpu else 1))


def sum_requests(pods: Iterable[Pod]) -> Amounts:
    """Return the sum of the pods' requests. A resource that no pod requests is 0."""
    total: Amounts = defaultdict(int)
    for pod in pods:
        for name, amount in pod.requests.items():
            total[name] += amount
    return total


def _read_node(node: Object, prices: Mapping[str, Money]) -> Node:
    meta, spec = node["metadata"], part(node, "spec")
    return Node(
        name=meta["name"],
        allocatable=read_amounts(part(part(node, "status"), "allocatable")),
        labels=part(meta, "labels"),
        taints=parts(spec, "taints"),
        ready=is_node_ready(node),
        cordoned=bool(spec.get("unschedulable")),
        held=CORDONED_ANNOTATION in part(meta, "annotations"),
        price=prices.get(meta["name"]) or parse_money(text(part(meta, "annotations"), PRICE_ANNOTATION)),
    )
