"""The input and output of managed services (EKS, GKE, AKS): the resources to declare, and the resources found at the cloud."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from sloth.model.cloud_plugin_types import EMPTY, CloudPlan, Found
from sloth.model.maintenance_settings import MaintenanceSpec
from sloth.model.secret import Secret

POOL = "node pool"  # the kind of a MachineChange that is about a pool
POOL_LABEL = "sloth.dev/pool"  # on every node: its pool's name in the spec
GROUP_LABEL = "sloth.dev/node-group"  # on every node: its pool's name at the cloud


@dataclass(frozen=True, kw_only=True)
class NodePool:
    """One node pool at the cloud. While a pool of the spec is being replaced, it has two node pools."""

    name: str  # at the cloud, and the logical name of its resource: the spec's name and a generation digit, `work1`
    pool: str  # in the spec
    size: str
    locations: tuple[str, ...]
    count: int  # in all locations together; with `most`, the least
    most: int | None = None  # the cloud scales it up to this; None = it does not scale
    version: str = ""  # minor: `1.36`
    upgrading: bool = False  # this run moves it to `version`; else it runs that already, or is new
    image: str = ""  # with `upgrading`: the release of the nodes' image that this run rolls out
    architecture: str = "amd64"
    disk: int = 0  # GiB; 0 = the service's default
    spot: bool = False
    public: bool = True
    labels: Mapping[str, str] = field(default_factory=lambda: EMPTY)  # with POOL_LABEL and GROUP_LABEL
    taints: tuple[str, ...] = ()  # `key=value:Effect` or `key:Effect`
    node_role: Any = None  # value of the cloud's `role_field`
    security_groups: tuple[str, ...] = ()  # of the account's owners, besides the service's own

    @property
    def identity(self) -> str | bool:
        """The part of `node_role` that only new nodes can change: an identity's name, or whether it lists permissions."""
        return self.node_role if isinstance(self.node_role, str) else bool(self.node_role)


@dataclass(frozen=True, kw_only=True)
class ManagedPlan(CloudPlan):
    """The plan of a managed cluster, a pure function of the spec, the record and the survey. `access_api` is never empty."""

    version: str  # minor of the control plane, never below the one that it runs
    addons_version: str  # the minor that the cloud's own addons shall fit: in an upgrade, a step after `version`
    running: str = ""  # the control plane's exact version in the cloud's words; "" = there is none yet
    pools: tuple[NodePool, ...] = ()
    counts: Mapping[str, int] = field(default_factory=lambda: EMPTY)  # nodes of each pool at the cloud, by the last survey
    pods: str = ""  # CIDR
    services: str = ""  # CIDR
    admins: tuple[str, ...] = ()  # the principal that created the cluster, then `spec.kubernetes.admins`
    settings: Mapping[str, Any] = field(default_factory=lambda: EMPTY)  # the service's own fields in `spec.kubernetes`
    written: frozenset[str] = frozenset()  # those of them that are known to be written: `settings` also has defaults
    observed: Mapping[str, Any] = field(default_factory=lambda: EMPTY)  # `SeenCluster.settings` of the last survey
    created: str = ""  # RFC 3339; the same in every run
    maintains_itself: bool = False  # it was created with the cloud's node repair and patches
    maintenance: MaintenanceSpec | None = None


@dataclass(frozen=True, kw_only=True)
class SeenPool:
    """A node pool as the cloud reports it, whether sloth knows it or not."""

    name: str
    version: str = ""  # in the cloud's words: `1.36`, `1.36.2-gke.100`
    count: int = 0
    state: str = ""  # in the cloud's words


@dataclass(frozen=True, kw_only=True)
class SeenCluster:
    """A control plane as the cloud reports it."""

    version: str  # in the cloud's words
    state: str = ""  # in the cloud's words
    working: bool = True  # False: it is being created or deleted, is stopped, or has failed
    server: str = ""  # URL of the API
    authority: str = ""  # PEM
    certificate: str = ""  # PEM, with `key`: the administrator's, at a service without tokens
    key: Secret | None = None
    allowed: tuple[str, ...] = ()  # CIDRs that reach the API; () = not reported
    is_private: bool = False  # the API has no public endpoint
    repeated: tuple[str, ...] = ()  # paths of what others have set and the program declares too, so that no preview shows it
    pools: tuple[SeenPool, ...] = ()
    settings: Mapping[str, Any] = field(default_factory=lambda: EMPTY)  # what only the service's own plugin reads


@dataclass(frozen=True, kw_only=True)
class Seen:
    """The control plane and the resources that a survey of a managed cluster found at the cloud."""

    cluster: SeenCluster | None = None
    # All that the program made, cluster and pools too. One is imported after a kill if its name is the logical name, with or
    # without `CLUSTER-` before it; the cluster may have any name. List nothing that goes with the cluster by itself.
    resources: tuple[Found, ...] = ()
    leaked: tuple[Found, ...] = ()  # what the cloud's controllers made; deleted after the pools, and again after the cluster
    caller: str = ""  # the credentials' principal, as `admins` would name it; "" at a service without `admins`
    account: str = ""  # core fills it in
    namesakes: tuple[Found, ...] = ()  # core fills it in: what others have under the names that the cluster needs


@dataclass(frozen=True, kw_only=True)
class Member:
    """A node of a managed cluster, as the Kubernetes API lists it."""

    name: str
    pool: str  # in the spec; "" = not sloth's
    group: str  # its pool at the cloud
    zone: str
    address: str
    version: str
    ready: bool
    cordoned: bool
    held: str  # why sloth has cordoned it
    exclusion: str = ""  # value of its label for load balancers


@dataclass(frozen=True, kw_only=True)
class Fee:
    """The hourly price of a managed control plane, in US dollars."""

    standard: float
    extended: float  # after the end of standard support


@dataclass(frozen=True, kw_only=True)
class Token:
    """A bearer token for the API."""

    value: Secret
    expires: float  # seconds since the epoch
