"""Implements `sloth nodes exec`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from sloth.errors import UsageError
from sloth.managed.unsupported_commands import NO_SHELL
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import INDEPENDENT, Command
from sloth.model.common_command_options import Options, Outcome
from sloth.model.node import Lease, Node
from sloth.phases.discovery import connect_phases
from sloth.phases.find_control_plane_node import require_running
from sloth.phases.find_machines import list_stopped_or_lost_nodes
from sloth.phases.run_command import CommandResult, RunCommand
from sloth.runtime.applied_spec import find_spec_with_dropped_hosts
from sloth.runtime.run_context import run_context
from sloth.runtime.warn_about_stopped_nodes import warn_about_stopped_nodes

EXEC = Command("nodes-exec", INDEPENDENT, on_managed=NO_SHELL, needs_distribution=False)


def exec_on_nodes(
    options: Options, text: str, chosen: tuple[str, Sequence[str], Sequence[str]], *, width: int = 64, seconds: float = 300.0
) -> Outcome:
    """Run shell text on nodes. `chosen` holds the role, pools and node names; an empty filter selects all. Raises SlothError."""
    with run_context(options, find_spec_with_dropped_hosts(options), EXEC) as context:
        phase = RunCommand(lambda cluster: select_nodes(cluster, *chosen), text, seconds=seconds, width=width)
        cluster = context.run([*connect_phases(context.tools), phase], context.cluster(as_recorded=True))
    rows = [_result_to_row(said) for said in phase.said]
    worst = max((said.exit for said in phase.said), default=0)
    data = {"cluster": cluster.spec.name, "nodes": rows, "worst": worst}
    role, pools, names = chosen
    left_out = [] if names else [lease for lease in list_stopped_or_lost_nodes(cluster) if _matches_filters(lease, role, pools)]
    return Outcome("NodesExec", data=data, exit=worst, warnings=warn_about_stopped_nodes(options, left_out))


def select_nodes(cluster: Cluster, role: str, pools: Sequence[str], names: Sequence[str]) -> list[Node]:
    """Running nodes that match all filters. Raises UsageError if one of `names` is not running, or none matches."""
    require_pools(cluster, pools)
    among = require_running(cluster, names) if names else list(cluster.nodes)
    fit = [node for node in among if _matches_filters(node.lease, role, pools)]
    if not fit:
        raise UsageError("usage/no-node", f"no running node of {cluster.spec.name} matches", hint="sloth nodes list")
    return fit


def _matches_filters(lease: Lease, role: str, pools: Sequence[str]) -> bool:
    return (not role or lease.role == role) and (not pools or lease.pool in pools)


def require_pools(cluster: Cluster, pools: Sequence[str]) -> None:
    """Raise UsageError for a pool without nodes."""
    known = {lease.pool for lease in cluster.record.leases}
    strange = [pool for pool in pools if pool not in known]
    if strange:
        raise UsageError(
            "usage/unknown-pool",
            f"{cluster.spec.name} has no nodes in pool {', '.join(strange)}",
            detail=f"pools with nodes: {', '.join(sorted(known)) or 'none'}",
            hint="sloth nodes list",
        )


def _result_to_row(result: CommandResult) -> dict[str, Any]:
    error = result.error.summary if result.error else ""
    return {"node": result.node, "exit": result.exit, "stdout": result.out, "stderr": result.err, "error": error}
