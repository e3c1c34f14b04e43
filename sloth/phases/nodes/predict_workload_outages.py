"""Predicts which workloads a run will take down, and finds the pods that a drain has left without a node."""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.errors import Interrupted, SlothError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRequest, PhaseRun, Say
from sloth.model.predicted_outage_types import Leave, NodeStep, Outages, Pending
from sloth.phases.find_control_plane_node import build_api_request, find_working_server

if TYPE_CHECKING:
    from sloth.kube import Client


@dataclass
class PredictOutages:
    """A read-only phase that stores its prediction in `outages`. With `warns`, it also prints the outages as warnings."""

    steps: Sequence[NodeStep]
    warns: bool = False
    outages: Outages = field(default_factory=Outages)
    title: str = "Predict the outage"

    def run(self, cluster: Cluster) -> PhaseRun:
        self.outages = yield from predict_workload_outages(cluster, self.steps)
        for line in self.outages.lines if self.warns else ():
            yield Say(text=line, warning=True)
        return cluster


def predict_workload_outages(cluster: Cluster, steps: Sequence[NodeStep]) -> Generator[PhaseRequest, Any, Outages]:
    """Predict which workloads the steps take down, by reading the cluster once and simulating the steps.

    If the cluster cannot be read, the error is returned in the result instead of being raised, so that it cannot block a repair.
    """
    if not any(isinstance(step, Leave) and step.nodes for step in steps):
        return Outages()
    off = cluster.stopped | {node.name for node in cluster.nodes if not node.machine.running}
    work = partial(simulate_steps_on_cluster, steps, off)
    try:
        outages: Outages = yield build_api_request(
            "read nodes, pods and volumes", find_working_server(cluster), cluster, work, changes=False
        )
    except Interrupted:
        raise
    except SlothError as error:
        return Outages(unknown=error.summary)
    return outages


def simulate_steps_on_cluster(steps: Sequence[NodeStep], off: Collection[str], client: Client, _say: object = None) -> Outages:
    """Simulate the steps on the objects that the API currently lists. `off` lists nodes known to be down. Raises SlothError."""
    from sloth.analytics.drain_outages import KINDS, build_lean_snapshot, predict_outages  # slow to import

    client.maintenance.wait_for_api(seconds=0)  # fails immediately, whereas a list would wait for etcd
    return predict_outages(build_lean_snapshot({kind: client.each(kind, "*") for kind in KINDS}), steps, off=off)


@dataclass
class FindPendingPods:
    """A read-only phase that looks for Pending pods after the drains, and stores them in `pending`."""

    predicted: Callable[[], Outages]
    pending: Pending = field(default_factory=Pending)
    title: str = "Find Pending pods"

    def run(self, cluster: Cluster) -> PhaseRun:
        outages = self.predicted()
        if not (outages.evicted or outages.unknown):
            return cluster
        work = partial(_list_pending_pods, outages)
        try:
            self.pending = yield build_api_request(
                "list Pending pods", find_working_server(cluster), cluster, work, changes=False
            )
        except Interrupted:
            raise
        except SlothError as error:  # the drain itself has succeeded
            self.pending = Pending(unknown=error.summary)
        return cluster


def _list_pending_pods(outages: Outages, client: Client, _say: object) -> Pending:
    from sloth.analytics.find_pods_pending_after_drain import MAX_POLLS, POLL_INTERVAL, UNSCHEDULED, find_pending_pods
    from sloth.kube.threads import sleep

    for attempt in range(MAX_POLLS):
        sleep(POLL_INTERVAL if attempt else 0)
        pending, is_settled = find_pending_pods(client.each("pods", "*", fields=UNSCHEDULED), outages)
        if is_settled:
            break
    return pending
