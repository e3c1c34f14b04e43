"""Implements `selfHeal: [workers]`: replaces one worker whose machine is gone at its provider, with the autoscaler's flows."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial

from sloth.cluster.change.request import Request
from sloth.cluster.change.run import change_nodes
from sloth.cluster.consent import Consent
from sloth.cluster.volume_loss import find_loss, with_pool_volumes
from sloth.contracts.distribution import Distribution
from sloth.errors import KubernetesError
from sloth.health.nodes import readiness
from sloth.health.view import View
from sloth.model.cluster import Cluster
from sloth.model.command_needs import Command, Gate, Kind
from sloth.model.node import Lease
from sloth.model.phase import Each, PhaseRun
from sloth.model.record import Record
from sloth.node_setup.kubectl.api import check_node_alive
from sloth.operations.autoscaler import flow
from sloth.operations.autoscaler.recorded import install_engine
from sloth.operations.maintain.round import VERB, Round, has_other_work, leave_to_person
from sloth.phases.plan import plan
from sloth.phases.server import kubectl_of, server_of
from sloth.runtime.context import RunContext

_REQUEST = Request(command=VERB, is_repair=True, is_scaling=True)
_RECREATE = Command(
    "autoscaler", Gate(~(Kind.UPDATE | Kind.UPGRADE)), artifacts="on demand", secrets=("nodes",), needs_provider=True
)


def find_lost_worker(view: View, down: Sequence[str]) -> Lease | None:
    """Return the worker that may be recreated. Several missing machines could as well mean a wrong account."""
    missing = [lease for lease in view.leases if view.machine(lease.name) == "missing"]
    is_busy = has_other_work(view) or _has_other_goal(view.record)
    if "workers" not in view.spec.self_heal or len(missing) != 1 or is_busy:
        return None
    (lease,) = missing
    pools = [pool.name for pool in view.spec.pools if pool.role == "worker" and not (pool.hosts or pool.autoscale)]
    is_lost = view.record.node(lease.name).joined and readiness(view).get(lease.name) != "Ready"
    return lease if is_lost and lease.pool in pools and all(server.name not in down for server in view.servers) else None


def recreate_worker(this: Round, lost: Lease | None) -> None:
    """Remove the lost worker and add a replacement. Without `lost`, resume an unfinished replacement. Raises SlothError."""
    install_engine(this.loaded)
    with this.open(_RECREATE) as context:
        leave_to_person(context.record)
        if _has_other_goal(context.record):
            raise _refuse("another change of nodes is not finished")
        if lost:
            _refuse_data(context, lost)
            check = _RequireGone(context.tools.distribution, lost.name)
            context.run([*flow.inspect_phases(context.tools), check], context.cluster(as_recorded=True))
        context.require_artifacts()
        if lost:
            this.state.short_pool = lost.pool
            this.save()
            removal = replace(_REQUEST, remove=[lost.name], list_phases=partial(flow.remove, names=[lost.name]))
            change_nodes(context, removal, Consent(removals=frozenset([lost.name])))
        _add_successor(context, this.state.short_pool)
    this.state.short_pool = ""


def _add_successor(context: RunContext, pool: str) -> None:
    record = context.record
    planned = plan(context.loaded.spec, record)
    leases = [lease for lease in planned.leases if lease.pool == pool and not record.node(lease.name).is_complete][:1]
    if leases:
        members = [name for name, node in record.nodes.items() if node.joined]
        grow = partial(flow.grow, provider=leases[0].provider, new=[leases[0].name], members=members)
        added = [lease for lease in leases if lease not in record.leases]
        change_nodes(context, replace(_REQUEST, add=added, list_phases=grow), Consent())
    change_nodes(context, replace(_REQUEST, list_phases=flow.catch_up), Consent())


def _has_other_goal(record: Record) -> bool:
    return record.goal is not None and record.goal.commands != (VERB,)


def _refuse_data(context: RunContext, lost: Lease) -> None:
    loss = with_pool_volumes(find_loss(context, [lost.name], disks=True, rebuilds=False), context.record, [lost.name])
    if loss.error:
        raise loss.error
    if volumes := [*(volume.title for volume in loss.volumes), *loss.pool_volumes]:
        raise _refuse(f"{lost.name} had data: {', '.join(volumes)}")


def _refuse(reason: str) -> KubernetesError:
    return KubernetesError("recover/needs-decision", reason, hint="sloth recover --dry-run")


@dataclass(frozen=True)
class _RequireGone:
    """Phase that confirms under the lock that a worker is gone. The provider's complete list and Kubernetes must agree."""

    distribution: Distribution
    name: str
    title: str = "Confirm the loss"

    def run(self, cluster: Cluster) -> PhaseRun:
        server = server_of(cluster).name
        script = check_node_alive(self.name, cluster, kubectl_of(self.distribution), ready=False)
        answers = yield Each(title=f"check whether {self.name} is alive", scripts={server: script})
        if answers[server] or any(node.name == self.name and node.machine.id for node in cluster.nodes):
            raise _refuse(f"{self.name} may still exist")
        return cluster
