"""Phases: cordon, uncordon and drain nodes."""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass, field, replace
from functools import partial
from typing import TYPE_CHECKING

from sloth.contracts.distribution import Distribution
from sloth.errors import SlothError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import CORDONED_ANNOTATION
from sloth.model.phase_and_request_types import Api, PhaseRun
from sloth.node_setup.kubectl.api_and_node_readiness import create_node_not_found_error
from sloth.phases.drain import drain_if_alive
from sloth.phases.find_control_plane_node import list_api_servers, require_known_names, require_working_server

if TYPE_CHECKING:
    from sloth.kube import Client


@dataclass(frozen=True)
class Cordon:
    """Mark nodes as unschedulable: two requests per node."""

    names: tuple[str, ...]
    title: str = "Cordon"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Cordon the nodes. Raises UsageError or KubernetesError."""
        return (yield from _set_cordon_on_nodes(cluster, self.names, on=True))


@dataclass(frozen=True)
class Uncordon:
    """Mark nodes as schedulable: two requests per node."""

    names: tuple[str, ...]
    title: str = "Uncordon"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Uncordon nodes, whoever cordoned them. Raises UsageError, KubernetesError."""
        return (yield from _set_cordon_on_nodes(cluster, self.names, on=False))


@dataclass(frozen=True)
class Drain:
    """Drain the nodes one at a time, because evicted pods may move to the next node."""

    distribution: Distribution
    names: tuple[str, ...]
    seconds: float = 0.0  # for each node; 0 = as its pool says
    force: Collection[str] = field(default_factory=tuple)  # budgets, `NAMESPACE/NAME`
    title: str = "Drain"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Cordon and drain. Raises KubernetesError that names blocking budgets."""
        for name in require_known_names(cluster, self.names):
            server = require_working_server(cluster, avoid=(name,))
            lives = yield from drain_if_alive(
                self.distribution, server, name, cluster, ready=False, seconds=self.seconds, budgets=self.force
            )
            if lives is None:
                raise create_node_not_found_error(name)
            cluster = yield from _set_cordon_on_nodes(cluster, [name], on=True)
        return cluster


def _set_cordon_on_nodes(cluster: Cluster, names: Collection[str], *, on: bool) -> PhaseRun:
    servers = list_api_servers(cluster)
    for name in require_known_names(cluster, names):
        title = f"{'cordon' if on else 'uncordon'} {name}"
        yield Api(title=title, node=name, servers=servers, work=partial(set_node_cordon, name, on))
    return replace(cluster, changed=cluster.changed | frozenset(names))


def _cordon(client: Client, name: str) -> bool:
    """Cordon the node until the user uncordons it. The annotation of a halted operation that had cordoned the node is removed."""
    if client.cordon(name):
        return True
    is_held = CORDONED_ANNOTATION in (client.get("nodes", name)["metadata"].get("annotations") or {})
    if is_held:
        client.patch("nodes", name, {"metadata": {"annotations": {CORDONED_ANNOTATION: None}}, "spec": {"unschedulable": True}})
    return is_held


def set_node_cordon(name: str, on: bool, client: Client, _say: Callable[[str], None]) -> bool:
    """Cordon the node if `on` is set, else uncordon it. Return whether the node changed."""
    try:
        return _cordon(client, name) if on else client.uncordon(name)
    except SlothError as error:
        if error.code != "kube/not-found":
            raise
        raise create_node_not_found_error(name) from error
