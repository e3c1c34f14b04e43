"""Phases that announce new nodes to the existing nodes. On existing nodes, only mesh peers and labels are updated."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any

from sloth.errors import ConfigError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_inspection_facts import Untouched
from sloth.model.node_step_types import Script, Wait
from sloth.model.phase_and_request_types import PhaseRun
from sloth.phases.kubernetes.await_ready import ClusterServices
from sloth.phases.mesh.configure import Mesh, update_and_test_peers, with_resolved_mtu
from sloth.phases.mesh.join_or_leave_tailscale import add_to_tailnet


@dataclass(frozen=True)
class UpdatePeers:
    """A phase that sets up the mesh on the `new` nodes, and updates the peers of all reachable nodes."""

    new: Collection[str] = ()
    title: str = Mesh.title

    def run(self, cluster: Cluster) -> PhaseRun:
        """Update the mesh. Raises ConfigError, and ConnectError if a new node cannot reach a node that responds to sloth."""
        if cluster.spec.mesh.kind == "tailscale":
            yield from add_to_tailnet(cluster, self.new)
            return cluster
        cluster = self._require_unchanged_mtu(cluster)
        done, _ = yield from Mesh().set_up_nodes(_restrict_to_nodes(cluster, self.new))
        cluster = replace(cluster, record=done.record)

        def matters(pair: tuple[str, str]) -> bool:
            return any(name in self.new for name in pair) and all(name in cluster.facts for name in pair)

        done = yield from update_and_test_peers(cluster, _restrict_to_nodes(cluster, cluster.facts).nodes, matters=matters)
        return replace(cluster, record=done.record)

    def _require_unchanged_mtu(self, cluster: Cluster) -> Cluster:
        """Set the mesh MTU. Raises ConfigError if new nodes need a lower MTU, which every node and running pod would need too."""
        before = with_resolved_mtu(_restrict_to_nodes(cluster, cluster.facts.keys() - self.new)).spec.mesh.mtu
        cluster = with_resolved_mtu(cluster)
        if (mtu := cluster.spec.mesh.mtu) < before:
            summary = f"{', '.join(self.new)}: their network needs a mesh MTU of {mtu}, but the cluster has {before}"
            raise ConfigError("autoscaler/mtu", summary, hint=f"set spec.mesh.mtu to {mtu}, then `sloth up`")
        return cluster


@dataclass(frozen=True)
class SkipOtherNodes:
    """A phase that makes later phases treat all other reachable nodes as prepared, and the workers among them as joined."""

    new: Collection[str]
    title: str = "Leave other nodes as they are"

    def run(self, cluster: Cluster) -> PhaseRun:
        values = {node.name: cluster.fact(node.name).values for node in cluster.answering}
        values |= {node.name: {**values[node.name], "kube.state": "joined"} for node in cluster.answering_workers}
        others = {
            name: Untouched(values=each, asked_at=cluster.fact(name).asked_at)  # the signer's clock is compared with this time
            for name, each in values.items()
            if name not in self.new
        }
        return replace(cluster, facts={**cluster.facts, **others})
        yield  # makes this a generator, as phases are


class LabelNodes(ClusterServices):
    """A phase like ClusterServices, but without the wait for all nodes.

    A broken node would keep the lock held, and cluster-autoscaler watches the new nodes.
    """

    def run(self, cluster: Cluster) -> PhaseRun:
        members = [name for name, node in cluster.record.nodes.items() if node.joined and not node.leaving]
        yield from super().run(_restrict_to_nodes(cluster, members))
        return cluster

    def _settle(self, server: Node, cluster: Cluster) -> Script[None]:
        script = super()._settle(server, cluster)
        answer: Any = None
        with suppress(StopIteration):
            while True:
                steps = script.send(answer)
                if isinstance(steps, list) and isinstance(steps[-1], Wait):
                    steps = steps[:-1]
                answer = (yield steps) if steps else []


def _restrict_to_nodes(cluster: Cluster, names: Collection[str]) -> Cluster:
    return replace(cluster, nodes=tuple(node for node in cluster.nodes if node.name in names))
