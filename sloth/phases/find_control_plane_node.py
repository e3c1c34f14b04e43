"""Finds a working control-plane node for commands that act on individual nodes. Only control-plane nodes are queried."""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass, replace
from typing import Any

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import HasKubectl
from sloth.errors import ConnectError, KubernetesError, UsageError, is_silence, raise_all
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.missed_changes import get_effective_facts
from sloth.model.node import Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Ask, Script, run_step
from sloth.model.phase_and_request_types import Api, Each, PhaseRun
from sloth.model.saved_cluster_state import Record
from sloth.phases.gather_node_facts import parse_inspection_facts


@dataclass(frozen=True)
class FindServer:
    """A phase that reads the facts of the reachable control-plane nodes, and requires that at least one has joined."""

    distribution: Distribution
    title: str = "Find a control-plane node"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Query all control-plane nodes in parallel, with one query each."""
        scripts = {node.name: self._ask() for node in cluster.answering_control_plane}
        answers = yield Each(title=self.title, scripts=scripts, gather=True, may_fail=True)
        raise_all(
            "no usable control-plane node",
            [x for x in answers.values() if isinstance(x, Exception) and not _is_unreachable_error(x)],
        )
        seen = {
            name: get_effective_facts(cluster.record, name, answer)
            for name, answer in answers.items()
            if isinstance(answer, Facts)
        }
        unreachable = {name: answer for name, answer in answers.items() if is_silence(answer)}
        cluster = replace(cluster, facts={**cluster.facts, **seen}).with_silent(unreachable)
        require_working_server(cluster)
        return cluster

    def _ask(self) -> Script[Facts]:
        result = yield from run_step(Ask(title="read the Kubernetes state", run=self.distribution.probe()))
        return parse_inspection_facts(result, 0.0)


def _is_unreachable_error(error: Exception) -> bool:
    return isinstance(error, ConnectError) or is_silence(error)


def require_working_server(cluster: Cluster, avoid: Collection[str] = ()) -> Node:
    """Return a working control-plane node, preferably one that is not in `avoid`. Raises KubernetesError."""
    others = replace(cluster, nodes=tuple(node for node in cluster.nodes if node.name not in avoid))
    server = find_working_server(others) or find_working_server(cluster)
    if server is None:
        raise KubernetesError(
            "kubernetes/no-server",
            f"no control-plane node of {cluster.spec.name} responds",
            detail="\n".join(
                f"{node.name}: {cluster.fact(node.name).get('kube.state', 'silent')}" for node in cluster.control_plane
            ),
            hint="sloth status",
        )
    return server


def list_api_servers(cluster: Cluster) -> tuple[Node, ...]:
    """Return the joined control-plane nodes through which to reach the API. Raises KubernetesError if none is running."""
    servers = tuple(node for node in cluster.answering_control_plane if cluster.record.node(node.name).joined)
    if not servers:
        raise KubernetesError(
            "kubernetes/no-server", f"no control-plane node of {cluster.spec.name} is running and a member", hint="sloth status"
        )
    return servers


def build_api_request(
    title: str, server: Node | None, cluster: Cluster, work: Callable[..., Any], *, changes: bool = True, awaits: bool = False
) -> Api:
    """Build an API request that goes through `server` or another control-plane node, or connects directly.

    Raises KubernetesError if there is no route to the API.
    """
    order = Api(title=title, node="", servers=(), work=work, changes=changes, awaits=awaits)
    if cluster.direct is not None:
        return replace(order, kubeconfig=cluster.direct)
    first = server or list_api_servers(cluster)[0]
    members = [node for node in cluster.answering_control_plane if cluster.record.node(node.name).joined]
    others = [node for node in members if node.name != first.name]
    return replace(order, node=first.name, servers=(first, *others))


def get_kubectl_command(distribution: Distribution) -> str:
    """Return the administrator's kubectl command. Raises UsageError if the distribution does not provide one."""
    if not isinstance(distribution, HasKubectl):
        raise UsageError(
            "usage/not-able",
            f"distribution {distribution.name} does not support kubectl on its nodes",
            hint="sloth kubeconfig --merge",
        )
    return distribution.kubectl()


def require_known_names(cluster: Cluster, names: Collection[str]) -> list[str]:
    """Return the names in the given order, without duplicates. Raises UsageError for an unknown node."""
    require_recorded(cluster.record, names)
    return list(dict.fromkeys(names))


def require_recorded(record: Record, names: Collection[str]) -> None:
    """Raise UsageError unless the state lists every node in `names`."""
    recorded = [lease.name for lease in record.leases]
    if unknown := [name for name in names if name not in recorded]:
        raise UsageError(
            "usage/unknown-node",
            f"{record.cluster} has no node {', '.join(unknown)}",
            detail=f"its nodes: {', '.join(recorded) or 'none yet'}",
            hint="sloth nodes list",
        )


def require_running(cluster: Cluster, names: Collection[str]) -> list[Node]:
    """Return the nodes with these names. Raises UsageError if a node is unknown or not running."""
    nodes = {node.name: node for node in cluster.nodes}
    off = [name for name in require_known_names(cluster, names) if name not in nodes]
    if off:
        raise UsageError(
            "usage/not-running",
            f"no running machine for {', '.join(off)}",
            detail=f"running: {', '.join(nodes) or 'none'}",
            hint="sloth up",
        )
    return [nodes[name] for name in dict.fromkeys(names)]


def find_working_server(cluster: Cluster) -> Node | None:
    """Return a control-plane node that reports having joined, or None. Nodes whose etcd and API are up are preferred."""
    members = [node for node in cluster.control_plane if cluster.fact(node.name).get("kube.state") == "joined"]
    return min(members, key=lambda node: _count_down_components(cluster, node), default=None)


def _count_down_components(cluster: Cluster, node: Node) -> int:
    fact = cluster.fact(node.name)
    return [fact.get("kube.etcd"), fact.get("kube.api")].count("down")
