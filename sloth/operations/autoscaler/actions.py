"""Implements `sloth autoscaler status`."""

from __future__ import annotations

from sloth.config.load import load_recorded_spec
from sloth.model.autoscaler_server_placement import is_autoscaler_served_on_nodes
from sloth.model.command_preconditions import LOOKUP
from sloth.model.common_command_options import Options, Outcome
from sloth.operations.autoscaler.prepare_state_and_pulumi import require_record
from sloth.operations.autoscaler.track_nodes_and_requests import Ledger
from sloth.runtime.load_spec_and_state import cluster_name, load_selected_spec, state_of
from sloth.runtime.run_context import run_context


def show_status(options: Options) -> Outcome:
    """List the autoscaled pools as recorded. Raises SlothError."""
    name = cluster_name(options)
    record = require_record(state_of(options, name), name)
    if is_autoscaler_served_on_nodes(load_recorded_spec(record.document).spec):  # they change their own copies of the state
        with run_context(options, load_selected_spec(options), LOOKUP, lock=False, quiet=True) as context:
            context.guard.ask_cluster()
            if not context.guard.has_seen_copy:
                options.user.warn("no control-plane node responds, so this list may be outdated")
        record = require_record(state_of(options, name), name)
    ledger = Ledger(load_recorded_spec(record.document).spec, record)
    rows, lines = [], []
    for pool in ledger.pools.values():
        nodes = {one.name: one.state.name.lower() for one in ledger.of(pool.name)}
        rows.append({"name": pool.name, "provider": pool.provider, "min": pool.count, "max": pool.most, "nodes": nodes})
        lines.append(f"{pool.name} at {pool.provider}: {ledger.target(pool.name)} (min {pool.count}, max {pool.most})")
        lines += [f"  {node}  {state}" for node, state in nodes.items()]
    text = "\n".join(lines) or f"{name} has no autoscaled pool"
    return Outcome("AutoscalerStatus", data={"cluster": name, "pools": rows}, text=text)
