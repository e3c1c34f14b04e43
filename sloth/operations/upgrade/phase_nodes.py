"""Phases: copy images, then upgrade control planes one by one, then workers: a canary, then batches.

The progress is read from nodes and Kubernetes, never from the journal: the next run after an interruption skips finished nodes.
Any failure stops the upgrade, with the cause and the next command.
"""

from __future__ import annotations

from collections.abc import Generator, Sequence
from dataclasses import dataclass, replace
from typing import Any

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import Preloads
from sloth.errors import KubernetesError
from sloth.model.cluster import Cluster
from sloth.model.event import Activity
from sloth.model.node import Node
from sloth.model.phase import Each, Order, PhaseRun, Say, UpdateRecord
from sloth.model.step import Wait, once
from sloth.model.words import name_some
from sloth.operations.upgrade.halt import RESUME, halt_on_failure
from sloth.operations.upgrade.phase_etcd import guard_bundled_etcd
from sloth.operations.upgrade.phase_look import done, kubectl, read_inspection, server_of
from sloth.phases.quorum import guard_restart, other_server
from sloth.phases.rolling.batches import Pace, batches
from sloth.phases.rolling.checks import pools
from sloth.phases.rolling.gate import workloads_are_well
from sloth.phases.rolling.halt import each
from sloth.phases.rolling.spread_dns import SpreadDns
from sloth.phases.rolling.turn import Turn
from sloth.phases.upgrade_node import BEGUN, HOLDS, upgrade_node


@dataclass(frozen=True)
class Preload:
    """A phase that copies the new version's images, for pods that run on all nodes, to every node that is not upgraded yet."""

    distribution: Distribution
    title: str = "Copy images of the new version"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Copy the images to all nodes in parallel, with one round trip per node."""
        if isinstance(self.distribution, Preloads):
            todo = [node for node in cluster.answering if not done(node, cluster, self.distribution)]
            scripts = {node.name: once(list(self.distribution.preload(node, cluster.at(node.name)))) for node in todo}
            stopping = halt_on_failure("copying images failed", cluster)
            yield from stopping(each(Each(title=self.title, scripts=scripts)))
        return cluster


@dataclass(frozen=True)
class UpgradeControlPlane:
    """A phase that upgrades the control-plane nodes one at a time, with a quorum check before and a health gate after each."""

    distribution: Distribution
    pace: Pace
    title: str = "Upgrade the control plane"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Upgrade each control-plane node that is not upgraded yet."""
        todo = [node for node in cluster.control_plane if not done(node, cluster, self.distribution)]
        upgraded = [node for node in cluster.control_plane if node not in todo]
        for node in todo:
            server = other_server(node, cluster)
            batch = _make_turn(self.distribution, cluster, server, self.pace)
            yield from _await_turn(batch, self.pace, cluster, [node.name], after=[each.name for each in upgraded])
            stopping = halt_on_failure(f"{node.name} could not be upgraded", cluster)
            yield from stopping(guard_restart(self.distribution, cluster, server, node, then=RESUME))
            if upgraded:
                yield from guard_bundled_etcd(self.distribution, cluster, upgraded[0], node)
            cluster = yield from _group(batch, cluster, [node.name], first=not upgraded)
            upgraded.append(node)
        return cluster


@dataclass(frozen=True)
class UpgradeWorkers:
    """A phase that upgrades the workers: first the canary, then the batches, each after a pause."""

    distribution: Distribution
    pace: Pace
    title: str = "Upgrade workers"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Upgrade the workers that are not upgraded yet."""
        todo = [node.name for node in cluster.answering_workers if not done(node, cluster, self.distribution)]
        limits = pools(cluster, read_inspection(cluster))
        groups = batches(todo, len(cluster.workers), self.pace.batch, canary=self.pace.canary, pools=limits)
        before: Sequence[str] = [node.name for node in cluster.answering if node.name not in todo]
        for number, group in enumerate(groups, start=1):
            batch = _make_turn(self.distribution, cluster, server_of(cluster), self.pace)
            yield from _await_turn(batch, self.pace, cluster, group, after=before)
            cluster = yield from _group(batch, cluster, group)
            before = group
            if number < len(groups):
                yield Say(text=Activity(f"{sum(map(len, groups[:number]))} of {len(todo)} workers upgraded"))
        return cluster


def _make_turn(distribution: Distribution, cluster: Cluster, server: Node, pace: Pace) -> Turn:
    workloads = wait_for_workloads(distribution, cluster)
    return Turn(distribution, server, why=HOLDS, resume=RESUME, workloads=workloads, version=cluster.version, tell=pace.tell)


def _await_turn(
    batch: Turn, pace: Pace, cluster: Cluster, names: Sequence[str], *, after: Sequence[str]
) -> Generator[Order, Any, None]:
    """Pause before the batch `names`, and check the upgraded nodes in `after`.

    Raises KubernetesError, also if it is too late to begin the batch.
    """
    seen = read_inspection(cluster).nodes
    # A turn that an earlier run has begun is always finished: the cluster may be unwell until then.
    begun = {*cluster.record.upgrade.get(BEGUN, ()), *(name for name, node in seen.items() if node.drained)}
    is_begun = not begun.isdisjoint(names)
    if after and not is_begun:
        stopping = halt_on_failure(f"the cluster has problems after {name_some(after)}", cluster)
        yield from stopping(batch.pause(cluster, after, pace.pause))
    if pace.may_begin and not pace.may_begin(names[0]) and not is_begun:
        yield from SpreadDns(batch.distribution).run(cluster)
        raise KubernetesError("upgrade/paused", f"the upgrade to {cluster.version} pauses before {names[0]}", hint=RESUME)


def _group(batch: Turn, cluster: Cluster, names: Sequence[str], *, first: bool = False) -> PhaseRun:
    """Drain these nodes, upgrade them in parallel, check them, uncordon them, and check workloads."""
    record = yield UpdateRecord(change=lambda record: replace(record, upgrade={**record.upgrade, BEGUN: list(names)}))
    cluster, listed = replace(cluster, record=record), name_some(names)
    stopping = halt_on_failure(f"{listed} could not be upgraded", cluster)
    scripts = {name: upgrade_node(batch.distribution, cluster.node(name), cluster.at(name), first=first) for name in names}
    return (yield from stopping(batch.take(cluster, scripts, f"upgrade {listed}")))


def wait_for_workloads(distribution: Distribution, cluster: Cluster) -> Wait:
    """Wait until no larger share of workloads fails than before the upgrade, in whichever run it started."""
    upgrade = cluster.record.upgrade
    return workloads_are_well(kubectl(distribution), int(upgrade.get("failing", 0)), int(upgrade.get("workloads", 0)))
