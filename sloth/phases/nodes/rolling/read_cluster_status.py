"""Reads nodes, API servers, disruption budgets and workloads through one control-plane node."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from types import MappingProxyType

from sloth.addon_manager.longhorn.read_replica_status import selects_instance_manager
from sloth.kube.wire import Object
from sloth.kube.workloads.disruption_budgets import is_operator_managed
from sloth.kube.workloads.object_health import evaluate_ready_count
from sloth.model.mask_guessable_secrets import note_kubectl_listing
from sloth.model.node_step_types import Ask, Script, run_steps
from sloth.node_setup.kubectl.api_and_node_readiness import wait_for_api

SYSTEM = "kube-system"
_TAB = '{"\\t"}'
_NODE = _TAB.join(
    (
        "{.metadata.name}",
        "{.status.nodeInfo.kubeletVersion}",
        '{.status.conditions[?(@.type=="Ready")].status}',
        "{.spec.unschedulable}",
        "{.metadata.annotations.sloth\\.dev/cordoned}",
    )
)
_BUDGET = _TAB.join(
    (
        "{.metadata.namespace}/{.metadata.name}",
        "{.status.disruptionsAllowed}",
        "{.status.currentHealthy}",
        "{.status.desiredHealthy}",
        "{.status.expectedPods}",
        "{.metadata.ownerReferences[*].kind}",
        "{.spec.selector}",
    )
)
_WORKLOAD = _TAB.join(
    (
        "{.kind}",
        "{.metadata.namespace}/{.metadata.name}",
        "{.spec.replicas}{.status.desiredNumberScheduled}",
        "{.status.readyReplicas}{.status.numberReady}",
        "{.metadata.ownerReferences[*].kind}",
        "{.spec.template.metadata.labels}",
    )
)
WORKLOADS = "deployments,statefulsets,daemonsets"


@dataclass(frozen=True, kw_only=True)
class ObservedNode:
    """A node in Kubernetes."""

    name: str
    version: str  # the version of the running kubelet
    ready: bool
    cordoned: bool
    drained: bool  # whether the node has this operation's annotation

    @property
    def away(self) -> bool:
        """Return whether the node is unavailable for a reason other than this operation."""
        return not self.drained and (self.cordoned or not self.ready)


@dataclass(frozen=True, kw_only=True)
class Budget:
    """A disruption budget. All counts are numbers of pods."""

    name: str  # `namespace/name`
    allowed: int  # pods that may be evicted right now
    healthy: int
    desired: int  # healthy pods that must remain
    expected: int
    operated: bool = False  # an operator may lift the budget during a drain; evaluated only if it allows no eviction
    of_longhorn: bool = False

    @property
    def never(self) -> bool:
        """Return whether the budget never allows an eviction, even if all pods are healthy."""
        return self.expected > 0 and self.desired >= self.expected


@dataclass(frozen=True, kw_only=True)
class Workload:
    """A Deployment, StatefulSet or DaemonSet."""

    name: str  # `Kind namespace/name`
    wanted: int
    ready: int

    @property
    def failing(self) -> bool:
        """Return whether the workload has too few ready pods."""
        return evaluate_ready_count(self.ready, self.wanted) != "good"


@dataclass(frozen=True, kw_only=True)
class Overview:
    """A parsed overview of the cluster.

    `servers` maps each mesh address to the version of the API server there, or to "" if the server did not respond.
    """

    nodes: Mapping[str, ObservedNode] = field(default_factory=lambda: MappingProxyType({}))
    servers: Mapping[str, str] = field(default_factory=lambda: MappingProxyType({}))
    budgets: tuple[Budget, ...] = ()
    workloads: tuple[Workload, ...] = ()  # outside kube-system
    idle_budgets: frozenset[str] = frozenset()  # budgets whose pods fit nowhere else and are not evicted
    missing_copies: tuple[str, ...] = ()  # a sentence for each group of replicated volumes that lacks a copy

    @property
    def exhausted(self) -> list[str]:
        """List the budgets that currently allow no eviction."""
        return [each.name for each in self.budgets if each.expected and not each.allowed]

    @property
    def failing(self) -> list[str]:
        """List the workloads that have too few ready pods."""
        return [each.name for each in self.workloads if each.failing]


def query_overview(kubectl: str, addresses: Sequence[str], why: str) -> Script[Overview]:
    """Read the overview once the API is ready. `why` is the annotation value on the nodes that the operation cordons."""
    ask = Ask(title="read nodes and workloads", run=build_overview_script(kubectl, addresses), timeout=120.0)
    _, answer = yield from run_steps([wait_for_api(kubectl, 180.0), ask])
    return parse_overview(split_sections(answer.out), why)


def build_overview_script(kubectl: str, addresses: Sequence[str]) -> str:
    """Return the read-only shell script for the overview. `addresses` are the control-plane nodes' mesh addresses."""
    servers = " ".join(addresses)
    at = "--server=https://$address:6443"
    return f"""echo '= nodes'
{kubectl} get nodes -o jsonpath='{{range .items[*]}}{_NODE}{{"\\n"}}{{end}}' || exit
echo '= servers'
for address in {servers}; do
  echo "$address $({kubectl} get --raw /version {at} 2>/dev/null | sed -n 's/.*"gitVersion": "\\([^"]*\\)".*/\\1/p')"
done
echo '= budgets'
{kubectl} get poddisruptionbudgets -A -o jsonpath='{{range .items[*]}}{_BUDGET}{{"\\n"}}{{end}}' || exit
echo '= workloads'
{kubectl} get {WORKLOADS} -A -o jsonpath='{{range .items[*]}}{_WORKLOAD}{{"\\n"}}{{end}}' || exit"""


def split_sections(text: str) -> dict[str, list[str]]:
    """Split the script's output into the lines below each `= NAME` heading."""
    note_kubectl_listing(text)
    parts: dict[str, list[str]] = {}
    for line in text.splitlines():
        if line.startswith("= "):
            parts[line[2:]] = lines = []
        elif line.strip() and parts:
            lines.append(line)
    return parts


def parse_overview(parts: Mapping[str, Sequence[str]], why: str) -> Overview:
    """Parse the sections. `why` is the annotation value on the nodes that the operation cordons. Raises ValueError."""
    nodes = [_parse_node(line, why) for line in parts["nodes"]]
    templates = [_parse_pod_template(line) for line in parts["workloads"]]
    return Overview(
        nodes={node.name: node for node in nodes},
        servers={address: version for address, _, version in (line.partition(" ") for line in parts["servers"])},
        budgets=tuple(_parse_budget(line, templates) for line in parts["budgets"]),
        workloads=tuple(each for each in map(_parse_workload, parts["workloads"]) if f" {SYSTEM}/" not in each.name),
    )


def _parse_node(line: str, why: str) -> ObservedNode:
    name, version, ready, cordoned, held = line.split("\t")
    return ObservedNode(name=name, version=version, ready=ready == "True", cordoned=cordoned == "true", drained=held == why)


def _parse_budget(line: str, templates: Sequence[Object]) -> Budget:
    name, *counts, owners, selector = _split_row(line, 7)
    allowed, healthy, desired, expected = (int(count or 0) for count in counts)
    operated = False
    if selector and not allowed:
        operated = is_operator_managed(
            {"metadata": _read_metadata(name, owners), "spec": {"selector": json.loads(selector)}}, templates
        )
    of_longhorn = bool(expected) and selects_instance_manager(json.loads(selector or "{}"))
    return Budget(
        name=name,
        allowed=allowed,
        healthy=healthy,
        desired=desired,
        expected=expected,
        operated=operated,
        of_longhorn=of_longhorn,
    )


def _parse_pod_template(line: str) -> Object:
    """Parse the parts of a workload that `is_operator_managed` needs."""
    _, name, _, _, owners, labels = _split_row(line, 6)
    return {"metadata": _read_metadata(name, owners), "spec": {"template": {"metadata": {"labels": json.loads(labels or "{}")}}}}


def _read_metadata(name: str, owners: str) -> Object:
    return {"namespace": name.partition("/")[0], "ownerReferences": owners.split()}


def _split_row(line: str, count: int) -> list[str]:
    """Split into `count` columns, of which the last two may be absent."""
    columns = line.split("\t")
    return [*columns, "", ""] if len(columns) == count - 2 else columns


def _parse_workload(line: str) -> Workload:
    kind, name, wanted, ready, _, _ = _split_row(line, 6)
    return Workload(name=f"{kind} {name}", wanted=int(wanted or 0), ready=int(ready or 0))
