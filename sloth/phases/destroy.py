"""Deletes all resources of the cluster and verifies the result."""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.errors import MachinesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import DestroyMachines, PhaseRun, Together, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.phases.find_machines import list_provider_names
from sloth.phases.machines.record_pulumi_resources import record_created_resources
from sloth.phases.mesh.join_or_leave_tailscale import report_leftover_devices


@dataclass(frozen=True)
class Destroy:
    """A phase that deletes the machines, networks, volumes and load balancers, and then checks that a survey finds nothing."""

    title: str = "Delete machines"
    clouds: tuple[str, ...] = ()  # additional clouds to clean up, which may no longer have any nodes

    def run(self, cluster: Cluster) -> PhaseRun:
        """Delete the resources at all providers in parallel. Raises an error that lists any resources that remain."""
        cluster = yield from record_created_resources(cluster, only_missing=True)
        everywhere = dict.fromkeys([*list_provider_names(cluster), *self.clouds])
        answers = yield Together(orders=tuple(DestroyMachines(provider=provider) for provider in everywhere))
        left = [text for answer in answers for text in answer]
        if left:
            raise MachinesError(
                "machines/left-over",
                f"could not delete {len(left)} of {cluster.spec.name}'s resources",
                detail="\n".join(left),
                hint="sloth down",
            )

        yield from report_leftover_devices(cluster, cluster.record.leases)

        def forget(record: Record) -> Record:
            names = [lease.name for lease in record.leases]
            return replace(record.without_placements(names), nodes={}, leases=(), kubeconfig=None)

        return replace(cluster, record=(yield UpdateRecord(change=forget)), nodes=())
