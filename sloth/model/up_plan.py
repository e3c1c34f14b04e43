"""Describes the changes that `sloth up` would make.

`sloth.engine.build_and_serialize_plan` builds this plan, and converts the plan to and from JSON.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from sloth.model.addon_plan import AddonPlan
from sloth.model.cloud_drift import NOT_COMPARED
from sloth.model.cost_estimate import Bill
from sloth.model.local_volume_types import Volume
from sloth.model.plan import MachineChange
from sloth.model.predicted_outage_types import Outages


@dataclass(frozen=True, kw_only=True)
class PlannedLease:
    """A node of the planned cluster, with its mesh address and pod network."""

    node: str
    role: str
    provider: str
    mesh: str
    pods: str


MESH_TEST = ("skip unreachable peers", "test mesh peers")  # titles of steps that change nothing


@dataclass(frozen=True, kw_only=True, slots=True)
class PlannedStep:
    """A step that changes something. A `predicted` one could not be checked against its node."""

    phase: str
    node: str
    title: str
    predicted: bool


@dataclass(frozen=True, kw_only=True)
class NodeChange:
    """A Node object that is created, replaced or deleted."""

    action: str
    kind: str = "Node"
    name: str
    detail: str


@dataclass(frozen=True, kw_only=True)
class MeshChange:
    """The nodes that join and leave the mesh, and the other nodes (`peers`) whose configuration must be updated."""

    new: Sequence[str] = ()
    gone: Sequence[str] = ()
    peers: Sequence[str] = ()


@dataclass(frozen=True, kw_only=True)
class RestoredVolume:
    """A volume whose data is restored from a volume backup that is waiting for it."""

    title: str
    node: str


@dataclass(frozen=True, kw_only=True)
class StoredSecret:
    """A secret that an addon stores in the cluster. `value` is the name of the addon's value."""

    addon: str
    value: str
    source: str


@dataclass(frozen=True, kw_only=True)
class PlannedAccount:
    """The account at one cloud; "" if the cloud does not report it. `login` says where the credentials come from."""

    provider: str
    account: str
    login: str

    def __str__(self) -> str:
        account = f"account {self.account}, with" if self.account else "the account of"
        return f"{self.provider}: {account} {self.login}"


@dataclass(frozen=True, kw_only=True)
class ManagedPlan:
    """The parts of a plan that only a managed cluster has: the nodes that are removed, and notes on the fee and support."""

    losses: Sequence[str] = ()
    notes: Sequence[str] = ()
    support: Mapping[str, object] = field(default_factory=dict)  # the notes' figures, which only the JSON shows
    is_support_ending: bool = field(default=False, compare=False)


@dataclass(frozen=True, kw_only=True)
class Counts:
    """The number of nodes, resources and addons for each action of a plan. Only a managed cluster counts `pools`."""

    nodes: Mapping[str, int] = field(default_factory=dict)
    resources: Mapping[str, int] = field(default_factory=dict)
    addons: Mapping[str, int] = field(default_factory=dict)
    pools: Mapping[str, int] | None = None


@dataclass(frozen=True, kw_only=True)
class PlanFile:
    """Where a plan was saved."""

    file: str
    digest: str


@dataclass(frozen=True, kw_only=True)
class Background:
    """Details of a plan that are only shown on the screen. They are not in the JSON, and never make a saved plan outdated."""

    is_new: bool = False
    distribution: str = ""
    mesh: str = ""  # its program
    joining: Sequence[str] = ()  # also those of an interrupted run
    logins: Mapping[str, str] = field(default_factory=dict)  # of the existing hosts that join
    leaving_hosts: Sequence[str] = ()
    installed_addons: Sequence[str] = ()
    edits: Sequence[str] = ()  # paths in the spec
    restarts: Mapping[str, Sequence[str]] = field(default_factory=dict)  # services, by node
    autoscaling: Sequence[str] = ()  # sentences
    dependencies: Sequence[str] = ()  # one line for each application


@dataclass(frozen=True, kw_only=True)
class UpPlan:
    """The result of a dry run of `up`."""

    cluster: str
    kubernetes: str = ""
    targets: Sequence[str] = ()
    accounts: Sequence[PlannedAccount] = ()
    add: Sequence[str] = ()
    keep: Sequence[str] = ()
    remove: Sequence[str] = ()
    later: Sequence[str] = ()  # those of `remove` that are drained only when the `successors` are Ready
    successors: Sequence[str] = ()
    leases: Sequence[PlannedLease] = ()
    machines: Sequence[MachineChange] = ()
    drift: Sequence[MachineChange] = ()  # what `up` does not undo
    mesh: MeshChange = MeshChange()
    objects: Sequence[NodeChange] = ()
    steps: Sequence[PlannedStep] = ()
    summary: Counts = field(default_factory=Counts)
    managed: ManagedPlan | None = None
    volumes: Sequence[Volume] = ()  # those that are lost
    # What backups have of them, by volume. It is only shown: a newer backup does not outdate a saved plan.
    copies: Mapping[str, str] = field(default_factory=dict, compare=False)
    kept_volumes: Sequence[RestoredVolume] = ()
    moved_volumes: Sequence[Volume] = ()  # those that leaving nodes hand over
    rebuilt_volumes: Sequence[Volume] = ()  # those whose data comes back from other copies
    outage: Outages = field(default_factory=Outages)
    addons: Sequence[AddonPlan] = ()
    secrets: Sequence[StoredSecret] = ()
    # None unless paid machines come or go. `str(bill)` is the line of the total; `describe_total(bill.select(names))` a row's.
    bill: Bill | None = field(default=None, compare=False)  # a new price does not outdate a saved plan
    saved: PlanFile | None = None
    background: Background = field(default_factory=Background, compare=False)

    @property
    def has_changes(self) -> bool:
        return bool(self.add or self.remove or self.machines or self.steps)

    @property
    def leaves_drift(self) -> bool:
        """Whether a cloud is known to differ from the spec in a way that `up` does not undo."""
        return any(NOT_COMPARED not in change.cause for change in self.drift)

    @property
    def loses_data(self) -> bool:
        """Whether the plan destroys data that still exists, and so needs `--allow-data-loss`."""
        in_addons = any(loss.needs == "lose-volumes" for addon in self.addons for loss in addon.losses)
        return in_addons or any(not volume.gone for volume in self.volumes)

    def list_losses(self) -> list[str]:
        """List the data that the plan destroys, in the same words as the data-loss checks use."""
        return [*map(str, self.volumes), *(loss.text for addon in self.addons for loss in addon.losses)]
