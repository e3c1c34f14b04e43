"""Phase: predict which workloads are down while the nodes are upgraded in batches."""

from __future__ import annotations

from dataclasses import dataclass, field

from sloth.model.cluster import Cluster
from sloth.model.outage import Outages, in_turn
from sloth.model.phase import PhaseRun
from sloth.operations.upgrade.phase_look import read_inspection
from sloth.phases.outages import PredictOutages
from sloth.phases.rolling.batches import Pace, batches
from sloth.phases.rolling.checks import pools


@dataclass
class PredictUpgrade:
    """A phase that fills `outages` and changes nothing. It runs after `InspectCluster`. With `warns`, it also shows them."""

    pace: Pace
    warns: bool = False
    outages: Outages = field(default_factory=Outages)
    title: str = "Predict the outage"

    def run(self, cluster: Cluster) -> PhaseRun:
        if cluster.version == cluster.record.kubernetes_version:
            return cluster
        servers = [[name] for name in _list_outdated(cluster, "control-plane")]
        groups = [[name for name in group if cluster.answers(name)] for group in (*servers, *group_workers(cluster, self.pace))]
        prediction = PredictOutages(in_turn(groups), self.warns)
        cluster = yield from prediction.run(cluster)
        self.outages = prediction.outages
        return cluster


def group_workers(cluster: Cluster, pace: Pace) -> list[tuple[str, ...]]:
    """Return the batches of the workers that do not run `cluster.version` yet."""
    count = sum(lease.role == "worker" for lease in cluster.record.leases)
    limits = pools(cluster, read_inspection(cluster))
    return batches(_list_outdated(cluster, "worker"), count, pace.batch, canary=pace.canary, pools=limits)


def _list_outdated(cluster: Cluster, role: str) -> list[str]:
    seen = read_inspection(cluster).nodes
    names = (lease.name for lease in cluster.record.leases if lease.role == role and cluster.answers(lease.name))
    return [name for name in names if name not in seen or seen[name].version != cluster.version]
