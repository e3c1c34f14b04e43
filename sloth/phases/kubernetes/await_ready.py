"""Updates the labels, taints and cluster services, and waits until every node is Ready."""

from __future__ import annotations

import json
from dataclasses import dataclass

from sloth.addon_manager.cilium_and_dns_cache_settings import derive_cilium_values
from sloth.contracts.distribution import Distribution
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Do, Script
from sloth.model.phase_and_request_types import Each, Phase, PhaseRun
from sloth.node_setup.labels_taints_kubelet_config import has_workers
from sloth.node_setup.pod_network import publish_pod_cidr_steps
from sloth.phases.completion_marker import digest_steps, with_stamp
from sloth.phases.find_control_plane_node import find_working_server, get_kubectl_command

STAMP = "settle"


@dataclass(frozen=True)
class ClusterServices:
    """A phase that updates the nodes' labels and taints and the cluster services, and waits until every node is Ready.

    The phase is skipped if the run changed nothing, every node was Ready, and the phase's completion marker is up to date.
    """

    distribution: Distribution
    title: str = "Cluster services"
    network: Phase | None = None  # installs a pod network other than `mesh`, without which no node becomes Ready

    def run(self, cluster: Cluster) -> PhaseRun:
        """Run the distribution's `settle` on one control-plane node, and then write the completion marker on that node."""
        server = find_working_server(cluster)
        if server and (cluster.changed or not is_ready_and_current(cluster, server)):
            if cluster.spec.network.cni != "mesh":
                yield Each(title="pod CIDRs", scripts={server.name: self._publish(cluster)})
                cluster = (yield from self.network.run(cluster)) if self.network else cluster
            yield Each(title=self.title, scripts={server.name: self._settle(server, cluster)})
        return cluster

    def _publish(self, cluster: Cluster) -> Script[None]:
        yield publish_pod_cidr_steps(cluster, get_kubectl_command(self.distribution))

    def _settle(self, server: Node, cluster: Cluster) -> Script[None]:
        yield from self.distribution.settle(server, cluster)
        yield with_stamp(STAMP, [build_fingerprint_step(cluster)], [])


def build_fingerprint_step(cluster: Cluster) -> Do:
    """Return a no-op step whose digest serves as the completion marker of the `ClusterServices` phase.

    The step contains all inputs of the distribution's `settle` method.
    """
    nodes = {node.name: [dict(node.labels), list(node.taints), *_list_provider_id(node)] for node in cluster.nodes}
    alone = [] if has_workers(cluster) else ["no workers"]  # control-plane nodes then run pods and receive load balancer traffic
    schedulable = [pool.name for pool in cluster.spec.pools if pool.schedulable]
    network = sorted(
        derive_cilium_values(cluster).items()
    )  # included so that the pod network changes before the addons that rely on it
    # Include the unreachable nodes, so that the phase runs again after they return.
    text = json.dumps([cluster.version, nodes, *alone, *schedulable, *network, *sorted(cluster.silent)], sort_keys=True)
    return Do(title="settled", run=f": {digest_text(text)}")


def _list_provider_id(node: Node) -> list[str]:
    return [node.machine.provider_id] if node.machine.provider_id else []


def digest_text(text: str) -> str:
    """Return a short, stable digest of a text."""
    return digest_steps([Do(title="", run=text)])


def is_ready_and_current(cluster: Cluster, server: Node) -> bool:
    """Return whether the inspection found exactly the planned nodes, all Ready or unreachable, and a valid completion marker."""
    fact = cluster.fact(server.name)
    seen = dict(word.rpartition(":")[::2] for word in fact.get("kube.nodes").split())
    seen = {name: state for name, state in seen.items() if cluster.answers(name)}
    ready = set(seen) == {node.name for node in cluster.answering} and set(seen.values()) == {"Ready"}
    return ready and fact.stamped(STAMP, digest_steps([build_fingerprint_step(cluster)]))
