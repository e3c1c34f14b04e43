"""Lets `up` continue when a node becomes unreachable during the run."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from sloth.errors import ManyErrors, SlothError, flat, is_silence
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import Phase, PhaseRun
from sloth.model.plan import Plan
from sloth.model.saved_cluster_state import Record
from sloth.phases.addons.apply import Addons
from sloth.phases.backup.schedule import BackupSchedule
from sloth.phases.cluster_links import SetUpLinksAndClients
from sloth.phases.hosts.copy_images_to_new_nodes import LoadedImages
from sloth.phases.hosts.unpin_images import UnpinImages
from sloth.phases.kubernetes.join_workers import Workers
from sloth.phases.kubernetes.update_kube_proxy_and_workers import WorkerSettings
from sloth.phases.maintenance.install import InstallMaintenance
from sloth.phases.mesh.configure import Mesh
from sloth.phases.prepare_hosts_for_kubernetes import Prepare
from sloth.runtime.run_context import RunContext

# These phases work on all nodes at once. The other phases change one node at a time, so that a harmful change stops at the first
# node.
_PARALLEL_PHASES = (
    Mesh,
    Prepare,
    SetUpLinksAndClients,
    LoadedImages,
    WorkerSettings,
    Workers,
    BackupSchedule,
    InstallMaintenance,
    Addons,
    UnpinImages,
)


@dataclass(frozen=True)
class _TrackedPhase:
    """Wraps a phase to record that the phase has started, and which cluster the phase received."""

    inner: Phase
    begun: list[tuple[Phase, Cluster]] = field(compare=False)

    @property
    def title(self) -> str:
        return self.inner.title

    def run(self, cluster: Cluster) -> PhaseRun:
        self.begun.append((self.inner, cluster))
        return self.inner.run(cluster)


def run_skipping_unreachable(context: RunContext, phases: Sequence[Phase], cluster: Cluster) -> Cluster:
    """Run the phases of `up`, and rerun them without any nodes that become unreachable. Raises SlothError or ManyErrors.

    The phases restart from the beginning, as after an interruption, because the facts about the other nodes are outdated.
    """
    while True:  # the loop ends because each attempt excludes more nodes
        begun: list[tuple[Phase, Cluster]] = []
        try:
            return context.run([_TrackedPhase(phase, begun) for phase in phases], cluster)
        except (SlothError, ManyErrors) as failure:
            fallen = _find_newly_unreachable(failure, *begun[-1]) if begun else {}
            record = context.adapters.state.load() if fallen else None
            if record is None or not record.founded or _has_autoscaler_added_nodes(cluster, record):
                raise
        context.warn(f"{', '.join(fallen)} stopped responding: going on with the other nodes")
        context.record = record
        cluster = _cluster_for_retry(cluster, begun[-1][1], record).with_silent(fallen)


def _find_newly_unreachable(failure: SlothError | ManyErrors, phase: Phase, cluster: Cluster) -> dict[str, Exception]:
    """Map each node that became unreachable to its error, if the run can continue without those nodes.

    The result is empty if anything else failed, or if the phase changes one node at a time.
    """
    errors = flat([failure])
    names = {node.name for node in cluster.answering}
    if not isinstance(phase, _PARALLEL_PHASES) or not all(is_silence(error) and error.where in names for error in errors):
        return {}
    return {error.where: error for error in errors}


def _has_autoscaler_added_nodes(start: Cluster, record: Record) -> bool:
    """Return whether the autoscaler added nodes while this run had lent the cluster's lock to the autoscaler.

    The run cannot be retried in that case, because its original plan would drop those nodes from the state.
    """
    known = {lease.name for lease in (*start.record.leases, *start.plan.leases)}
    return any(lease.name not in known for lease in record.leases)


def _cluster_for_retry(start: Cluster, last: Cluster, record: Record) -> Cluster:
    """Return the cluster for the next attempt, which is the initial cluster plus the results that the run must report."""
    return replace(
        start,
        record=record,
        plan=_remaining_plan(start.plan, record),
        silent=last.silent,
        changed=last.changed,
        addon_plans=last.addon_plans,
        kept_volumes=last.kept_volumes,
        lost_volumes=last.lost_volumes,
        moved_volumes=last.moved_volumes,
        rebuilt_volumes=last.rebuilt_volumes,
    )


def _remaining_plan(plan: Plan, record: Record) -> Plan:
    recorded = {lease.name for lease in record.leases}
    return replace(
        plan,
        add=tuple(name for name in plan.add if name not in recorded),
        keep=tuple(lease.name for lease in plan.leases if lease.name in recorded),
        remove=tuple(lease for lease in plan.remove if lease.name in recorded),
    )
