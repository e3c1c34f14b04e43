"""Reviews a change of nodes before it starts: runs the safety checks and lists the expected data loss and downtime."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace

from sloth.addon_manager.select_and_order_addons import chosen
from sloth.cluster.back_up_replaced_node_volumes import plan_kept_volumes
from sloth.cluster.change.control_plane_move import require_intended_move, with_move_notice
from sloth.cluster.change.locate_new_nodes import locate_new_nodes
from sloth.cluster.change.planning import Change
from sloth.cluster.data_loss_consent import Consent, check_protections, compare_addons
from sloth.cluster.predict_plan_outages import list_removal_steps
from sloth.cluster.predict_volume_loss import Loss, refuse_data_loss, with_volume_moves
from sloth.cluster.replace_guard import RequireDirectRoute
from sloth.errors import KubernetesError
from sloth.model.addon_plan import AddonComparisons
from sloth.model.predicted_outage_types import Leave, NodeStep, Outages
from sloth.phases.discovery import connect_phases, find_server_phases
from sloth.phases.find_machines import Survey
from sloth.phases.machines.track_size_changes import CheckSizes
from sloth.phases.nodes.leave_check import LeaveCheck
from sloth.phases.nodes.zone_guard import describe_etcd_location_risk, refuse_stranded_disks
from sloth.runtime.check_addon_files import require_addon_paths
from sloth.runtime.create_provider_adapter import require_provider
from sloth.runtime.predict_workload_outages import predict_outages
from sloth.runtime.refuse_wrong_spec import enforce_protection
from sloth.runtime.run_context import RunContext


@dataclass(frozen=True, kw_only=True)
class Review:
    """The data loss and downtime that a change will cause."""

    loss: Loss
    outages: Outages | None = None  # None if no node removal needs confirmation
    compared: AddonComparisons | None = (
        None  # the differences between the spec's addons and the cluster; None if not compared yet
    )


@dataclass(frozen=True)
class Guard:
    """A check that can refuse a change."""

    check: Callable[[RunContext, Change], None]  # raises SlothError
    needs_api: bool = False


def review_change(context: RunContext, change: Change, consent: Consent) -> Review:
    """Run all guards, and then list the losses and outages. Raises SlothError."""
    require_intended_move(context, change.request, change.turns, yes=consent.yes)
    run_guards(context, change)
    warn_of_single_location(context, change)
    outages = _review_outages(context, change, consent)
    compares = consent.covers_addons and _has_work_before_addons(context, change)
    compared = compare_addons(context, change.request.silent) if compares else None
    loss = replace(_review_volumes(context, change, consent), addons=compared.losses if compared else {})
    return Review(loss=loss, outages=outages, compared=compared)


def warn_of_single_location(context: RunContext, change: Change) -> None:
    """Warn if the control plane will depend on one location."""
    if text := describe_etcd_location_risk(context.loaded.spec, change.before, change.turns[-1].plan.leases):
        context.warn(text)


def _review_volumes(context: RunContext, change: Change, consent: Consent) -> Loss:
    """List the volumes that will be lost, copied or moved. Raises SlothError."""
    # A repair may bring the API back, so the volumes can be unknown for now. The guard before the drain then stops at any volume
    # that was not listed.
    may_be_unknown = consent.allows_data_loss or (change.request.is_repair and not change.request.replace)
    loss = plan_kept_volumes(context, change.kept, change.going, keep=bool(change.kept), lose=may_be_unknown)
    if not change.request.is_scaling:
        _require_redundant_volumes(change, loss)
        return with_volume_moves(context, loss, [batch.plan for batch in change.turns])
    if loss.error:  # unlike other repairs, scaling cannot bring the API back
        raise loss.error
    loss = replace(loss, volumes=[*loss.volumes, *loss.rebuilt], rebuilt=())  # the autoscaler rebuilds nothing
    refuse_data_loss(loss)  # refuse before the prompt reads the backups, which the autoscaler may not be able to access
    return loss


def _require_redundant_volumes(change: Change, loss: Loss) -> None:
    """Refuse a removal whose drain would wait for a missing replica of a volume that the removal itself does not rebuild."""
    request = change.request
    if change.before.goal or not (request.replace or request.remove):
        return
    replaced = {volume.copy_of for volume in loss.rebuilt if volume.redundancy == "spare" and volume.claim != volume.copy_of}
    if needed := [volume for volume in loss.rebuilt if volume.redundancy == "serving" and volume.copy_of not in replaced]:
        from sloth.phases.await_and_rebuild_volume_copies import build_drain_refusal  # slow to import

        shortages = {volume.copy_of: f"{volume.copy_of} lacks a copy" for volume in needed}
        raise build_drain_refusal(sorted({volume.nodes[0] for volume in needed}), shortages)


def _review_outages(context: RunContext, change: Change, consent: Consent) -> Outages | None:
    """Predict the outages to show in the prompt.

    Raises SlothError if the cloud cannot supply a successor node, or if a disk would be left without a node.
    """
    is_agreed = consent.removals.issuperset(change.going)
    if is_agreed and (change.request.is_repair or not any(map(change.before.is_at_cloud, change.going))):
        return None
    outages = predict_outages(context, list_node_steps(context, change))
    refuse_stranded_disks(outages)
    return None if is_agreed else with_move_notice(context, change.turns, outages)


def run_guards(context: RunContext, change: Change, *, without_api: bool = False) -> None:
    """Run the guards and raise the first refusal. With `without_api`, skip the guards that need a working control plane."""
    for guard in GUARDS:
        if guard.needs_api and without_api:
            continue
        guard.check(context, change)


def _guard_spec_protect(context: RunContext, change: Change) -> None:
    # Removing nodes by editing the spec is allowed, because whoever edits the spec could also turn off `protect`.
    waiting = [name for name in change.replaced if not change.before.node(name).leaving]
    if change.request.replace or change.request.order == "add-first":
        enforce_protection(context.options, context.loaded, "nodes cannot be replaced")
    elif waiting:
        enforce_protection(
            context.options, context.loaded, f"a replacement cannot go on; `sloth nodes uncordon {' '.join(waiting)}` ends it"
        )
    elif change.request.remove and not change.request.is_scaling:
        enforce_protection(context.options, context.loaded, "nodes cannot be removed")


def _guard_providers(context: RunContext, change: Change) -> None:
    staying = {lease.name for lease in change.before.leases}.difference(change.going)
    leases = (*change.before.leases, *(lease for batch in change.turns for lease in batch.plan.leases))
    for provider in sorted({lease.provider for lease in leases if lease.name not in staying}):
        require_provider(context, provider)


def _guard_cloud_protections(context: RunContext, change: Change) -> None:
    check_protections(context, change.going)


def _guard_disk_sizes(context: RunContext, change: Change) -> None:
    names = [lease.name for lease in change.turns[-1].plan.leases if lease.name in change.replaced]
    if names and not change.request.is_repair:  # the check protects working servers, which a repair does not delete
        context.run([CheckSizes(names)], context.cluster(as_recorded=True))


def _guard_quorum(context: RunContext, change: Change) -> None:
    servers = {lease.name for lease in change.before.leases if lease.role == "control-plane"}
    # Removing a node by name does not start a stopped cluster, so such a removal is always checked.
    if servers.isdisjoint(change.going) and not change.request.remove:
        return
    if any(batch.plan.moving_server for batch in change.turns):  # etcd gets its new member before the run checks the removal
        return
    # A `converge` batch starts machines and opens firewalls, and then repeats this check before its first removal.
    may_fix = (change.turns[0].kind == "converge" and not change.request.named) or change.request.is_repair
    if may_fix and servers.difference(change.going) & context.run([Survey()], context.cluster(as_recorded=True)).stopped:
        return
    if may_fix and len(servers.intersection(change.turns[0].plan.later)) > 1:  # only the run itself can determine their order
        return
    check = LeaveCheck(context.tools.distribution, tuple(change.going))
    try:
        context.attempt([*find_server_phases(context.tools), check], context.cluster(as_recorded=True))
    except KubernetesError as error:
        if not (may_fix and error.code == "kubernetes/no-server"):
            raise


def _guard_routes_to_hosts(context: RunContext, change: Change) -> None:
    if change.replaced:
        context.run([*connect_phases(context.tools), RequireDirectRoute(change.replaced)], context.cluster(as_recorded=True))


def _guard_addon_paths(context: RunContext, change: Change) -> None:
    if not change.before.founded:  # check before creating machines that cost money
        require_addon_paths(context.loaded)


# `RemoveNodes` checks protections, quorum and volumes again before each drain.
GUARDS = (
    Guard(_guard_spec_protect),
    Guard(_guard_providers),
    Guard(_guard_cloud_protections),
    Guard(_guard_disk_sizes),
    Guard(_guard_quorum, needs_api=True),
    Guard(_guard_routes_to_hosts),
    Guard(_guard_addon_paths),
)


def list_node_steps(context: RunContext, change: Change) -> list[NodeStep]:
    """List the nodes that leave and join, in order, as input for predicting outages. Raises SlothError."""
    if not change.going:
        return []
    locations = locate_new_nodes(context, change)
    cluster = context.cluster(as_recorded=True)
    steps: list[NodeStep] = []
    for batch in change.turns:
        if batch.kind == "take-out":
            wipes = not set(batch.going).issubset(change.kept)
            steps.append(Leave(nodes=tuple(batch.going), returns=True, wipes=wipes, hands_over=wipes))
        else:
            steps += list_removal_steps(replace(cluster, record=batch.record, plan=batch.plan), locations)
    return steps


def _has_work_before_addons(context: RunContext, change: Change) -> bool:
    """Return whether the spec's addons must be compared with the cluster before the run starts.

    The early comparison is needed if the run would change the cluster before it compares the addons itself. That is the case for
    a running cluster with addons if the spec was edited, or if nodes are added or removed.
    """
    cluster = context.cluster(as_recorded=True)
    is_edited = context.record.document != dict(context.loaded.raw)
    has_addons = context.record.kubeconfig is not None and bool(context.record.addons or chosen(cluster.spec, cluster.version))
    return has_addons and (is_edited or any(batch.plan.changes for batch in change.turns))
