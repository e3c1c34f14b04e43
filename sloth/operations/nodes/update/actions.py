"""Implements `sloth nodes update`. Every function raises SlothError."""

from __future__ import annotations

import secrets
from dataclasses import replace
from typing import Any

from sloth import registry
from sloth.errors import KubernetesError, UsageError
from sloth.managed.unsupported_commands import NO_ABORT, NO_UPDATE, refuse_managed
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import INDEPENDENT, Command, Gate, UnfinishedWork
from sloth.model.common_command_options import Options, Outcome
from sloth.model.predicted_outage_types import list_rolling_steps
from sloth.model.text_formatting import pluralize
from sloth.operations.nodes.update.format_update_plan import describe_plan, plan_as_data
from sloth.operations.nodes.update.hold_kured_reboot_lock import UNLOCK_COMMAND, has_kured
from sloth.operations.nodes.update.options_and_node_selection import Request
from sloth.operations.nodes.update.phase_drain_update_reboot import DownloadUpdates, ForgetUpdate, UpdateNodes
from sloth.operations.nodes.update.phase_inspect import AwaitInterrupted, FindUpdates
from sloth.operations.nodes.update.plan import UpdatePlan, plan_update, refuse_unsafe_update
from sloth.operations.nodes.update.update_managed_pool_images import update_pools
from sloth.phases.discovery import connect_phases
from sloth.phases.find_control_plane_node import get_kubectl_command
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.phases.nodes.rolling.split_into_batches import RolloutSettings, resolve_rollout_settings
from sloth.phases.unreachable import mark_stopped_unreachable
from sloth.runtime.confirmation import confirm
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.predict_workload_outages import announce_outages, predict_outages
from sloth.runtime.run_context import RunContext, run_context
from sloth.runtime.skipped_nodes import with_unreachable_nodes

UPDATE_NODES = Command(
    "nodes-update",
    Gate(UnfinishedWork.NODES_MISSING | UnfinishedWork.AUTHORITIES | UnfinishedWork.TOKENS | UnfinishedWork.UPGRADE),
)


def update_nodes(options: Options, request: Request, *, yes: bool = False) -> Outcome:
    """Update the chosen nodes, or continue the unfinished update."""
    loaded = load_selected_spec(options)
    name = loaded.spec.name
    pace = resolve_rollout_settings(loaded.spec, canary=request.canary, batch=request.batch)
    service = registry.managed(loaded.spec.kubernetes.distribution)
    if service and service.updates_images:
        refuse_managed(loaded.spec, NO_UPDATE)
    with run_context(options, loaded, UPDATE_NODES, lock=not request.dry_run) as context:
        if context.is_managed:
            return update_pools(context, request, yes=yes)
        data: dict[str, Any] = {"cluster": name, "nodes": [], "order": [], "findings": [], "changed": [], "rebooted": []}
        if request.resume and not context.record.update:
            return Outcome("NodesUpdate", data=data, text=f"{name} has no unfinished update")
        cluster, plan = find_and_plan_updates(context, request, pace)
        outages = predict_outages(context, list_rolling_steps(plan.order))
        data |= {**plan_as_data(plan), "outage": outages.as_dict()}
        if request.dry_run:
            text = f"{describe_plan(plan)}\n{outages.text}".rstrip()
            return Outcome("NodesUpdate", data=data, text=text, exit=KubernetesError.exit if plan.blockers else 0)
        refuse_unsafe_update(plan, accept_outage=request.accept_outage)
        if not plan.order and not context.record.update:
            has_details = options.verbose or any(each.kept or each.error or each.reboot for each in plan.updates.values())
            text = describe_plan(plan) if has_details else f"{name}: nothing to install"
            return _report_unreachable_nodes(Outcome("NodesUpdate", data=data, text=text), cluster, request)
        options.user.notify(describe_plan(plan))
        preface = announce_outages(context, outages, asks=not yes)
        if not yes:
            nodes = pluralize(len(plan.progress.remaining), "node")
            confirm(options.user, f"{preface}Drain and update {nodes} of {name}, with a reboot where needed?")
        work = UpdateNodes(context.tools.distribution, context.tools.login_for, plan, request, pace)
        context.run([Connect(context.tools.login_for, rotate=False), DownloadUpdates(plan.updates), work], cluster)
        data |= {"changed": sorted(plan.progress.remaining), "rebooted": sorted(work.rebooted)}
        text = f"{name}: {pluralize(len(data['changed']), 'node')} updated, {len(work.rebooted)} rebooted"
        return _report_unreachable_nodes(Outcome("NodesUpdate", data=data, text=text), cluster, request)


def _report_unreachable_nodes(outcome: Outcome, cluster: Cluster, request: Request) -> Outcome:
    """Add the selected nodes that are unreachable to the outcome. `up` installs no updates, so they need this command again."""
    unreachable = {name: cluster.silent[name] for name in request.select(cluster) if name in cluster.silent}
    cluster = replace(cluster, silent=unreachable).with_waiting("its updates", unreachable)
    return with_unreachable_nodes(outcome, cluster, then=f"sloth nodes update {' '.join(unreachable)}")


def abort_update(options: Options, request: Request) -> Outcome:
    """Remove the unfinished update from the state. No node is contacted or changed."""
    if request != Request():
        summary = "--abort cannot be combined with nodes or with options of an update"
        raise UsageError("update/abort-alone", summary, hint="sloth nodes update --help")
    loaded = load_selected_spec(options)
    with run_context(options, loaded, Command("nodes-update-abort", INDEPENDENT, on_managed=NO_ABORT)) as context:
        progress = context.record.update
        data = {"cluster": loaded.spec.name, "interrupted": list(progress.begun) if progress else []}
        if not progress:
            return Outcome("NodesUpdateAbort", data=data, text=f"{loaded.spec.name} has no unfinished update")
        cluster = context.run([ForgetUpdate()], context.cluster(as_recorded=True))
    text = f"the update was given up; a cordon of {', '.join(progress.begun)} stays until `sloth nodes uncordon`"
    if has_kured(cluster):
        text += f"\nkured stays paused until the next update has finished, or: {UNLOCK_COMMAND}"
    return Outcome("NodesUpdateAbort", data=data, text=text)


def find_and_plan_updates(
    context: RunContext, request: Request, pace: RolloutSettings, note_prefix: str = "update"
) -> tuple[Cluster, UpdatePlan]:
    """Read the pending updates on the nodes, and plan a new update or the rest of the unfinished update."""
    tools = context.tools
    get_kubectl_command(tools.distribution)
    cluster = context.cluster(as_recorded=True)
    progress = cluster.record.update
    # `kubectl uncordon` leaves the note behind. With a fixed one, a later cordon of the user would pass for sloth's.
    note = progress.note if progress else f"{note_prefix}-{secrets.token_hex(4)}"
    found = FindUpdates(tools.distribution, request.select(cluster), note)
    phases = connect_phases(tools)
    if progress and not request.dry_run:
        phases.append(AwaitInterrupted(tools.login_for, progress.begun))
    cluster = context.run([*phases, Inspect(tools.distribution, lenient=True), found], cluster)
    cluster = mark_stopped_unreachable(cluster)
    return cluster, plan_update(cluster, found, pace)
