"""Describes a run's drains and joins, and the workload outages they cause.

`sloth.analytics.drain_outages` predicts the outages.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal, TypeAlias

from sloth.model.text_formatting import make_printable, pluralize

Fate = Literal["stays-down", "fewer-pods", "waits-for-node", "moves", "restarts"]
_FATE_DESCRIPTIONS: dict[Fate, str] = {  # the worst first
    "stays-down": "is down and stays down",
    "fewer-pods": "keeps running, but not all of its pods come back",
    "waits-for-node": "is down until its node or a new one is Ready",
    "moves": "is down until its pods start on another node",
    "restarts": "is down while its pods restart",
}
NO_CONTROLLER = "no controller recreates it"
_MAX_BRIEF_OUTAGES_SHOWN = 10  # outages that end by themselves, and are named in text
_MAX_PENDING_PODS_SHOWN = 10  # pods that are named in text


@dataclass(frozen=True, kw_only=True)
class Leave:
    """A step in which nodes are drained together, or one right after the other."""

    nodes: tuple[str, ...]
    returns: bool = False  # they take pods again before the next step
    wipes: bool = False  # their machines are deleted with their disks
    hands_over: bool = False  # the pods of a workload move one at a time, each when the last one's successor is ready
    forced_budgets: Collection[str] = ()  # `NAMESPACE/NAME`


@dataclass(frozen=True, kw_only=True)
class Join:
    """A step in which a node becomes Ready. A node that has already joined only gets these labels, taints and location."""

    name: str
    like: str = ""  # the node that it resembles; else one of its pool, or failing that any of its role
    labels: Mapping[str, str] = field(default_factory=dict)
    taints: Sequence[str] | None = None  # `key=value:Effect` or `key:Effect`; None: those of the node that it resembles
    is_control_plane: bool = False
    location: str = ""  # at its cloud; "": that of the node that it resembles


NodeStep: TypeAlias = Leave | Join


@dataclass(frozen=True, kw_only=True)
class Downtime:
    """The predicted downtime of one workload. `kind` is written like `Deployment`; draining `nodes` causes the downtime."""

    kind: str
    namespace: str
    name: str
    fate: Fate
    why: str = ""
    nodes: Sequence[str] = ()

    @property
    def title(self) -> str:
        return make_printable(f"{self.kind} {self.namespace}/{self.name}")

    @property
    def is_lasting(self) -> bool:
        """Whether the downtime continues after the run has ended."""
        return self.fate in ("stays-down", "fewer-pods")

    @property
    def consequence(self) -> str:
        if self.fate == "stays-down" and self.why == NO_CONTROLLER:  # an addon or a pipeline may apply it, even in this run
            return f"is down until its manifest is applied again: {self.why}"
        return make_printable(f"{_FATE_DESCRIPTIONS[self.fate]}: {self.why}" if self.why else _FATE_DESCRIPTIONS[self.fate])

    def __str__(self) -> str:
        return f"{self.title} {self.consequence}"


@dataclass(frozen=True, kw_only=True)
class StrandedDisk:
    """A zonal disk in use on a node that leaves, which no remaining node can attach."""

    namespace: str
    pod: str
    node: str
    claim: str
    zones: Sequence[str]

    def __str__(self) -> str:
        return make_printable(f"pod {self.namespace}/{self.pod}: {', '.join(self.zones)} (PVC {self.claim}, on {self.node})")


@dataclass(frozen=True, kw_only=True)
class Outages:
    """The predicted outages of one run. `unknown` is why there is no prediction; `assumptions` are its guesses and warnings."""

    workloads: Sequence[Downtime] = ()
    unknown: str = ""
    assumptions: Sequence[str] = ()
    evicted: frozenset[tuple[str, str]] = field(default=frozenset(), compare=False)  # namespace and name of workloads
    stranded: Sequence[StrandedDisk] = field(default=(), compare=False)

    @property
    def lasting(self) -> list[Downtime]:
        return [each for each in self.workloads if each.is_lasting]

    @property
    def named(self) -> list[Downtime]:
        """The outages to list by name: all lasting outages, and the first few temporary ones."""
        return [*self.lasting, *[each for each in self.workloads if not each.is_lasting][:_MAX_BRIEF_OUTAGES_SHOWN]]

    @property
    def remarks(self) -> list[str]:
        """The lines after the list of outages: why there is no prediction, how many were omitted, and the assumptions."""
        remarks = [f"the outage is unknown: {self.unknown}"] if self.unknown else []
        if more := len(self.workloads) - len(self.named):
            remarks.append(f"{pluralize(more, 'more workload')} will be down for a while")
        return [*remarks, *self.assumptions]

    @property
    def lines(self) -> list[str]:
        """Sentences for warnings; none if no workload goes down."""
        return [*map(str, self.named), *self.remarks]

    @property
    def text(self) -> str:
        """The outage summary to print before a confirmation prompt, or "" if no workload goes down."""
        return "".join(["Outage:\n", *(f"  {line}\n" for line in self.lines)]) if self.lines else ""

    def as_dict(self) -> dict[str, Any]:
        """Return the field `outage` of JSON output."""
        rows = [{**vars(each), "nodes": list(each.nodes), "text": str(each)} for each in self.workloads]
        return {"workloads": rows, "unknown": self.unknown, "assumptions": list(self.assumptions)}


@dataclass(frozen=True, kw_only=True)
class Pending:
    """The pods of evicted workloads that have no node: `NAMESPACE/NAME` -> the scheduler's reason."""

    pods: dict[str, str] = field(default_factory=dict)
    unknown: str = ""  # why they could not be listed

    @property
    def lines(self) -> list[str]:
        lines = [make_printable(f"pod {name} is Pending: {why}") for name, why in self.pods.items()]
        if len(lines) > _MAX_PENDING_PODS_SHOWN:
            lines[_MAX_PENDING_PODS_SHOWN:] = [f"{len(lines) - _MAX_PENDING_PODS_SHOWN} more are Pending"]
        return [f"cannot tell whether pods are Pending: {self.unknown}"] if self.unknown else lines

    def as_dict(self) -> dict[str, Any]:
        """Return the field `pending` of JSON output."""
        return {"pods": [{"pod": name, "why": why} for name, why in self.pods.items()], "unknown": self.unknown}


def describe_lost_volume(claim: str, node: str) -> str:
    """Return the message that a workload stays down because its volume is lost. `claim` has no namespace."""
    return f"its volume {claim} is lost with {node}"


def parse_pending_pods(data: Mapping[str, Any]) -> Pending:
    """Convert the result of `Pending.as_dict` back."""
    return Pending(pods={row["pod"]: row["why"] for row in data["pods"]}, unknown=data["unknown"])


def parse_outages(data: Mapping[str, Any]) -> Outages:
    """Convert the result of `Outages.as_dict` back."""
    fields = ("kind", "namespace", "name", "fate", "why", "nodes")
    workloads = [Downtime(**{key: row[key] for key in fields}) for row in data["workloads"]]
    return Outages(workloads=workloads, unknown=data["unknown"], assumptions=data["assumptions"])


def sort_downtimes(found: Collection[Downtime]) -> list[Downtime]:
    """Put the worst first, and the user's own workloads before those of Kubernetes."""
    return sorted(
        found, key=lambda x: (list(_FATE_DESCRIPTIONS).index(x.fate), x.namespace == "kube-system", x.namespace, x.name, x.kind)
    )


def list_rolling_steps(groups: Sequence[Sequence[str]]) -> list[NodeStep]:
    """Return the steps of a rolling operation: each batch of nodes is back before the next is drained."""
    return [Leave(nodes=tuple(group), returns=True) for group in groups]


def list_drain_steps(names: Sequence[str], forced_budgets: Collection[str] = (), *, reboots: bool = False) -> list[NodeStep]:
    """Return the steps of `nodes drain`, which does not wait between two nodes, or of `nodes reboot`, which does."""
    nodes = tuple(dict.fromkeys(names))
    if reboots:
        return [Leave(nodes=(name,), returns=True, forced_budgets=forced_budgets) for name in nodes]
    return [Leave(nodes=nodes, forced_budgets=forced_budgets)]
