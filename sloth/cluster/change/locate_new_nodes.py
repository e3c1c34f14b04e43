"""Determines the locations of a change's new nodes before any old node is removed."""

from __future__ import annotations

from dataclasses import replace

from sloth.clouds.inherit_predecessor_location import read_location
from sloth.cluster.change.planning import Change
from sloth.model.plan import Plan
from sloth.phases.machines.choose_cloud_placements import LocateSuccessors
from sloth.runtime.run_context import RunContext


def locate_new_nodes(context: RunContext, change: Change) -> dict[str, str]:
    """Map each cloud node that has not joined yet to its location.

    Raises ConfigError if the cloud cannot supply a machine for such a node.
    """
    # Treat all batches as one, so that each cloud is queried only once.
    record, final = change.turns[0].record, change.turns[-1].plan.leases
    names = {lease.name for lease in final}
    unjoined = [lease for lease in final if not record.node(lease.name).joined]
    made = {lease.name: read_location(record, lease) for lease in unjoined if record.node(lease.name).host_keys}
    new = {lease.name for lease in unjoined if lease.name not in made} | names.intersection(change.going)
    phase = LocateSuccessors(new)
    if new:
        plan = Plan(leases=final, remove=tuple(lease for lease in record.leases if lease.name not in names))
        saved = context.record
        context.run([phase], replace(context.cluster(as_recorded=True), record=record, plan=plan))
        context.record = saved  # restore the state, because the user has not confirmed the change yet
    return made | phase.locations
