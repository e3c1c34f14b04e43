"""Tracks server and disk sizes for the `Machines` phase.

A larger disk size is saved in the state before the cloud applies it. If a machine was resized at the cloud and the spec has the
same size, that size is saved too.
"""

from __future__ import annotations

from collections.abc import Collection, Generator, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from sloth.clouds.decide_machine_and_disk_sizes import PoolSizes, Resized, resize_placement
from sloth.clouds.track_machine_cloud_identity import find_cloud
from sloth.errors import ConfigError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.disk_sizes import MeasuredSizes
from sloth.model.node import Lease
from sloth.model.phase_and_request_types import MeasureMachines, PhaseRequest, PhaseRun, Say, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.model.text_formatting import format_short_list

ByProvider = dict[str, dict[str, Resized]]


@dataclass(frozen=True)
class CheckSizes:
    """A read-only phase that rejects a spec that shrinks a disk, for commands that drain nodes before the `Machines` phase."""

    leaving: Collection[str]
    title: str = "Check the sizes of disks"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Check the disk sizes. Raises ConfigError if the spec shrinks a disk."""
        yield from _compute_new_sizes(cluster, {lease.name for lease in cluster.plan.leases} - set(self.leaving))
        return cluster


@dataclass
class ReadPlacement:
    """A read-only phase that reads a node's placement with its current machine and disk sizes, and stores it in `placement`.

    The result is what `save_new_sizes` would save in the state.
    """

    lease: Lease
    placement: Mapping[str, Any] = field(default_factory=dict)
    title: str = "Read the size of the machine"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Ask the cloud if the size differs from the spec. Raises ConfigError if the spec shrinks a disk."""
        name, provider = self.lease.name, self.lease.provider
        resized = (yield from _compute_new_sizes(cluster, [name]))[provider]
        self.placement = resized[name].placement if name in resized else cluster.record.placements(provider)[name]
        return cluster


def save_new_sizes(cluster: Cluster, targets: Collection[str] = ()) -> PhaseRun:
    """Save the new sizes of the targets, or of all nodes. Raises ConfigError if the spec shrinks a disk."""
    resized = yield from _compute_new_sizes(cluster, targets or {lease.name for lease in cluster.plan.leases})
    for text, nodes in _group_nodes_by_message(resized, "staying").items():
        yield Say(text=f"{format_short_list(nodes)}: {text}", warning=True)
    if _with_sizes(cluster.record, resized).providers == cluster.record.providers:
        return cluster
    return replace(cluster, record=(yield UpdateRecord(change=partial(_with_sizes, resized=resized))))


def _compute_new_sizes(cluster: Cluster, names: Collection[str]) -> Generator[PhaseRequest, Any, ByProvider]:
    """Compute the nodes' new sizes, querying the clouds only for the given nodes that differ from their pools."""
    resized: ByProvider = {}
    for provider in dict.fromkeys(lease.provider for lease in cluster.plan.leases):
        wanted = _list_pool_sizes(cluster, provider)
        recorded = cluster.record.placements(provider)
        placements = {name: sizes.complete(recorded[name]) for name, sizes in wanted.items()}
        differing = tuple(name for name in wanted if name in names and wanted[name].needs_measuring(placements[name]))
        measured: Mapping[str, MeasuredSizes] = (yield MeasureMachines(provider=provider, names=differing)) if differing else {}
        resized[provider] = {
            name: resize_placement(placement, wanted[name], measured[name]) if name in measured else Resized(placement)
            for name, placement in placements.items()
        }
    if shrinking := _group_nodes_by_message(resized, "shrinking"):
        raise ConfigError(
            "cloud/shrink",
            "the spec makes a disk smaller, and no disk can shrink; nothing was changed",
            detail="\n".join(f"{format_short_list(nodes)}: {text}" for text, nodes in shrinking.items()),
            where="spec.pools",
            hint="put the size back; for smaller disks, add a pool and move the data there",
        )
    return resized


def _list_pool_sizes(cluster: Cluster, provider: str) -> dict[str, PoolSizes]:
    """Return the sizes that the spec requests for each node that is placed at this cloud."""
    placements = cluster.record.placements(provider)
    cloud = find_cloud(provider) if placements else None
    if cloud is None:
        return {}
    # Until the cluster has been created, the state contains the spec of the current run instead of an applied spec.
    applied = cluster.record.document if cluster.record.founded else {}
    pools = {pool.name: PoolSizes.of(cloud, cluster.spec, pool, applied) for pool in cloud.pools(cluster.spec)}
    return {lease.name: pools[lease.pool] for lease in cluster.plan.leases if lease.pool in pools and lease.name in placements}


def _group_nodes_by_message(resized: ByProvider, attribute: str) -> dict[str, list[str]]:
    """Map each message to the nodes that it concerns. `attribute` names the list of messages in a node's resize result."""
    nodes: dict[str, list[str]] = {}
    for results in resized.values():
        for name, result in results.items():
            for text in getattr(result, attribute):
                nodes.setdefault(text, []).append(name)
    return nodes


def _with_sizes(record: Record, resized: ByProvider) -> Record:
    for provider, results in resized.items():
        if results:
            record = record.with_placements(provider, {name: result.placement for name, result in results.items()})
    return record
