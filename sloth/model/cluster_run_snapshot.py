"""Everything that phases and distributions know about a cluster during a run. Frozen, replaced phase by phase."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from types import MappingProxyType
from typing import Any

from sloth.model.addon_plan import AddonComparisons, AddonPlan
from sloth.model.architecture import ARCHITECTURES
from sloth.model.cost_estimate import Bill
from sloth.model.local_volume_types import Volume, VolumeMove
from sloth.model.managed_cluster_types import Member, Seen
from sloth.model.node import Node
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.node_inspection_facts import Facts
from sloth.model.overridable_refusal import Waiver
from sloth.model.plan import Plan
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec

EMPTY: Mapping[str, Any] = MappingProxyType({})


@dataclass(frozen=True, kw_only=True)
class Cluster:
    """The view of one cluster in one run. `record` is updated by every `UpdateRecord`."""

    spec: ClusterSpec
    record: Record
    plan: Plan
    nodes: tuple[Node, ...] = ()
    facts: Mapping[str, Facts] = field(default_factory=lambda: EMPTY)
    delivery: Delivery = field(default_factory=Delivery)
    version: str = ""  # exact Kubernetes version, `v1.36.3`
    stopped: frozenset[str] = frozenset()  # nodes whose machine is there and does not run
    # Nodes that do not answer, with their errors. They have no facts, and members among them stay in `nodes`.
    silent: Mapping[str, Exception] = field(default_factory=lambda: EMPTY)
    waiting: Mapping[str, tuple[str, ...]] = field(default_factory=lambda: EMPTY)  # silent node -> what waits for it
    fresh: frozenset[str] = frozenset()  # nodes whose machine was made or started in this run
    auto_mtu: bool = False  # `spec.mesh.mtu` was resolved from the nodes seen so far, and changes with further ones
    endpoint: str = ""  # `host:port` under which this machine reaches the API
    changed: frozenset[str] = frozenset()  # nodes on which this run changed something
    changed_names: frozenset[str] = frozenset()  # DNS names that this run published, moved or deleted
    new_hosts: frozenset[str] = frozenset()  # nodes that got their host set-up in this run, before they joined
    addon_plans: Mapping[str, AddonPlan] = field(default_factory=lambda: EMPTY)  # of the addons that this run installs
    broken_addons: Mapping[str, Exception] = field(default_factory=lambda: EMPTY)  # the run goes on, and fails at its end
    repeats_deploys: bool = True  # as in `Options`
    compared: AddonComparisons | None = None  # the addons, when their losses were listed
    as_planned: bool = False  # a saved plan is applied: no machine may get another size or location
    shows_bill: bool = False  # the run ends with a plan, which has the prices
    lose_volumes: bool = False  # nodes may leave with the only copy of a volume; with `confirm`, addons may destroy data
    confirm: Callable[[str], None] | None = None  # raises unless the user says yes; None: addons may destroy nothing
    shown_losses: frozenset[str] | None = None  # limits both, as in `Options`
    ask_waiver: Callable[[Waiver], bool] = field(default=lambda _: False, compare=False)  # in the place of a flag
    kept_volumes: frozenset[str] = frozenset()  # names of those that this run carries over to new nodes
    lost_pods: frozenset[str] = frozenset()  # that nothing manages, and that drains may evict all the same
    lost_volumes: tuple[Volume, ...] = ()  # of the nodes that leave in this run
    moved_volumes: tuple[VolumeMove, ...] = ()  # that those nodes have handed over
    rebuilt_volumes: tuple[Volume, ...] = ()  # of those nodes, whose data comes back from other copies
    # While an upgrade is half done: what each further version needs, and the version of each node that has not `version`
    deliveries: Mapping[str, Delivery] = field(default_factory=lambda: EMPTY)
    versions: Mapping[str, str] = field(default_factory=lambda: EMPTY)
    # Of a managed cluster: the last survey, the nodes in its API, and the kubeconfig that reaches the API without a node
    # (empty in the rehearsal of a new cluster).
    seen: Seen = field(default_factory=Seen)
    members: tuple[Member, ...] = ()
    direct: Secret | None = None
    bill: Bill | None = None  # of its pools, if machines come or go

    def node(self, name: str) -> Node:
        """Return a node. Raises KeyError."""
        return self._by_name[name]

    @cached_property
    def control_plane(self) -> tuple[Node, ...]:
        return tuple(node for node in self.nodes if node.is_control_plane)

    @cached_property
    def workers(self) -> tuple[Node, ...]:
        return tuple(node for node in self.nodes if not node.is_control_plane)

    def answers(self, name: str) -> bool:
        """Return whether the node is reachable, so that the run may work on it."""
        return name not in self.silent

    @cached_property
    def answering(self) -> tuple[Node, ...]:
        """The reachable nodes, on which scripts can run. Cluster-wide configuration, such as peers, comes from `nodes`."""
        return tuple(node for node in self.nodes if self.answers(node.name))

    @cached_property
    def answering_control_plane(self) -> tuple[Node, ...]:
        return tuple(node for node in self.answering if node.is_control_plane)

    @cached_property
    def answering_workers(self) -> tuple[Node, ...]:
        return tuple(node for node in self.answering if not node.is_control_plane)

    @cached_property
    def silent_members(self) -> tuple[str, ...]:
        """Names of the unreachable nodes that have joined the cluster."""
        return tuple(name for name in sorted(self.silent) if self.record.node(name).joined)

    @cached_property
    def silent_staying(self) -> list[str]:
        """Names of the unreachable nodes, except the nodes that the run has removed."""
        return sorted({lease.name for lease in (*self.record.leases, *self.plan.leases)}.intersection(self.silent))

    @cached_property
    def silent_servers(self) -> tuple[str, ...]:
        """The names of the joined control-plane nodes that are unreachable.

        While such a node exists, no other control-plane node may restart.
        """
        servers = {lease.name for lease in self.record.leases if lease.role == "control-plane"}
        return tuple(name for name in self.silent_members if name in servers)

    def with_silent(self, errors: Mapping[str, Exception]) -> Cluster:
        """Return a copy in which the nodes in `errors` are marked as unreachable and have no facts."""
        if not errors:
            return self
        facts = {name: fact for name, fact in self.facts.items() if name not in errors}
        return replace(self, silent={**self.silent, **errors}, facts=facts)

    def with_waiting(self, what: str, names: Iterable[str]) -> Cluster:
        """Return a copy that notes work deferred for these unreachable nodes. `what` completes "waiting for NODE:"."""
        more = {name: tuple(dict.fromkeys((*self.waiting.get(name, ()), what))) for name in names}
        return replace(self, waiting={**self.waiting, **more}) if more else self

    @cached_property
    def _by_name(self) -> dict[str, Node]:
        return {node.name: node for node in reversed(self.nodes)}  # of two with one name, the first

    @cached_property
    def _variants(self) -> dict[tuple[str, str], Cluster]:
        """A cache of per-node views by version and architecture. A copy for each node would iterate all nodes again."""
        return {}

    def at(self, name: str) -> Cluster:
        """Return a view of the cluster with the named node's version and artifacts, for work on that node."""
        version = self.versions.get(name, self.version)
        delivery = self.delivery if version == self.version else self.deliveries.get(version, self.delivery)
        architecture = self.architecture(name)
        delivery = delivery.on(architecture)
        if version == self.version and delivery is self.delivery:
            return self
        if (version, architecture) not in self._variants:
            self._variants[version, architecture] = replace(self, version=version, delivery=delivery)
        return self._variants[version, architecture]

    def architecture(self, name: str) -> str:
        """Return the node's architecture as reported in this run, or else as stored in the record."""
        reported = self.fact(name).get("arch")
        return reported if reported in ARCHITECTURES else self.record.architecture(name)

    def is_private(self, node: Node) -> bool:
        """Return whether a cloud node has no public address. Behind a bastion, the node has no jump host to show this."""
        placement = self.record.placements(node.lease.provider).get(node.name, {})
        return node.machine.jump is not None or not placement.get("public", True)

    def fact(self, name: str) -> Facts:
        """Return the node's facts, which are empty if the node was not inspected."""
        return self.facts.get(name) or Facts()
