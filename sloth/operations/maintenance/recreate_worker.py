"""Implements `selfHeal: [workers]`: replaces one worker whose machine is gone at its provider, with the autoscaler's flows."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial

from sloth.cluster.change.node_change_workflow import change_nodes
from sloth.cluster.change.request import Request
from sloth.cluster.data_loss_consent import Consent
from sloth.cluster.predict_volume_loss import find_volume_loss, with_pool_volumes
from sloth.contracts.distribution import Distribution
from sloth.errors import KubernetesError
from sloth.health.nodes import read_readiness
from sloth.health.rule_input_types import View
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import Command, Gate, UnfinishedWork
from sloth.model.node import Lease
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.model.saved_cluster_state import Record
from sloth.node_setup.kubectl.api_and_node_readiness import check_node_alive
from sloth.operations.autoscaler import flow
from sloth.operations.autoscaler.prepare_state_and_pulumi import ensure_pulumi_installed
from sloth.operations.maintenance.run import VERB, MaintenanceRun, has_unfinished_user_operation, require_no_manual_update
from sloth.phases.find_control_plane_node import get_kubectl_command, require_working_server
from sloth.phases.plan_node_changes import plan_node_changes
from sloth.runtime.run_context import RunContext

_REQUEST = Request(command=VERB, is_repair=True, is_scaling=True)
_RECREATE = Command(
    "autoscaler",
    Gate(~(UnfinishedWork.UPDATE | UnfinishedWork.UPGRADE)),
    artifacts="on demand",
    secrets=("nodes",),
    needs_provider=True,
)


def find_lost_worker(view: View, down: Sequence[str]) -> Lease | None:
    """Return the worker that may be recreated. Several missing machines could as well mean a wrong account."""
    missing = [lease for lease in view.leases if view.machine(lease.name) == "missing"]
    is_busy = has_unfinished_user_operation(view) or _has_other_pending_change(view.record)
    if "workers" not in view.spec.self_heal or len(missing) != 1 or is_busy:
        return None
    (lease,) = missing
    pools = [pool.name for pool in view.spec.pools if pool.role == "worker" and not (pool.hosts or pool.autoscale)]
    is_lost = view.record.node(lease.name).joined and read_readiness(view).get(lease.name) != "Ready"
    return lease if is_lost and lease.pool in pools and all(server.name not in down for server in view.servers) else None


def recreate_worker(this: MaintenanceRun, lost: Lease | None) -> None:
    """Remove the lost worker and add a replacement. Without `lost`, resume an unfinished replacement. Raises SlothError."""
    ensure_pulumi_installed(this.loaded)
    with this.open(_RECREATE) as context:
        require_no_manual_update(context.record)
        if _has_other_pending_change(context.record):
            raise _needs_decision_error("another change of nodes is not finished")
        if lost:
            _require_no_data_loss(context, lost)
            check = _ConfirmMachineLost(context.tools.distribution, lost.name)
            context.run([*flow.inspect_phases(context.tools), check], context.cluster(as_recorded=True))
        context.require_artifacts()
        if lost:
            this.state.short_pool = lost.pool
            this.save()
            removal = replace(_REQUEST, remove=[lost.name], list_phases=partial(flow.removal_phases, names=[lost.name]))
            change_nodes(context, removal, Consent(removals=frozenset([lost.name])))
        _add_replacement_worker(context, this.state.short_pool)
    this.state.short_pool = ""


def _add_replacement_worker(context: RunContext, pool: str) -> None:
    record = context.record
    planned = plan_node_changes(context.loaded.spec, record)
    leases = [lease for lease in planned.leases if lease.pool == pool and not record.node(lease.name).is_complete][:1]
    if leases:
        members = [name for name, node in record.nodes.items() if node.joined]
        grow = partial(flow.grow_phases, provider=leases[0].provider, new=[leases[0].name], members=members)
        added = [lease for lease in leases if lease not in record.leases]
        change_nodes(context, replace(_REQUEST, add=added, list_phases=grow), Consent())
    change_nodes(context, replace(_REQUEST, list_phases=flow.catch_up_phases), Consent())


def _has_other_pending_change(record: Record) -> bool:
    return record.goal is not None and record.goal.commands != (VERB,)


def _require_no_data_loss(context: RunContext, lost: Lease) -> None:
    loss = with_pool_volumes(find_volume_loss(context, [lost.name], disks=True, rebuilds=False), context.record, [lost.name])
    if loss.error:
        raise loss.error
    if volumes := [*(volume.title for volume in loss.volumes), *loss.pool_volumes]:
        raise _needs_decision_error(f"{lost.name} had data: {', '.join(volumes)}")


def _needs_decision_error(reason: str) -> KubernetesError:
    return KubernetesError("recover/needs-decision", reason, hint="sloth recover --dry-run")


@dataclass(frozen=True)
class _ConfirmMachineLost:
    """Phase that confirms under the lock that a worker is gone. The provider's complete list and Kubernetes must agree."""

    distribution: Distribution
    name: str
    title: str = "Confirm the loss"

    def run(self, cluster: Cluster) -> PhaseRun:
        server = require_working_server(cluster).name
        script = check_node_alive(self.name, cluster, get_kubectl_command(self.distribution), ready=False)
        answers = yield Each(title=f"check whether {self.name} is alive", scripts={server: script})
        if answers[server] or any(node.name == self.name and node.machine.id for node in cluster.nodes):
            raise _needs_decision_error(f"{self.name} may still exist")
        return cluster
