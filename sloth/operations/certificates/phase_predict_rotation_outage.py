"""Phase: find the workloads that a rotation of the CAs restarts, and predict the outage."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun
from sloth.model.predicted_outage_types import Outages
from sloth.model.text_formatting import make_printable
from sloth.phases.find_control_plane_node import build_api_request

if TYPE_CHECKING:
    from sloth.kube import Client


@dataclass
class PredictRestarts:
    """A phase that predicts the `outages` of a CA rotation, and finds the `spared` workloads. Changes nothing."""

    outages: Outages = field(default_factory=Outages)
    spared: tuple[str, ...] = ()  # stays empty if the API does not answer, so that all workloads restart
    title: str = "Predict the outage"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Read the workloads, and store the prediction. Raises SlothError if the API does not respond."""
        self.outages, self.spared = yield build_api_request("read workloads", None, cluster, _predict_outages, changes=False)
        return cluster


def _predict_outages(client: Client, _say: object) -> tuple[Outages, tuple[str, ...]]:
    from sloth.analytics.find_workloads_not_using_ca import (
        ACCOUNT_TYPE,
        list_workloads_without_ca,
        name_workload,
    )  # slow to import
    from sloth.analytics.predict_pod_restart_outages import list_interrupted_sites, predict_restart_outages
    from sloth.kube.losses.concurrent_pvc_writers import find_restart_writers
    from sloth.kube.workloads.find_pod_workload import WORKLOADS

    client.maintenance.wait_for_api(seconds=0)  # fails at once where a list would wait for etcd
    workloads = [{**item, "kind": kind} for kind, plural in WORKLOADS.items() for item in client.each(plural, "*")]
    spared = list_workloads_without_ca(workloads, client.each("pods", "*"), client.each("secrets", "*", fields=ACCOUNT_TYPE))
    restarted = [item for item in workloads if name_workload(item) not in spared]
    outages = predict_restart_outages({kind: [item for item in restarted if item["kind"] == kind] for kind in WORKLOADS})
    sites = list_interrupted_sites(restarted, client.each("services", "*"), client.each("ingresses", "*"))
    remarks = [f"these sites are interrupted: {', '.join(sites)}"] if sites else []
    remarks += [loss.text for loss in client.run(find_restart_writers(restarted))]
    return replace(outages, assumptions=list(map(make_printable, remarks))), tuple(sorted(spared))
