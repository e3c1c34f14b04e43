"""Creates a new cluster's default addons early, so that they start while the nodes and DNS are becoming ready."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.addon_manager.select_and_order_addons import chosen, list_default_addons
from sloth.contracts.lifecycle import HasKubectl, ScalesDns
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Ask, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.phases.addons.apply import Addons
from sloth.phases.find_control_plane_node import find_working_server
from sloth.phases.injected_tools import Tools


@dataclass(frozen=True)
class StartAddons:
    """A phase that only creates the default addons' objects. `Addons` later waits until they are ready."""

    tools: Tools
    title: str = "Start addons"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Start the addons, but only in a new cluster that uses the `mesh` pod network.

        Any other pod network is not installed yet at this point, so the addons' pods could not start.
        """
        spec, tools = cluster.spec, self.tools
        new = all(node.name in cluster.fresh for node in cluster.control_plane) and not cluster.record.addons
        if not new or spec.network.cni != "mesh":
            return cluster
        names = [
            each.name for each in chosen(spec, cluster.version) if each.name in list_default_addons(spec.kubernetes.distribution)
        ]
        if not names:
            return cluster
        server = find_working_server(cluster)
        if server and isinstance(tools.distribution, ScalesDns):  # otherwise the DNS pods would be the last that `up` waits for
            yield Each(title="scale DNS", scripts={server.name: tools.distribution.scale_dns(server, cluster)})
        if server and isinstance(tools.distribution, HasKubectl):
            yield Each(
                title=self.title, scripts={server.name: script_from_steps([_wait_for_kube_proxy(tools.distribution.kubectl())])}
            )
        return (yield from Addons(tools.seal, tools.fetcher, names, wait=False).run(cluster))


def _wait_for_kube_proxy(kubectl: str) -> Ask:
    """Return a step that waits for kube-proxy, because a pod that starts before it cannot reach the API and crashes.

    The step is allowed to fail. K3s and RKE2 have no such DaemonSet, and `ClusterServices` reports a kube-proxy that does not
    start.
    """
    rollout = f"{kubectl} rollout status daemonset/kube-proxy -n kube-system --timeout=8s"
    return Ask(title="wait for kube-proxy", run=rollout, check=False)
