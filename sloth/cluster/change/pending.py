"""Adds requests to the pending change that is saved in the state, and removes the completed parts.

All functions are pure.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import replace

from sloth.cluster.change.request import Request
from sloth.errors import UsageError
from sloth.model.pending_change import PendingChange
from sloth.model.plan import Plan
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.phases.find_control_plane_node import require_recorded
from sloth.phases.nodes.leave_check import mark_leaving
from sloth.phases.plan_node_changes import plan_node_changes, with_pool_counts


def is_repeated_command(record: Record, command: str) -> bool:
    """Return whether an earlier run of this command is unfinished."""
    return record.goal is not None and command in record.goal.commands


def without_deleted_nodes(request: Request, record: Record) -> Request:
    """Return the request without the nodes that an earlier, interrupted run of the same command has already deleted."""
    if record.goal is None or request.is_scaling or not is_repeated_command(record, request.command):
        return request
    old = {lease.name for lease in record.leases}.difference(record.goal.add)
    return replace(
        request,
        remove=[name for name in request.remove if name in old],
        replace=[name for name in request.replace if name in old],
    )


def with_request(spec: ClusterSpec, record: Record, request: Request) -> Record:
    """Return the state with the request added to its pending change. Raises UsageError or ConfigError."""
    pending = record.goal or PendingChange()
    recorded = {lease.name for lease in record.leases}
    # A node that was deleted but not recreated may appear only in the spec.
    missing = [name for name in request.replace if name not in recorded and name in plan_node_changes(spec, record).add]
    require_recorded(record, [name for name in request.named if name not in missing])
    _refuse_removing_successors(record, request.remove)
    replaced = [name for name in request.replace if name in recorded]
    pending = replace(
        pending,
        commands=_union(pending.commands, [request.command]),
        add=_union(_exclude(pending.add, request.named), [*missing, *(lease.name for lease in request.add)]),
        remove=_union(_exclude(pending.remove, replaced), request.remove),
        replace=_union(_exclude(pending.replace, request.remove), replaced),
        spares={spare: node for spare, node in pending.spares.items() if node not in request.remove},
        counts={**pending.counts, **request.counts},
        is_edit_pending=request.edit is not None or (pending.is_edit_pending and request.is_repair),
    )
    record = replace(record, goal=_with_replacement_order(pending, request, replaced))
    if request.add:
        order = {pool.name: index for index, pool in enumerate(spec.pools)}  # the same order that `up` uses
        leases = sorted((*record.leases, *request.add), key=lambda lease: (order.get(lease.pool, len(order)), lease.ordinal))
        record = replace(record, leases=tuple(leases))
    if request.order == "add-first":
        return with_successors(spec, record, request.remove)
    return mark_leaving(record, request.remove)


def _with_replacement_order(goal: PendingChange, request: Request, replaced: Sequence[str]) -> PendingChange:
    remove_first, keep_volumes = _exclude(goal.remove_first, request.named), _exclude(goal.keep_volumes, request.named)
    # Save the order, so that an `up` that resumes this change does not create a spare node either.
    if request.order == "remove-first" or request.is_repair:
        remove_first = _union(remove_first, goal.replace if request.finishes_pending_change else replaced)
    elif request.order == "keep-volumes":
        keep_volumes = _union(keep_volumes, replaced)
    return replace(goal, remove_first=remove_first, keep_volumes=keep_volumes)


def _refuse_removing_successors(record: Record, names: Sequence[str]) -> None:
    """Raise UsageError if a node in `names` is the successor of a leaving node, because both nodes would be removed."""
    spares = record.goal.spares if record.goal else {}
    pairs = [(new, old) for old, node in record.nodes.items() if node.leaving for new in node.successors]
    pairs += [*spares.items(), *((node, spare) for spare, node in spares.items())]
    for new, old in pairs:
        if new in names and old not in names and record.node(old).joined and not record.node(new).leaving:
            summary = f"{new} takes the place of {old}, so both would go: nothing was changed"
            raise UsageError("plan/node-awaited", summary, where=new, hint=f"sloth nodes uncordon {old}")


def with_successors(spec: ClusterSpec, record: Record, names: Sequence[str]) -> Record:
    """Mark these nodes as leaving, and reserve the names of their successors. Raises ConfigError."""
    sizes = Counter(
        lease.pool for lease in plan_node_changes(spec, record).leases
    )  # without these counts, an autoscaled pool would shrink
    record = mark_leaving(record, names)
    return with_plan(record, plan_node_changes(with_pool_counts(spec, sizes), record))


def with_plan(record: Record, nodes: Plan) -> Record:
    """Return the state with the nodes that this plan adds and removes recorded in its pending change."""
    pending = record.goal or PendingChange()
    going = _exclude([lease.name for lease in nodes.remove], pending.replace)
    return replace(record, goal=replace(pending, add=_union(pending.add, nodes.add), remove=_union(pending.remove, going)))


def without_request(record: Record, request: Request) -> Record:
    """Return the state with the completed request removed from its pending change.

    The goal is kept only for nodes that are still waiting, and for work that a repair left unfinished.
    """
    pending = record.goal
    if pending is None:
        return record
    remove = tuple(name for name in pending.remove if record.node(name).leaving or record.node(name).successors)
    waiting = {*remove, *pending.replace, *pending.spares.values()}
    others = _exclude(pending.commands, [request.command])
    is_partial = request.is_repair or bool(request.targets)
    if not (waiting or pending.document or (is_partial and others)):
        return replace(record, goal=None)
    commands = others if others and waiting.isdisjoint(request.named) else pending.commands
    return replace(record, goal=replace(pending, commands=commands, remove=remove))


def _union(names: Iterable[str], more: Iterable[str]) -> tuple[str, ...]:
    return tuple(dict.fromkeys([*names, *more]))


def _exclude(names: Iterable[str], dropped: Sequence[str]) -> tuple[str, ...]:
    return tuple(name for name in names if name not in dropped)
