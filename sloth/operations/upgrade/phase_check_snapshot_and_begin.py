"""Phase: stop at blockers, save an etcd snapshot, and record the upgrade."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import Advises, BlocksUpgrades, BringsComponents, HasEtcd
from sloth.errors import KubernetesError
from sloth.etcd.upgrade_path_rules import get_required_etcd_version
from sloth.k3s_family.cis_hardening import list_hardening_warnings
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.finding import Finding
from sloth.model.phase_and_request_types import PhaseRun, Say, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.model.severity import Severity
from sloth.operations.upgrade.addon_compatibility import check_unsupported_addons, check_untested_addons
from sloth.operations.upgrade.check_removed_settings import check_removed_settings
from sloth.operations.upgrade.checks import run_upgrade_checks
from sloth.operations.upgrade.etcd_plan import plan_etcd
from sloth.operations.upgrade.halt_on_failure import RESUME
from sloth.operations.upgrade.phase_inspect import read_inspection, require_working_server
from sloth.phases.check_state_has_encryption_keys import refuse_unknown_keys
from sloth.phases.fetch_running_etcd_version import fetch_etcd
from sloth.phases.kubernetes.etcd_quorum_guard import guard_restart, save_snapshot
from sloth.phases.nodes.rolling.build_preflight_findings import build_blocker, build_warning
from sloth.phases.nodes.rolling.preflight_checks import (
    check_pool_limits,
    list_unavailable_nodes,
    list_unreachable_workers,
    map_server_addresses,
)


@dataclass(frozen=True)
class BeginUpgrade:
    """A phase that checks and records an upgrade to `cluster.version`.

    The etcd snapshot is saved only before the first change.
    """

    distribution: Distribution
    now: Callable[[], float] = field(default=time.time, repr=False)
    title: str = "Check before the upgrade"
    by: str = ""  # a command that may resume it unasked, until a person takes it over

    def run(self, cluster: Cluster) -> PhaseRun:
        """Run the checks, save a snapshot, and record the upgrade. Raises KubernetesError `upgrade/blocked` with all blockers."""
        refuse_unknown_keys(cluster)
        found = check_cluster_for_upgrade(self.distribution, cluster, self.now())
        refuse_blocked_upgrade([each for each in found if each.severity == Severity.CRITICAL], cluster.version)
        for each in found:
            yield Say(text=each.summary, warning=each.severity == Severity.WARNING and each.code != "snapshot")
        etcd = plan_etcd(self.distribution, cluster)
        if etcd.text:
            yield Say(text=etcd.text)
        for version in (*etcd.route, etcd.target) if etcd.target else ():  # what a mirror lacks is told before any change
            cluster = yield from fetch_etcd(cluster, {cluster.version: version})
        if cluster.record.upgrade:
            resumed = {key: value for key, value in cluster.record.upgrade.items() if key != "by" or self.by}
            resumed["to"] = cluster.version
            return replace(cluster, record=(yield UpdateRecord(change=lambda record: replace(record, upgrade=resumed))))
        server = require_working_server(cluster)
        if isinstance(self.distribution, HasEtcd):
            yield from guard_restart(self.distribution, cluster, server, None, then=RESUME)
            yield from save_snapshot(self.distribution.etcd_access(), server, "before-upgrade")
        view = read_inspection(cluster)
        upgrade = {
            "to": cluster.version,
            "from": cluster.record.kubernetes_version,
            "failing": len(view.failing),
            "workloads": len(view.workloads),
            **({"by": self.by} if self.by else {}),
        }

        def begin(record: Record) -> Record:
            return replace(record, upgrade=upgrade).with_components(cluster.version, cluster.delivery.components)

        return replace(cluster, record=(yield UpdateRecord(change=begin)))


def check_cluster_for_upgrade(distribution: Distribution, cluster: Cluster, now: float) -> list[Finding]:
    """Run all pre-upgrade checks on the cluster, and return the findings. `cluster.version` is the target version."""
    brings = distribution.components if isinstance(distribution, BringsComponents) else lambda _: {}
    found = run_upgrade_checks(
        read_inspection(cluster),
        names=map_server_addresses(cluster),
        silent=list_unavailable_nodes(cluster),
        waiting=list_unreachable_workers(cluster),
        running=cluster.record.kubernetes_version,
        target=cluster.version,
        now=now,
        unit=distribution.kubelet_unit("control-plane"),
        components=brings(cluster.record.kubernetes_version),
        after=brings(cluster.version),
    )
    if len(cluster.record.leases) == 1:
        found.append(build_warning("disruption", "the only node keeps its pods, which may restart", "choose a quiet hour"))
    etcd = plan_etcd(distribution, cluster)
    found += etcd.findings
    found += check_removed_settings(cluster, etcd.target or get_required_etcd_version(distribution.needs(cluster.version)))
    blockers = distribution.blockers(cluster) if isinstance(distribution, BlocksUpgrades) else ()
    found += [build_blocker("distribution", text, hint) for text, hint in blockers]
    found += [build_warning("distribution", text, "sloth scan") for text in list_hardening_warnings(cluster)]
    advice = distribution.advice(cluster) if isinstance(distribution, Advises) else ()
    found += check_unsupported_addons(cluster.record.addons, cluster.version)
    found += check_untested_addons(cluster.record.addons, cluster.record.kubernetes_version, cluster.version)
    found += [
        *check_pool_limits(cluster, read_inspection(cluster)),
        *(build_warning("distribution", text, hint) for text, hint in advice),
    ]
    return sorted(found, key=lambda finding: finding.severity != Severity.CRITICAL)


def refuse_blocked_upgrade(found: Sequence[Finding], target: str) -> None:
    """Raise KubernetesError if anything blocks."""
    if found:
        raise KubernetesError(
            "upgrade/blocked",
            f"the upgrade to {target} was not started: {found[0].summary}"
            + (f" (and {len(found) - 1} more)" if len(found) > 1 else ""),
            detail="\n".join(f"{each.code}: {each.summary}\n  → {each.hint}" for each in found) if found[1:] else found[0].hint,
            hint="sloth upgrade plan",
        )
