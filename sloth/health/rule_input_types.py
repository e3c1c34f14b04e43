"""Defines the input of the health rules: all data from one inspection of a cluster."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from ipaddress import IPv4Network
from statistics import median
from types import MappingProxyType
from typing import Any

from sloth.backup.read_newest_for_status import RecentBackups
from sloth.backup.track_offboarding_progress import Offboarding
from sloth.certificates.node_certificate_file_type import CertificateFile
from sloth.errors import SlothError
from sloth.health.app_observation_types import Observation
from sloth.mesh.linked_cluster_addressing import Link
from sloth.mesh.query_addresses_and_guests import ConfiguredGuests, read_configured_guests
from sloth.mesh.wireguard_client_config import Client
from sloth.model.managed_cluster_types import Member, SeenCluster
from sloth.model.node import Lease, Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.outdated_state_export import ExportGap
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.model.volume_data_location import BackupCopy, WaitingCopy

EMPTY: Mapping[str, Facts] = MappingProxyType({})
NONE: Mapping[str, str] = MappingProxyType({})

# Keys of facts that a look adds to those of the inspection. Raw answers: rules read them.
UNREACHABLE_REASON = "vitals.silent"  # why a node did not answer
UNREACHABLE_CODE = "vitals.silent_code"  # the code of that error
NODES = "vitals.nodes"  # nodes as Kubernetes has them
PODS = "vitals.pods"  # system pods
SYSTEM = "vitals.system"  # workloads and Services of kube-system
ADDONS = "vitals.addons"  # workloads of addons
BALANCERS = "vitals.balancers"  # Services with a load balancer
BALANCER_EVENTS = "vitals.balancer_events"  # events of Services
VOLUMES = "vitals.volumes"  # PersistentVolumes
HOLDS = "vitals.holds"  # workloads that a backup has stopped
RESTORING = "vitals.restoring"  # namespaces, each with the backup whose restore is not finished
FOLDERS = "vitals.folders"  # the state of the folders of that node's volumes
MEMBERS = "vitals.members"  # `etcdctl member list -w json`
ETCD_LOG = "vitals.etcd_words"  # what the member on that node said last, where it does not answer
STATUS = "vitals.status"  # `etcdctl endpoint status --cluster -w json`


@dataclass(frozen=True, kw_only=True)
class Guests:
    """The linked clusters and clients that the spec allows into the mesh besides the nodes."""

    links: Sequence[Link] = ()
    clients: Sequence[Client] = ()
    entry_nodes: Sequence[str] = ()  # those that accept clients
    client_range: IPv4Network | None = None
    former_clients: Mapping[str, str] = field(default_factory=lambda: NONE)  # public key -> name
    former_links: Mapping[str, str] = field(default_factory=lambda: NONE)  # a node's public key -> its cluster
    # node -> the clients and clusters that left the spec while it was silent
    revoked: Mapping[str, Sequence[str]] = field(default_factory=dict)


@dataclass(frozen=True, kw_only=True)
class PoolCount:
    """The nodes of one pool of a managed cluster."""

    name: str
    wanted: int
    present: int
    ready: int
    minor: str
    is_leaving: bool


@dataclass(frozen=True, kw_only=True)
class ManagedClaim:
    """A PVC of a managed cluster. Times are in Unix seconds; 0 = never."""

    name: str  # `NAMESPACE/NAME`
    is_database: bool  # of the template `postgres`
    snapshot_time: float
    file_backup_time: float  # by Velero


@dataclass(frozen=True, kw_only=True)
class Managed:
    """The status of a managed cluster, as reported by the cloud and the Kubernetes API."""

    service: str  # `Amazon EKS`
    provider: str
    at_cloud: SeenCluster | None  # None also if the cloud was not asked
    members: Sequence[Member]
    pools: Sequence[PoolCount]
    strange_pools: Sequence[str]  # at the cloud, but not in the spec
    minor: str  # of the control plane; "" before it exists
    asked_minor: str
    support_term: str
    is_support_ending: bool
    api_error: SlothError | None = None
    addon_rows: Sequence[list[str]] | None = None  # as `addons.build_addons_query` prints them
    system_objects: Sequence[Mapping[str, Any]] | None = None  # of `system.KINDS`
    balancers: Sequence[dict[str, Any]] = ()  # Services of type LoadBalancer
    balancer_events: Sequence[dict[str, Any]] = ()
    claims: Sequence[ManagedClaim] = ()


@dataclass(frozen=True, kw_only=True)
class View:
    """All data from one inspection of a cluster, which the health rules evaluate."""

    leases: Sequence[Lease]  # every node that the record knows
    running: frozenset[str]  # those whose machine exists and runs
    version: str  # Kubernetes that the spec asks for, `v1.36.3`
    now: float  # Unix seconds on this machine
    stopped: frozenset[str] = frozenset()  # those whose machine exists and does not run
    switched_off: bool = False  # all are stopped, and `sloth start` can start them
    facts: Mapping[str, Facts] = field(default_factory=lambda: EMPTY)
    certificates: Sequence[CertificateFile] = ()  # what the distribution keeps on nodes
    etcd: bool = False  # whether the distribution says how etcd is asked
    kubectl: bool = False  # whether it says how Kubernetes is asked
    addons: Mapping[str, str] = field(default_factory=lambda: NONE)  # installed ones -> version
    without_pods: frozenset[str] = frozenset()  # addons that may have no pods of their own
    # Nodes whose kubelet evicts nothing for a full disk: the disk is shared, and the share that is free says nothing of them.
    unevicting: frozenset[str] = frozenset()
    nodes: Sequence[Node] = ()  # those that run
    relays: Sequence[str] = ()  # of the mesh
    guests: Guests = field(default_factory=Guests)
    waiting_copies: Sequence[WaitingCopy] = ()
    backup_copies: Sequence[BackupCopy] = ()  # read only if a volume is lost
    spec: ClusterSpec = field(default_factory=lambda: ClusterSpec(name=""))
    record: Record = field(default_factory=lambda: Record(cluster=""))
    managed: Managed | None = None  # None: sloth has installed the nodes
    applications: Mapping[str, Observation] = field(default_factory=dict)  # empty if the API was not queried
    local_https_port: int = 0  # of this computer, if the cluster runs here and has applications
    # The fields below are filled by `sloth.runtime.gather_health_facts.complete_view`.
    backups: RecentBackups = field(default_factory=RecentBackups)
    local_round: str = ""  # this computer's copy of round.json
    runs_here: bool = False  # all nodes are on this machine: a cluster for trying things
    export_gap: ExportGap | None = None
    unfinished: Sequence[SlothError] = ()  # for each operation that is half done, what it is and how to finish it
    offboarding: Offboarding | None = None  # not in `unfinished`, because no command and no repair waits for it
    # Of linked clusters in the same store: the record, why it cannot be read, or None if there is no such cluster.
    linked_records: Mapping[str, Record | SlothError | None] = field(default_factory=dict)

    @property
    def clock_offsets(self) -> dict[str, float]:
        """Seconds by which each readable clock of a node is ahead of this machine's."""
        offsets = {name: self.fact(name).clock_offset for name in self.names if self.fact(name).get("clock")}
        return {name: value for name, value in offsets.items() if value != float("inf")}

    @property
    def cluster_now(self) -> float:
        """The current time on the nodes in Unix seconds, for computing the age of a timestamp that a node has written."""
        return self.now + median(self.clock_offsets.values() or [0])

    def machine(self, name: str) -> str:
        """Return a machine's state: `running`, `stopped`, `missing`, or `unknown` for an unreachable host without a provider."""
        if name in self.running:
            return "unknown" if name in self.existing_hosts and not self.answered(name) else "running"
        return "stopped" if name in self.stopped else "missing"

    def fact(self, name: str) -> Facts:
        """Return the facts of a node; empty if the node did not respond."""
        return self.facts.get(name) or Facts()

    def answered(self, name: str) -> bool:
        return name in self.running and bool(self.fact(name).values) and not self.fact(name).get(UNREACHABLE_REASON)

    @cached_property
    def existing_hosts(self) -> frozenset[str]:
        return frozenset(node.name for node in self.nodes if node.machine.existing)

    @cached_property
    def names(self) -> tuple[str, ...]:
        return tuple(lease.name for lease in self.leases)

    @cached_property
    def admitted(self) -> Mapping[str, ConfiguredGuests | None]:
        """The linked peers and clients that each node allows; None for a node on which they were not read."""
        return {name: read_configured_guests(self.fact(name)) for name in self.names}

    @cached_property
    def servers(self) -> tuple[Lease, ...]:
        return tuple(lease for lease in self.leases if lease.role == "control-plane")

    def spoken(self, key: str) -> list[tuple[str, str]]:
        """Return `(node, value)` for every control-plane node that reported the fact `key`."""
        return [(lease.name, self.fact(lease.name).get(key)) for lease in self.servers if self.fact(lease.name).get(key)]
