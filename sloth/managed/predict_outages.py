"""Predicts the outages in a managed cluster from the order in which nodes join and leave."""

from __future__ import annotations

from collections.abc import Collection, Generator, Sequence
from dataclasses import replace
from typing import Any

from sloth.errors import Interrupted, SlothError
from sloth.managed.api_connection import ReachApi
from sloth.managed.list_and_drain_nodes import list_members
from sloth.managed.saved_pool_layout import Layout
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.managed_cluster_types import Member, NodePool
from sloth.model.phase_and_request_types import PhaseRequest
from sloth.model.predicted_outage_types import Join, Leave, NodeStep, Outages
from sloth.phases.find_control_plane_node import build_api_request
from sloth.phases.nodes.predict_workload_outages import predict_workload_outages


def predict_layout_outages(cluster: Cluster, layout: Layout) -> Generator[PhaseRequest, Any, Outages]:
    """Predict the outages that the change to `layout` causes."""
    try:
        cluster = yield from ReachApi().run(cluster)
        members = yield build_api_request("list nodes", None, cluster, list_members, changes=False)
    except Interrupted:
        raise
    except SlothError as error:
        return Outages(unknown=error.summary)
    outages = yield from predict_workload_outages(cluster, list_pool_steps(layout, members))
    shrinking = [x.name for x in layout.staying if sum(member.group == x.name for member in members) > (x.most or x.count)]
    if shrinking and not outages.unknown:
        return replace(outages, unknown=f"the cloud chooses the nodes that leave pool {', '.join(shrinking)}")
    return outages


def list_pool_steps(layout: Layout, members: Sequence[Member]) -> list[NodeStep]:
    """Return the steps of `up`: grow the pools, drain the pools being removed, then give the built-in pool new nodes."""
    going = {*layout.leaving, *([layout.rotated.name] if layout.rotated else [])}
    steps: list[NodeStep] = []
    for pool in layout.staying:
        if pool.name not in going:
            steps += _list_joins(pool, sum(member.group == pool.name for member in members))
    steps.append(Leave(nodes=tuple(member.name for member in members if member.group in going), wipes=True, hands_over=True))
    return [*steps, *(_list_joins(layout.rotated, 0) if layout.rotated else ())]


def _list_joins(pool: NodePool, present: int) -> list[Join]:
    names = (f"new node {number + 1} of {pool.name}" for number in range(present, pool.count))
    return [Join(name=name, labels=pool.labels, taints=pool.taints) for name in names]


def list_upgrade_steps(members: Sequence[Member], pools: Collection[str]) -> list[NodeStep]:
    """Return the steps of a cloud's upgrade of these pools: it adds a node, then drains and deletes an old one."""
    steps: list[NodeStep] = []
    for member in members:
        if member.group in pools:
            steps += [Join(name=f"successor of {member.name}", like=member.name), Leave(nodes=(member.name,), wipes=True)]
    return steps
