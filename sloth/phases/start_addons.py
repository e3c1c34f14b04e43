"""Phase: create the default addons of a new cluster early, so that they start while its nodes and DNS become ready."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.catalogue.choice import chosen, defaults
from sloth.contracts.lifecycle import HasKubectl, ScalesDns
from sloth.model.cluster import Cluster
from sloth.model.phase import Each, PhaseRun
from sloth.model.step import Ask, once
from sloth.phases.addons import Addons
from sloth.phases.server import working_server
from sloth.phases.tools import Tools


@dataclass(frozen=True)
class StartAddons:
    """Only creates their objects; `Addons` waits until they are ready."""

    tools: Tools
    title: str = "Start addons"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Does nothing in an existing cluster, or before a pod network other than `mesh` is installed."""
        spec, tools = cluster.spec, self.tools
        new = all(node.name in cluster.fresh for node in cluster.control_plane) and not cluster.record.addons
        if not new or spec.network.cni != "mesh":
            return cluster
        names = [each.name for each in chosen(spec, cluster.version) if each.name in defaults(spec.kubernetes.distribution)]
        if not names:
            return cluster
        server = working_server(cluster)
        if server and isinstance(tools.distribution, ScalesDns):  # else they would be the last pods that `up` waits for
            yield Each(title="scale DNS", scripts={server.name: tools.distribution.scale_dns(server, cluster)})
        if server and isinstance(tools.distribution, HasKubectl):
            yield Each(title=self.title, scripts={server.name: once([_until_proxies(tools.distribution.kubectl())])})
        return (yield from Addons(tools.seal, tools.fetcher, names, wait=False).run(cluster))


def _until_proxies(kubectl: str) -> Ask:
    """A pod that starts before its node's kube-proxy cannot reach the API, and crashes.

    May fail: K3s and RKE2 have no such DaemonSet, and `ClusterServices` reports a proxy that does not start.
    """
    rollout = f"{kubectl} rollout status daemonset/kube-proxy -n kube-system --timeout=8s"
    return Ask(title="wait for kube-proxy", run=rollout, check=False)
