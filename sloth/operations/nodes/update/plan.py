"""Decides which nodes are updated in which order, and finds the problems that block the update."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from sloth.errors import KubernetesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.finding import Finding
from sloth.model.os_updates import UpdateProgress, Updates
from sloth.model.overridable_refusal import Waiver
from sloth.model.severity import Severity
from sloth.operations.nodes.update.phase_inspect import FindUpdates
from sloth.phases.kubernetes.etcd_quorum_guard import MIN_REDUNDANT_MEMBERS
from sloth.phases.nodes.rolling.build_preflight_findings import build_blocker, build_warning
from sloth.phases.nodes.rolling.preflight_checks import (
    check_budgets,
    check_nodes,
    check_pool_limits,
    list_unavailable_nodes,
    list_unreachable_workers,
    map_pool_limits,
    map_server_addresses,
)
from sloth.phases.nodes.rolling.split_into_batches import RolloutSettings, compute_batch_size, split_into_batches


@dataclass(frozen=True, kw_only=True)
class UpdatePlan:
    """The updates, the order of the batches and the findings for one run of `sloth nodes update`."""

    updates: Mapping[str, Updates]
    order: Sequence[tuple[str, ...]]
    findings: Sequence[Finding]
    outage: Sequence[str]  # control-plane nodes whose reboot would stop the API
    progress: UpdateProgress

    @property
    def blockers(self) -> list[Finding]:
        return [finding for finding in self.findings if finding.severity == Severity.CRITICAL]


def plan_update(cluster: Cluster, found: FindUpdates, pace: RolloutSettings) -> UpdatePlan:
    """Plan a new update, or the rest of an unfinished one."""
    overview = found.overview
    new = UpdateProgress(note=found.note, remaining=(), failing=len(overview.failing), workloads=len(overview.workloads))
    progress = cluster.record.update or new
    begun = tuple(name for name in found.names if name in progress.begun)
    with_work = [name for name in found.names if found.updates.get(name, Updates()).has_work]
    servers = [lease.name for lease in cluster.record.leases if lease.role == "control-plane"]
    waiting = [name for name in with_work if name not in begun]

    # Workers go first: a kernel that does not boot then costs one worker, and no etcd member.
    order = [begun] if begun else []
    pace = replace(pace, canary=pace.canary and not begun)
    order += _group_workers(cluster, found, [name for name in waiting if name not in servers], pace)
    order += [(name,) for name in waiting if name in servers]

    findings = _check_nodes(cluster, found, needed={*found.names, *servers} - _list_ignorable_servers(cluster, found))
    if with_work:
        findings += _check_disruption(cluster, found)
    return UpdatePlan(
        updates=found.updates,
        order=order,
        findings=findings,
        outage=[name for name in with_work if name in servers and len(servers) < MIN_REDUNDANT_MEMBERS],
        progress=replace(progress, remaining=(*begun, *waiting), begun=begun),
    )


def _list_ignorable_servers(cluster: Cluster, found: FindUpdates) -> set[str]:
    """Return the unreachable control-plane nodes if only workers are updated, because no etcd member stops in that case."""
    workers = {lease.name for lease in cluster.record.leases if lease.role == "worker"}
    return set(cluster.silent) - workers if workers.issuperset(found.names) else set()


def _group_workers(cluster: Cluster, found: FindUpdates, workers: Sequence[str], pace: RolloutSettings) -> list[tuple[str, ...]]:
    def is_poor_canary(name: str) -> bool:
        node = found.overview.nodes.get(name)
        return node is None or node.cordoned or not found.updates[name].packages

    batch = str(compute_batch_size(pace.batch, len(cluster.workers)))
    limits = map_pool_limits(cluster, found.overview)
    return split_into_batches(sorted(workers, key=is_poor_canary), len(workers), batch, canary=pace.canary, pools=limits)


def _check_nodes(cluster: Cluster, found: FindUpdates, needed: set[str]) -> list[Finding]:
    """Check the nodes in `needed`. Other unreachable workers only count against the limits of their pools."""
    recorded = {name: address for name, address in map_server_addresses(cluster).items() if name in needed}
    nodes = {name: node for name, node in found.overview.nodes.items() if name in needed}
    for name in cluster.record.update.begun if cluster.record.update else ():
        if name in nodes:  # it may still be booting; the health gate judges it
            nodes[name] = replace(nodes[name], ready=True)
    begun = cluster.record.update.begun if cluster.record.update else ()
    waiting = [
        name for name in list_unreachable_workers(cluster) if name not in begun
    ]  # one that did not come back halts the update
    unit = found.distribution.kubelet_unit("control-plane")
    missing = found.overview.missing_copies if any(updates.has_work for updates in found.updates.values()) else ()
    findings = check_nodes(
        replace(found.overview, nodes=nodes, missing_copies=missing), recorded, list_unavailable_nodes(cluster), unit, waiting
    )
    for name, updates in found.updates.items():
        if updates.error:
            findings.append(
                build_blocker("packages", f"{name}: {updates.error}", f"sloth ssh {name} -- apt-get --simulate upgrade")
            )
    return findings


def _check_disruption(cluster: Cluster, found: FindUpdates) -> list[Finding]:
    findings = [*check_budgets(found.overview.budgets, found.overview.idle_budgets), *check_pool_limits(cluster, found.overview)]
    if len(cluster.record.leases) == 1:
        findings.append(build_warning("disruption", "workloads are down if the only node reboots", "choose a quiet hour"))
    return findings


def refuse_unsafe_update(plan: UpdatePlan, *, accept_outage: bool) -> None:
    """Raise KubernetesError if something blocks, or if the API may stop without the user's consent."""
    if plan.blockers:
        raise KubernetesError(
            "update/blocked",
            f"no node was updated: {plan.blockers[0].summary}",
            detail="\n".join(f"{finding.code}: {finding.summary}\n  → {finding.hint}" for finding in plan.blockers),
            hint="sloth nodes update --dry-run",
        )
    # Only the installation shows whether a node needs a reboot, and that is too late to ask.
    if plan.outage and not accept_outage:
        raise KubernetesError(
            "etcd/quorum",
            f"cannot update {', '.join(plan.outage)}: the API would be down during a reboot",
            detail=f"the cluster has fewer than {MIN_REDUNDANT_MEMBERS} control-plane nodes; --role worker leaves them out",
            where=plan.outage[0],
            hint="add --accept-outage",
        ).with_waiver(Waiver("--accept-outage", f"The API is down during a reboot of {' or '.join(plan.outage)}. Accept that?"))
