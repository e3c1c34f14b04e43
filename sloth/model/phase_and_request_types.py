"""Defines phases, and the requests that phases yield to the runner.

A phase is a generator that yields requests and receives their results, but performs no action itself. The runner
(`sloth.engine.phase_runner`) executes the requests with real adapters, or with dry-run adapters.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Mapping
from dataclasses import dataclass, field
from typing import Any, Protocol, TypeAlias

from sloth.model.api_dns_record_types import NamePlan
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Login, Node
from sloth.model.node_step_types import Script
from sloth.model.plan import MachineRequest
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret


@dataclass(frozen=True, kw_only=True)
class Each:
    """Run one script per node in parallel. Result: `{node: return value of its script}`.

    If scripts fail, the others still finish, then the failures are raised at the `yield`: a single StepError or ConnectError as
    itself, several as ManyErrors. With `gather`, exceptions are among the results instead.
    With `may_fail`, views show no failure: the phase can do without that node, and says what the user must know.
    With `patience`, scripts that have not ended by then fail and are left behind. It is only for scripts that change nothing.
    """

    title: str
    scripts: Mapping[str, Script[Any]]
    width: int = 64  # how many nodes at once
    gather: bool = False
    may_fail: bool = False
    patience: float | None = None  # seconds


@dataclass(frozen=True, kw_only=True)
class Api:
    """Call the Kubernetes API as the cluster's administrator. Result: the return value of `work`.

    `work` receives a `sloth.kube.Client`, and a function that shows a note to the user. The client connects through the first of
    the `servers` that accepts the login, and through the next server if that connection fails. In a dry run, the client sends
    every change as a server-side dry run.

    The request is shown and logged as a step of `node`. With `changes`, the result says whether anything changed. A request that
    `awaits` the effect of its own changes is skipped in a dry run, where the request would wait forever.
    """

    title: str
    node: str
    servers: tuple[Node, ...]  # control-plane nodes, logged in to as `UseLogins` said; none = connect directly
    work: Callable[[Any, Callable[[str], None]], Any]
    changes: bool = True
    awaits: bool = False
    may_need_nodes: bool = False  # the autoscaler may add nodes meanwhile, which `Cluster.nodes` then lacks
    kubeconfig: Secret | None = None  # in place of the record's
    inputs: object = field(default=None, repr=False)  # what the answer depends on besides the cluster: see `Prefetch`


@dataclass(frozen=True)
class Prefetch:
    """Start a read-only API request in the background, and continue at once. Result: None.

    A later request with equal `inputs` and servers reuses the response, unless the run has changed anything.
    """

    order: Api


@dataclass(frozen=True)
class AtService:
    """Work with a managed cluster's `sloth.contracts.managed_service_plugin_base.Service`. Result: the return value of `work`.

    With `changes`, the answer says whether anything changed.
    """

    work: Callable[[Any], Any]
    changes: bool = False


@dataclass(frozen=True, kw_only=True)
class UpdateRecord:
    """Change and save the record. Result: the saved Record."""

    change: Callable[[Record], Record]


@dataclass(frozen=True, kw_only=True)
class UseLogins:
    """Use these logins from now on (closes older connections to these nodes). Result: None. Connections open on first use."""

    logins: tuple[Login, ...]


@dataclass(frozen=True, kw_only=True)
class ChoosePlacements:
    """Let providers choose the placement of new nodes. Result: `{provider: {node: placement}}` for providers that choose.

    Providers work in parallel, and nothing is created. An exception can take the place of a provider's placements.
    """

    names: Mapping[str, tuple[str, ...]]  # provider -> new nodes
    known: Mapping[str, Mapping[str, Mapping[str, Any]]]  # provider -> node -> placement, of nodes that stay where they are
    inherited: Mapping[str, str] = field(default_factory=dict)  # new node -> its predecessor's location


@dataclass(frozen=True, kw_only=True)
class FetchArtifacts:
    """Get the run's artifacts for these architectures. Result: `{Kubernetes version: Delivery}`, the cluster's version first."""

    architectures: tuple[str, ...]
    etcd: Mapping[str, str] = field(default_factory=dict)  # Kubernetes version -> its etcd for the rest of the run


@dataclass(frozen=True, kw_only=True)
class BeginChange:
    """Announce a change that the runner cannot foresee. Result: that of `ChangeGuard.before_change`."""

    may_be_unchecked: bool = False


@dataclass(frozen=True, kw_only=True)
class MakeMachines:
    """Ensure that these machines exist and run. Result: tuple[Machine, ...] in the order of `wanted`."""

    provider: str
    wanted: tuple[MachineRequest, ...]


@dataclass(frozen=True, kw_only=True)
class DeleteMachines:
    """Delete machines by node name; missing ones are ignored. Result: None."""

    provider: str
    names: tuple[str, ...]


@dataclass(frozen=True, kw_only=True)
class DestroyMachines:
    """Delete everything with the cluster's tag. Result: tuple[str, ...], descriptions of what is left."""

    provider: str


@dataclass(frozen=True, kw_only=True)
class ListCreatedResources:
    """List the resources that Pulumi has created. Result: that list, or None if the record needs no update."""

    provider: str


@dataclass(frozen=True, kw_only=True)
class MeasureMachines:
    """Read how large these nodes' servers and disks are. Result: Mapping[str, Measured]; empty if the provider cannot."""

    provider: str
    names: tuple[str, ...]


@dataclass(frozen=True, kw_only=True)
class SurveyDisks:
    """List the disks that are deleted with their nodes. Result: tuple[Found, ...]."""

    provider: str


@dataclass(frozen=True, kw_only=True)
class SurveyProtections:
    """List the resources that are deleted with these nodes, and that the cloud protects. Result: tuple[Found, ...]."""

    provider: str
    names: tuple[str, ...]


@dataclass(frozen=True, kw_only=True)
class SurveyMachines:
    """List every machine with the cluster's tag. Result: tuple[Machine, ...]."""

    provider: str
    complete: bool = False  # fail if a node's machine exists without being listed


@dataclass(frozen=True, kw_only=True)
class BalanceApi:
    """Load-balance the API over these nodes, if the provider can. Result: `host:port` or ""."""

    provider: str
    targets: tuple[str, ...]  # node names
    ingress: tuple[str, ...] | None = None  # nodes whose ports 80 and 443 this machine shall reach; None = leave that as it is
    forward: Mapping[str, str] | None = None  # node -> mesh address, for the ports that the spec chooses; None = leave them


@dataclass(frozen=True, kw_only=True)
class PublishDns:
    """Publish the API's DNS records as in `wanted`, or delete `before` if `wanted` is None. Result: whether anything changed."""

    provider: str
    wanted: NamePlan | None
    before: NamePlan | None = None  # what the record knows of it
    options: Mapping[str, Any] | None = None  # of a provider of octoDNS; None = it is a cloud


@dataclass(frozen=True, kw_only=True)
class Together:
    """Execute requests about machines in parallel. Result: the tuple of their results, in order.

    All finish before a failure is raised at the `yield`: a single one as itself, several as ManyErrors.
    """

    orders: tuple[MakeMachines | SurveyMachines | DestroyMachines, ...]


@dataclass(frozen=True, kw_only=True)
class Say:
    """A note or warning for the user. Result: None."""

    text: str
    warning: bool = False


PhaseRequest: TypeAlias = (
    Each
    | Api
    | Prefetch
    | AtService
    | UpdateRecord
    | UseLogins
    | ChoosePlacements
    | FetchArtifacts
    | BeginChange
    | MakeMachines
    | DeleteMachines
    | DestroyMachines
    | MeasureMachines
    | SurveyDisks
    | SurveyProtections
    | ListCreatedResources
    | SurveyMachines
    | Together
    | BalanceApi
    | PublishDns
    | Say
)
PhaseRun: TypeAlias = Generator[PhaseRequest, Any, Cluster]


class Phase(Protocol):
    """One part of a workflow. `title` is a short sentence for the user."""

    @property
    def title(self) -> str:
        """The phase's title, which every view shows and the operation log stores."""

    def run(self, cluster: Cluster) -> PhaseRun:
        """Yield requests to the runner, and return the resulting cluster."""
