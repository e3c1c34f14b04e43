"""Predicts the outages that `up` will cause, based on the order in which nodes join and leave."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.managed_cluster_types import POOL_LABEL
from sloth.model.plan import SERVER
from sloth.model.predicted_outage_types import Join, Leave, NodeStep, Outages, list_rolling_steps
from sloth.model.spec import ClusterSpec, PoolSpec
from sloth.node_setup.labels_taints_kubelet_config import CONTROL_PLANE_TAINT, format_taint
from sloth.phases.apply_custom_host_setup import SetUpMembers
from sloth.runtime.predict_workload_outages import predict_outages

if TYPE_CHECKING:
    from sloth.model.up_plan import UpPlan
    from sloth.runtime.run_context import RunContext


def find_plan_outages(context: RunContext, plan: UpPlan, batch_steps: Sequence[NodeStep]) -> Outages:
    """Predict the outages from everything a dry run found: replaced machines, batches, and reboots for the host setup."""
    replaced = tuple(change.node for change in plan.machines if change.kind == SERVER and change.action == "replace")
    rebooted = [x.node for x in plan.steps if x.phase == SetUpMembers.title and x.title == f"drain {x.node}"]
    steps = [Leave(nodes=replaced, returns=True, wipes=True), *batch_steps]
    return predict_outages(context, [*steps, *list_rolling_steps([[name] for name in rebooted])])


def list_removal_steps(cluster: Cluster, locations: Mapping[str, str]) -> list[NodeStep]:
    """List a plan's node removals and joins in order. `locations` gives the location of each new node."""
    plan, spec = cluster.plan, cluster.spec
    members = [lease.name for lease in plan.remove if cluster.record.node(lease.name).joined]
    has_workers = any(pool.role == "worker" and pool.most for pool in spec.pools)
    # Include new nodes, and control-plane nodes that start accepting pods once no worker is left.
    joining = [x for x in plan.leases if not cluster.record.node(x.name).joined or not has_workers]
    pools = {pool.name: pool for pool in spec.pools}
    joins = [
        _build_join_step(lease.name, pools[lease.pool], spec, has_workers=has_workers) for lease in joining if lease.pool in pools
    ]
    spares = cluster.record.goal.spares if cluster.record.goal else {}
    joins = [replace(join, location=locations.get(spares.get(join.name, join.name), "")) for join in joins]
    first, last = (tuple(name for name in members if (name in plan.later) == is_later) for is_later in (False, True))
    before, after = ([Leave(nodes=names, wipes=True, hands_over=True)] if names else [] for names in (first, last))
    return [*before, *joins, *after]


def _build_join_step(name: str, pool: PoolSpec, spec: ClusterSpec, *, has_workers: bool) -> Join:
    is_control_plane = pool.role == "control-plane"
    taints = list(pool.taints)
    if is_control_plane and has_workers and not pool.schedulable:
        taints.append(format_taint(CONTROL_PLANE_TAINT))
    labels = {**spec.labels, **pool.labels, POOL_LABEL: pool.name}
    return Join(name=name, labels=labels, taints=taints, is_control_plane=is_control_plane)
