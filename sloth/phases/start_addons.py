"""Phase: create the default addons of a new cluster early, so that they start while its nodes and DNS become ready."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.catalogue.choice import chosen, defaults
from sloth.model.cluster import Cluster
from sloth.model.phase import PhaseRun
from sloth.phases.addons import Addons
from sloth.phases.kubeconfig import Kubeconfig
from sloth.phases.tools import Tools


@dataclass(frozen=True)
class StartAddons:
    """metrics-server is ready only after its second measurement, ten seconds after its start. `Addons` waits for that."""

    tools: Tools
    title: str = "Start addons"

    def run(self, cluster: Cluster) -> PhaseRun:
        spec, tools = cluster.spec, self.tools
        new = all(node.name in cluster.fresh for node in cluster.control_plane) and not cluster.record.addons
        if not new or spec.network.cni != "mesh":
            return cluster
        names = [each.name for each in chosen(spec, cluster.version) if each.name in defaults(spec.kubernetes.distribution)]
        if not names:
            return cluster
        cluster = yield from Kubeconfig(tools.distribution).run(cluster)
        return (yield from Addons(tools.seal, tools.render_external, names, wait=False).run(cluster))
