"""Phases: preload images, upgrade the control-plane nodes one by one, then a canary worker, then batches of workers.

The progress is read from the nodes and Kubernetes, never from the operation log, so the next run after an interruption skips
finished nodes. Any failure stops the upgrade, with the cause and the next command.
"""

from __future__ import annotations

from collections.abc import Generator, Sequence
from dataclasses import dataclass, replace
from typing import Any

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import Preloads
from sloth.errors import KubernetesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Wait, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, Say, UpdateRecord
from sloth.model.progress_event_types import Activity
from sloth.model.text_formatting import format_short_list
from sloth.operations.upgrade.halt_on_failure import RESUME, halt_on_failure
from sloth.operations.upgrade.phase_etcd import guard_bundled_etcd
from sloth.operations.upgrade.phase_inspect import is_node_upgraded, read_inspection, require_kubectl, require_working_server
from sloth.phases.kubernetes.etcd_quorum_guard import find_other_server, guard_restart
from sloth.phases.nodes.rolling.batch import RollingBatch
from sloth.phases.nodes.rolling.halt_on_failure import wrap_request
from sloth.phases.nodes.rolling.health_gate import wait_for_healthy_workloads
from sloth.phases.nodes.rolling.preflight_checks import map_pool_limits
from sloth.phases.nodes.rolling.split_into_batches import RolloutSettings, split_into_batches
from sloth.phases.nodes.rolling.spread_dns import SpreadDns
from sloth.phases.nodes.upgrade_node import CORDON_REASON, LAST_BATCH_KEY, upgrade_node


@dataclass(frozen=True)
class PreloadImages:
    """A phase that copies the new version's images, for pods that run on all nodes, to every node that is not upgraded yet."""

    distribution: Distribution
    title: str = "Copy images of the new version"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Copy the images to all nodes in parallel, with one round trip per node."""
        if isinstance(self.distribution, Preloads):
            todo = [node for node in cluster.answering if not is_node_upgraded(node, cluster, self.distribution)]
            scripts = {
                node.name: script_from_steps(list(self.distribution.preload(node, cluster.at(node.name)))) for node in todo
            }
            stopping = halt_on_failure("copying images failed", cluster)
            yield from stopping(wrap_request(Each(title=self.title, scripts=scripts)))
        return cluster


@dataclass(frozen=True)
class UpgradeControlPlane:
    """A phase that upgrades the control-plane nodes one at a time, with a quorum check before and a health gate after each."""

    distribution: Distribution
    pace: RolloutSettings
    title: str = "Upgrade the control plane"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Upgrade each control-plane node that is not upgraded yet."""
        todo = [node for node in cluster.control_plane if not is_node_upgraded(node, cluster, self.distribution)]
        upgraded = [node for node in cluster.control_plane if node not in todo]
        for node in todo:
            server = find_other_server(node, cluster)
            batch = _build_batch(self.distribution, cluster, server, self.pace)
            yield from _wait_before_batch(batch, self.pace, cluster, [node.name], after=[each.name for each in upgraded])
            stopping = halt_on_failure(f"{node.name} could not be upgraded", cluster)
            yield from stopping(guard_restart(self.distribution, cluster, server, node, then=RESUME))
            if upgraded:
                yield from guard_bundled_etcd(self.distribution, cluster, upgraded[0], node)
            cluster = yield from _upgrade_batch(batch, cluster, [node.name], first=not upgraded)
            upgraded.append(node)
        return cluster


@dataclass(frozen=True)
class UpgradeWorkers:
    """A phase that upgrades the workers: first the canary, then the batches, each after a pause."""

    distribution: Distribution
    pace: RolloutSettings
    title: str = "Upgrade workers"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Upgrade the workers that are not upgraded yet."""
        todo = [node.name for node in cluster.answering_workers if not is_node_upgraded(node, cluster, self.distribution)]
        limits = map_pool_limits(cluster, read_inspection(cluster))
        groups = split_into_batches(todo, len(cluster.workers), self.pace.batch, canary=self.pace.canary, pools=limits)
        before: Sequence[str] = [node.name for node in cluster.answering if node.name not in todo]
        for number, group in enumerate(groups, start=1):
            batch = _build_batch(self.distribution, cluster, require_working_server(cluster), self.pace)
            yield from _wait_before_batch(batch, self.pace, cluster, group, after=before)
            cluster = yield from _upgrade_batch(batch, cluster, group)
            before = group
            if number < len(groups):
                yield Say(text=Activity(f"{sum(map(len, groups[:number]))} of {len(todo)} workers upgraded"))
        return cluster


def _build_batch(distribution: Distribution, cluster: Cluster, server: Node, pace: RolloutSettings) -> RollingBatch:
    workloads = wait_for_workloads(distribution, cluster)
    return RollingBatch(
        distribution, server, why=CORDON_REASON, resume=RESUME, workloads=workloads, version=cluster.version, tell=pace.tell
    )


def _wait_before_batch(
    batch: RollingBatch, pace: RolloutSettings, cluster: Cluster, names: Sequence[str], *, after: Sequence[str]
) -> Generator[PhaseRequest, Any, None]:
    """Pause before the batch `names`, and check the upgraded nodes in `after`.

    Raises KubernetesError, also if it is too late to begin the batch.
    """
    seen = read_inspection(cluster).nodes
    # A turn that an earlier run has begun is always finished: the cluster may be unwell until then.
    begun = {*cluster.record.upgrade.get(LAST_BATCH_KEY, ()), *(name for name, node in seen.items() if node.drained)}
    is_begun = not begun.isdisjoint(names)
    if after and not is_begun:
        stopping = halt_on_failure(f"the cluster has problems after {format_short_list(after)}", cluster)
        yield from stopping(batch.pause(cluster, after, pace.pause))
    if pace.may_begin and not pace.may_begin(names[0]) and not is_begun:
        yield from SpreadDns(batch.distribution).run(cluster)
        raise KubernetesError("upgrade/paused", f"the upgrade to {cluster.version} pauses before {names[0]}", hint=RESUME)


def _upgrade_batch(batch: RollingBatch, cluster: Cluster, names: Sequence[str], *, first: bool = False) -> PhaseRun:
    """Drain these nodes, upgrade them in parallel, check them, uncordon them, and check workloads."""
    record = yield UpdateRecord(change=lambda record: replace(record, upgrade={**record.upgrade, LAST_BATCH_KEY: list(names)}))
    cluster, listed = replace(cluster, record=record), format_short_list(names)
    stopping = halt_on_failure(f"{listed} could not be upgraded", cluster)
    scripts = {name: upgrade_node(batch.distribution, cluster.node(name), cluster.at(name), first=first) for name in names}
    return (yield from stopping(batch.take(cluster, scripts, f"upgrade {listed}")))


def wait_for_workloads(distribution: Distribution, cluster: Cluster) -> Wait:
    """Wait until the share of failing workloads is no larger than before the upgrade, even if an earlier run started it."""
    upgrade = cluster.record.upgrade
    return wait_for_healthy_workloads(
        require_kubectl(distribution), int(upgrade.get("failing", 0)), int(upgrade.get("workloads", 0))
    )
