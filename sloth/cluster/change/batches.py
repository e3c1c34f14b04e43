"""Splits a pending change into batches. Each batch is one pass through the phases of `up`. All functions are pure."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace
from functools import reduce
from typing import Literal

from sloth.backup.query_node_volumes import list_kept_volumes
from sloth.cluster.change.pending import with_plan, with_successors
from sloth.cluster.change.request import Request
from sloth.model.pending_change import PendingChange
from sloth.model.plan import Plan
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.phases.nodes.leave_check import mark_leaving
from sloth.phases.plan_node_changes import is_node_in_spec, list_leaving_nodes, plan_node_changes, with_removal_order

# `converge`: make the nodes match the spec, with new nodes joining before old nodes leave.
# `take-out`: remove nodes so that new machines can reuse their names.
# `make-room`: remove all nodes that are due to leave, and change nothing else.
Kind = Literal["converge", "take-out", "make-room"]


@dataclass(frozen=True, kw_only=True)
class Batch:
    """A batch of nodes that are added and removed in one pass through the phases."""

    kind: Kind
    plan: Plan
    record: Record  # the expected state at the start of the batch
    spare_for: str = ""  # the node that leaves once the plan's single new node has taken over its work
    only_removes: bool = False  # whether the other nodes are left untouched

    @property
    def going(self) -> list[str]:
        """List the names of the nodes that this batch removes."""
        return [lease.name for lease in self.plan.remove]


def list_due_replacements(record: Record, request: Request) -> list[str]:
    """List the nodes that this run replaces.

    These are the nodes that the request names and the nodes whose replacement has started. A plain `up` also performs all other
    pending replacements.
    """
    pending = record.goal.replace if record.goal and not request.targets else ()
    if request.is_repair and record.goal:  # only the original command verifies the volume copies
        pending = tuple(name for name in pending if name not in record.goal.keep_volumes)
    return [name for name in pending if request.finishes_pending_change or name in request.replace or record.node(name).leaving]


def plan_batches(spec: ClusterSpec, record: Record, request: Request, ready: Collection[str]) -> list[Batch]:
    """Plan the batches that complete the pending change, taking down one `ready` node at a time. Raises ConfigError."""
    planner = _BatchPlanner(spec, record, request.is_repair)
    if request.order == "remove-first" and request.finishes_pending_change:
        planner.remove("make-room", [lease.name for lease in list_leaving_nodes(spec, record)])
    due = list_due_replacements(planner.record, request)
    planner.remove("take-out", [name for name in due if _must_leave_immediately(name, planner.record, ready)])
    is_dropped = any(not is_node_in_spec(spec, lease) for lease in record.leases if lease.name in due)
    if planner.turns or planner.goal.add or is_dropped or not due:  # finish half-done work before replacing the next node
        planner.converge()
    for name in due:
        planner.replace_node(name)
    return planner.turns


def plan_scaling(record: Record, request: Request) -> Batch:
    """Plan the single batch of an autoscaling request, which adds and removes only the requested nodes.

    Any other pending change is left to the command that started that change.
    """
    nodes = Plan(
        leases=tuple(lease for lease in record.leases if lease.name not in request.remove),
        add=tuple(lease.name for lease in request.add),
        remove=tuple(lease for lease in record.leases if lease.name in request.remove),
    )
    return Batch(kind="converge", plan=nodes, record=record)


def begin_batch(record: Record, batch: Batch) -> Record:
    """Return the state with this batch's nodes added to its pending change."""
    record = with_plan(record, batch.plan)
    if not batch.spare_for or record.goal is None:
        return record
    spares = {**record.goal.spares, batch.plan.add[0]: batch.spare_for}
    return mark_leaving(replace(record, goal=replace(record.goal, spares=spares)), [batch.spare_for])


def _must_leave_immediately(name: str, record: Record, ready: Collection[str]) -> bool:
    pending = record.goal or PendingChange()
    if name in pending.keep_volumes:  # the node's volume copies would become stale while other nodes are replaced
        return True
    if record.node(name).leaving:
        return name in pending.remove_first or name not in pending.spares.values()
    return name not in ready  # otherwise the other batches would wait in vain for this node


@dataclass
class _BatchPlanner:
    """Collects batches, and tracks the state that they would produce."""

    spec: ClusterSpec
    record: Record
    is_repair: bool
    turns: list[Batch] = field(default_factory=list)

    @property
    def goal(self) -> PendingChange:
        return self.record.goal or PendingChange()

    def replace_node(self, name: str) -> None:
        needs_spare = self.record.is_at_cloud(name) and name not in self.goal.remove_first and not self.is_repair
        if needs_spare and self._plan_nodes().changes:  # converge first, so that the spare is the only new node in its batch
            self.converge()
        if name not in self.goal.replace:  # an earlier batch has already removed the node
            return
        if needs_spare:
            self._add_batch(
                "converge", plan_node_changes(self.spec, with_successors(self.spec, self.record, [name])), spare_for=name
            )
        else:
            self.remove("take-out", [name])
        self.converge()

    def remove(self, kind: Kind, names: Sequence[str]) -> None:
        if not names:
            return
        leases = {lease.name: lease for lease in self.record.leases}
        unmade = [spare for spare, node in self.goal.spares.items() if node in names and not self.record.node(spare).joined]
        going = tuple(leases.pop(name) for name in (*unmade, *names) if name in leases)
        self._add_batch(kind, Plan(leases=tuple(leases.values()), keep=tuple(leases), remove=going))

    def converge(self) -> None:
        replaced = self.goal.replace
        self._add_batch("converge", self._plan_nodes())
        if self.goal.replace != replaced and self._plan_nodes().changes:  # a name has become free for its replacement machine
            self._add_batch("converge", self._plan_nodes())

    def _plan_nodes(self) -> Plan:
        return _plan_repair(self.spec, self.record) if self.is_repair else plan_node_changes(self.spec, self.record)

    def _add_batch(self, kind: Kind, nodes: Plan, spare_for: str = "") -> None:
        only_removes = kind == "make-room" or (
            kind == "take-out" and not all(is_node_in_spec(self.spec, x) for x in nodes.leases)
        )
        batch = Batch(kind=kind, plan=nodes, record=self.record, spare_for=spare_for, only_removes=only_removes)
        record = begin_batch(self.record, batch)
        self.turns.append(replace(batch, record=record))
        record = reduce(Record.without_node, batch.going, record)
        if not only_removes:
            record = record.with_nodes({lease.name: {"joined": True, "setup_pending": False} for lease in nodes.leases})
        self.record = replace(record, leases=nodes.leases)


def _plan_repair(spec: ClusterSpec, record: Record) -> Plan:
    """Plan the nodes for a repair, which follows the state instead of the spec.

    The plan keeps the recorded nodes, creates the nodes that the pending change has yet to add, and finishes started removals.
    """
    pending = record.goal or PendingChange()
    swapped = {lease for lease in record.leases if record.node(lease.name).successors or lease.name in pending.idle_spares}
    dropped = swapped.intersection(list_leaving_nodes(spec, record)) if swapped else set()
    going = tuple(lease for lease in record.leases if record.node(lease.name).leaving or lease in dropped)
    staying = [lease for lease in record.leases if lease not in going]
    with_copies = {kept.copy.node for kept in list_kept_volumes(record)}  # only the original command recreates these nodes
    awaited = set(pending.add) - {lease.name for lease in record.leases} - with_copies
    new = [lease for lease in plan_node_changes(spec, record).leases if lease.name in awaited] if awaited else []
    nodes = Plan(
        leases=(*staying, *new),
        add=tuple(lease.name for lease in new),
        keep=tuple(lease.name for lease in staying),
        remove=going,
    )
    return with_removal_order(nodes, record)
