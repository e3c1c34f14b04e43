"""Defines the phases that list a managed cluster's nodes, wait for pools, and drain and delete the pools being removed."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING

from sloth.errors import KubernetesError
from sloth.managed.cluster_phases import apply_layout
from sloth.managed.list_and_drain_nodes import Say, count_ready, drain_members, list_members, wait_until_ready
from sloth.managed.saved_pool_layout import read_layout
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.managed_cluster_types import Member, NodePool
from sloth.model.phase_and_request_types import PhaseRun
from sloth.model.predicted_outage_types import Join, Leave
from sloth.model.spec import ClusterSpec
from sloth.phases.find_control_plane_node import build_api_request
from sloth.phases.nodes.await_replacements import wait_for_daemon_sets
from sloth.phases.nodes.zone_guard import require_nodes_in_disk_zones
from sloth.phases.pod_security_warnings import warn_refused_workloads

if TYPE_CHECKING:
    from sloth.kube import Client

_CORDON_REASON = "replacement"  # that sloth has cordoned a node


@dataclass(frozen=True)
class ListMembers:
    """A phase that lists the cluster's nodes. Changes nothing."""

    title: str = "List nodes"

    def run(self, cluster: Cluster) -> PhaseRun:
        if cluster.direct is None or not cluster.direct.reveal():  # a rehearsal before there is an API
            return cluster
        return replace(cluster, members=(yield build_api_request("list nodes", None, cluster, list_members, changes=False)))


@dataclass(frozen=True)
class ReconcilePools:
    """A phase that waits until the remaining pools are Ready, and only then drains and deletes the pools being removed."""

    title: str = "Nodes"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Wait for the pools, then remove the old pools.

        Raises KubernetesError, which names the blocking disruption budgets; the next `up` continues.
        """
        layout = read_layout(cluster.record)
        cluster = yield from await_pools(cluster, layout.staying)
        if going := [*layout.leaving, *([layout.rotated.name] if layout.rotated else [])]:
            counts = {pool.name: pool.count for pool in cluster.spec.pools}
            staying = tuple(replace(pool, count=counts.get(pool.pool, pool.count)) for pool in layout.staying)
            after = replace(layout, pools=staying, leaving=(), rotated=None)
            after = after.with_pool(layout.rotated) if layout.rotated else after
            yield from warn_of_drain(cluster, [member for member in cluster.members if member.group in going])
            work = partial(_drain_pools, cluster.spec, going, after.pools)
            yield build_api_request(f"drain pool {', '.join(going)}", None, cluster, work, awaits=True)
            cluster = yield from apply_layout(cluster, after, layout.leaving)
            cluster = yield from await_pools(cluster, after.pools)
        # An inner pool keeps nodes whose change was taken back, or needed no new ones.
        if held := [each.name for each in cluster.members if each.held == _CORDON_REASON and each.group not in layout.leaving]:
            yield build_api_request(f"uncordon {', '.join(held)}", None, cluster, partial(_uncordon, held))
        return cluster


def warn_of_drain(cluster: Cluster, members: Sequence[Member]) -> PhaseRun:
    """Name the workloads whose pods would not come back after sloth or the cloud has drained these nodes."""
    if living := [member.name for member in members if member.ready]:
        yield from warn_refused_workloads(None, cluster, draining=living)
    return cluster


def await_pools(cluster: Cluster, pools: Sequence[NodePool]) -> PhaseRun:
    """Wait until `pools` have all their nodes Ready, and return the cluster with its current nodes."""
    cluster = yield from ListMembers().run(cluster)
    if late := [pool for pool in pools if count_ready(cluster.members, pool) < pool.count]:
        title = f"wait for the nodes of {', '.join(pool.name for pool in late)}"
        yield build_api_request(title, None, cluster, partial(wait_until_ready, late), changes=False, awaits=True)
        cluster = yield from ListMembers().run(cluster)
    return cluster


def _check_disk_zones(client: Client, groups: Collection[str], staying: Sequence[NodePool]) -> None:
    """Check that every disk used by the pools in `groups` is in a zone that will still have a pool.

    A remaining pool counts in all of its zones, because the pool can add nodes there.
    """
    joins = [
        Join(name=f"{pool.name} in {zone}", labels=pool.labels, taints=pool.taints, location=zone)
        for pool in staying
        for zone in pool.locations
    ]
    old = tuple(member.name for member in list_members(client) if member.group in groups)
    require_nodes_in_disk_zones([*joins, Leave(nodes=old, wipes=True)], client)


def _drain_pools(spec: ClusterSpec, groups: Collection[str], staying: Sequence[NodePool], client: Client, say: Say) -> bool:
    """Drain the pools in `groups`, including the nodes that an autoscaler adds in response to the drain."""
    drained: set[str] = set()
    try:
        _check_disk_zones(client, groups, staying)
        ready = [member for member in list_members(client) if member.ready]
        old = [member.name for member in ready if member.group in groups]
        wait_for_daemon_sets([member.name for member in ready if member.group not in groups], old, client, say)
        while members := [x for x in list_members(client) if x.group in groups and x.name not in drained]:
            for member in members:  # all first, so that no pod moves twice
                _cordon_for_replacement(client, member.name)
            drain_members(spec, members, client, say, in_turn=True)
            drained |= {member.name for member in members}
    except KubernetesError as error:
        error.detail = f"{error.detail}\nno pool was deleted; afterwards `sloth up` continues".strip()
        raise
    return True


def _cordon_for_replacement(client: Client, name: str) -> None:
    try:
        client.maintenance.hold(name, _CORDON_REASON)
    except KubernetesError as error:
        if error.code != "kube/not-found":  # else the cloud has deleted it meanwhile
            raise


def _uncordon(names: Sequence[str], client: Client, _say: Say) -> bool:
    return sum(map(client.uncordon, names)) > 0
