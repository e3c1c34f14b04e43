"""Collects the details that the plan display shows in addition to the plan's JSON: logins, spec edits and restarts."""

from __future__ import annotations

import re
from collections.abc import Collection

from sloth import registry
from sloth.cluster.autoscaling_notes import describe_credential_handover, list_changed_pools
from sloth.cluster.cost_estimate import describe_max_pool_cost
from sloth.cluster.dry_run import DryRunResult
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Machine
from sloth.model.plan import SERVER
from sloth.model.up_plan import Background, UpPlan
from sloth.node_setup.systemd_unit import list_restarted_units

_RESTART = re.compile(r"(?:restart (?:the )?|update the settings of )(.+?)(?: with .+)?")  # matches step titles


def collect_plan_details(found: DryRunResult) -> Background:
    """Collect the details from the results of a dry run, without querying any node."""
    cluster, plan = found.cluster, found.plan
    record = cluster.record
    is_new = not any(found.world.values()) if plan.managed else not record.founded
    joining = [x.node for x in plan.leases if not record.node(x.node).joined and cluster.answers(x.node)]
    if plan.targets:
        busy = {step.node for step in plan.steps}
        joining = [name for name in joining if name in busy]
    new = {*joining, *plan.mesh.new}
    leaving = {*plan.remove, *(x.node for x in plan.machines if x.kind == SERVER and x.action == "delete")}
    return Background(
        is_new=is_new,
        distribution=cluster.spec.kubernetes.distribution,
        mesh="Tailscale" if cluster.spec.mesh.kind == "tailscale" else "WireGuard",
        joining=joining,
        logins={x.name: _describe_login(x.machine) for x in cluster.nodes if x.name in new and x.machine.existing},
        leaving_hosts=[lease.name for lease in record.leases if lease.name in leaving and not lease.ordinal],
        installed_addons=tuple(record.addons),
        edits=() if is_new else found.edits,
        restarts=_list_restarts(cluster, plan, {*new, *leaving}),
        autoscaling=() if plan.managed else _describe_autoscaling(cluster),
        dependencies=found.dependencies,
    )


def _describe_autoscaling(cluster: Cluster) -> list[str]:
    costs = [describe_max_pool_cost(cluster.spec, pool) for pool in list_changed_pools(cluster.spec, cluster.record)]
    return [*costs, describe_credential_handover(cluster.spec, cluster.record)]


def _describe_login(machine: Machine) -> str:
    if not machine.address:
        return f"{machine.user}, by invitation"
    return f"{machine.user}@{machine.address}" + (f" port {machine.port}" if machine.port != 22 else "")


def _list_restarts(cluster: Cluster, plan: UpPlan, moving: Collection[str]) -> dict[str, list[str]]:
    titles: dict[str, list[str]] = {}
    for step in plan.steps:
        titles.setdefault(step.node, []).append(step.title)
    prepared = {step.node for step in plan.steps if step.phase == "Prepare hosts"}
    restarts = {}
    for node in cluster.nodes:
        if node.name in moving or node.name not in titles:
            continue
        services = [match[1] for title in titles[node.name] if (match := _RESTART.fullmatch(title))]
        if node.name in prepared:
            steps = registry.distribution(cluster.spec.kubernetes.distribution).prepare(node, cluster.at(node.name))
            services += list_restarted_units(steps, titles[node.name])
        restarts[node.name] = list(dict.fromkeys(services))
    return restarts
