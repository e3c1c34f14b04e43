"""Phase: predict which workloads are down while the nodes are upgraded in batches."""

from __future__ import annotations

from dataclasses import dataclass, field

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun
from sloth.model.predicted_outage_types import Outages, list_rolling_steps
from sloth.operations.upgrade.phase_inspect import read_inspection
from sloth.phases.nodes.predict_workload_outages import PredictOutages
from sloth.phases.nodes.rolling.preflight_checks import map_pool_limits
from sloth.phases.nodes.rolling.split_into_batches import RolloutSettings, split_into_batches


@dataclass
class PredictUpgradeOutages:
    """A read-only phase that predicts the upgrade's outages and stores the prediction in `outages`.

    The phase runs after `InspectCluster`. With `warns`, the phase also shows the outages.
    """

    pace: RolloutSettings
    warns: bool = False
    outages: Outages = field(default_factory=Outages)
    title: str = "Predict the outage"

    def run(self, cluster: Cluster) -> PhaseRun:
        if cluster.version == cluster.record.kubernetes_version:
            return cluster
        servers = [[name] for name in _list_outdated_nodes(cluster, "control-plane")]
        groups = [
            [name for name in group if cluster.answers(name)] for group in (*servers, *plan_worker_batches(cluster, self.pace))
        ]
        prediction = PredictOutages(list_rolling_steps(groups), self.warns)
        cluster = yield from prediction.run(cluster)
        self.outages = prediction.outages
        return cluster


def plan_worker_batches(cluster: Cluster, pace: RolloutSettings) -> list[tuple[str, ...]]:
    """Return the batches of the workers that do not run `cluster.version` yet."""
    count = sum(lease.role == "worker" for lease in cluster.record.leases)
    limits = map_pool_limits(cluster, read_inspection(cluster))
    return split_into_batches(_list_outdated_nodes(cluster, "worker"), count, pace.batch, canary=pace.canary, pools=limits)


def _list_outdated_nodes(cluster: Cluster, role: str) -> list[str]:
    seen = read_inspection(cluster).nodes
    names = (lease.name for lease in cluster.record.leases if lease.role == role and cluster.answers(lease.name))
    return [name for name in names if name not in seen or seen[name].version != cluster.version]
