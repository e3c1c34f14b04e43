"""Upgrades a managed cluster: the control plane, the cloud's addons, then each pool. Each step is one Pulumi run."""

from __future__ import annotations

from collections.abc import Generator, Iterator
from dataclasses import dataclass, field, replace
from typing import Any

from sloth.errors import ConnectError, KubernetesError, MachinesError
from sloth.managed.cluster_phases import apply_layout, current_layout, require_recorded_cluster
from sloth.managed.list_and_drain_nodes import count_ready, list_outdated_nodes
from sloth.managed.reconcile_pools import await_pools, warn_of_drain
from sloth.managed.saved_pool_layout import Layout, find_newest_minor, minor_to_full_version, parse_minor_version
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.finding import Finding
from sloth.model.lost_node_hints import REPLACING_DELETES
from sloth.model.phase_and_request_types import AtService, PhaseRequest, PhaseRun, Say, UpdateRecord
from sloth.model.progress_event_types import Activity
from sloth.model.saved_cluster_state import Record
from sloth.operations.upgrade import addon_compatibility
from sloth.operations.upgrade.checks import run_workload_checks
from sloth.operations.upgrade.inspect import Inspection
from sloth.operations.upgrade.inspect_api import inspect_through_api
from sloth.phases.find_control_plane_node import build_api_request
from sloth.phases.nodes.rolling.build_preflight_findings import build_blocker


def plan_upgrade_steps(layout: Layout, target: str) -> Iterator[tuple[str, Layout]]:
    """Yield the title and the resulting layout of each step that remains until everything runs the minor version `target`.

    Pools that lag behind the control plane come first, because EKS does not upgrade the control plane before such pools.
    """
    for minor in dict.fromkeys((layout.version, target)):
        if layout.version != minor:
            yield f"control plane to {minor}", (layout := replace(layout, version=minor))
        if layout.addons_version != minor:
            yield f"the cloud's addons to {minor}", (layout := replace(layout, addons_version=minor))
        for pool in layout.pools:
            if find_newest_minor(pool.version, minor) != pool.version:
                yield f"pool {pool.name} to {minor}", layout.with_pool(replace(pool, version=minor, upgrading=True))
                layout = layout.with_pool(replace(pool, version=minor))


def list_outdated_pools(layout: Layout, target: str) -> set[str]:
    """Return the pools whose nodes an upgrade to that minor replaces."""
    return {pool.name for _, after in plan_upgrade_steps(layout, target) for pool in after.pools if pool.upgrading}


@dataclass
class Look:
    """A phase that reads the versions that the cloud offers, and the data for the pre-upgrade checks. Changes nothing."""

    offered: list[str] = field(default_factory=list)  # as exact versions
    seen: Inspection = field(default_factory=Inspection)
    title: str = "Check versions and workloads"

    def run(self, cluster: Cluster) -> PhaseRun:
        require_recorded_cluster(cluster)
        versions = yield AtService(lambda service: service.versions())
        self.offered = [minor_to_full_version(minor) for minor in versions]
        self.seen = yield build_api_request("read workloads", None, cluster, inspect_through_api, changes=False)
        return cluster

    def findings(self, cluster: Cluster, target: str) -> list[Finding]:
        """Return the findings for an upgrade to the exact version `target`, with the blockers first."""
        layout, installed = current_layout(cluster), cluster.record.addons
        found = [
            build_blocker("nodes", f"pool {pool.name} has {ready} of {pool.count} nodes Ready", "sloth status")
            for pool in layout.staying
            if (ready := count_ready(cluster.members, pool)) < pool.count and not cluster.record.upgrade
        ]
        if layout.leaving or layout.rotated:
            found.append(build_blocker("nodes", "the replacement of a pool is not finished", "sloth up"))
        if target != cluster.version:
            found += [
                *addon_compatibility.check_unsupported_addons(installed, target),
                *addon_compatibility.check_untested_addons(installed, cluster.version, target),
            ]
        found += run_workload_checks(self.seen, cluster.version, target)
        return sorted(found, key=lambda each: -each.severity)


@dataclass(frozen=True)
class UpgradeManagedCluster:
    """A phase that upgrades a managed cluster. Each finished step is saved; the next run learns the rest from the survey."""

    target: str  # exact
    title: str = "Upgrade"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Apply the remaining upgrade steps. Raises MachinesError, which names the disruption budgets that allow no eviction."""
        layout = current_layout(cluster)
        note: dict[str, Any] = {"to": self.target, "from": cluster.version, **cluster.record.upgrade}
        yield UpdateRecord(change=lambda record: replace(layout.into(record), upgrade=note))
        outdated = list_outdated_pools(layout, parse_minor_version(self.target))
        yield from warn_of_drain(cluster, [member for member in cluster.members if member.group in outdated])
        for title, after in plan_upgrade_steps(layout, parse_minor_version(self.target)):
            yield Say(text=Activity(title))
            cluster = yield from apply_upgrade_step(cluster, after, again="sloth upgrade apply --resume")
        _require_upgraded_nodes(cluster)
        yield UpdateRecord(change=lambda record: _with_finished_upgrade(record, parse_minor_version(self.target)))
        return cluster


def apply_upgrade_step(cluster: Cluster, after: Layout, *, again: str) -> PhaseRun:
    """Apply a layout, and wait for the pools that get new nodes. `again` is the command that continues."""
    try:
        cluster = yield from apply_layout(cluster, after)
    except MachinesError as error:
        if any(pool.upgrading for pool in after.pools):
            error.summary += yield from _describe_blocking_budgets(cluster)
        error.hint = error.hint.replace("sloth up", again)
        raise
    return (yield from await_pools(cluster, [pool for pool in after.pools if pool.upgrading]))


def _require_upgraded_nodes(cluster: Cluster) -> None:
    for pool in current_layout(cluster).staying:
        if old := list_outdated_nodes(cluster.members, pool):
            raise KubernetesError(
                "managed/nodes-late",
                f"the cloud reports {pool.version} for pool {pool.name}, but these nodes are older: {', '.join(old)}",
                detail="replace the pool, or finish its upgrade in the cloud's console; then `sloth upgrade apply --resume`\n"
                f"{REPLACING_DELETES}",
                hint=f"sloth up --replace {pool.pool}",
            )


def _describe_blocking_budgets(cluster: Cluster) -> Generator[PhaseRequest, Any, str]:
    """Return a text that names the disruption budgets that allow no eviction. The cloud only says that an eviction failed."""
    try:
        seen: Inspection = yield build_api_request("read budgets", None, cluster, inspect_through_api, changes=False)
    except (ConnectError, KubernetesError):
        return ""
    tight = [each.name for each in seen.budgets if each.expected and not each.allowed]
    return f"; disruption budgets allow no eviction: {', '.join(tight)}" if tight else ""


def _with_finished_upgrade(record: Record, minor: str) -> Record:
    """Return the state after a finished upgrade. Only the version of the saved spec changes, as no other edit was applied."""
    spec = record.document["spec"]
    spec = {**spec, "kubernetes": {**spec["kubernetes"], "version": minor}}
    return replace(record, upgrade={}, document={**record.document, "spec": spec})
