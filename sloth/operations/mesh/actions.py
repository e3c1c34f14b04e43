"""Implements `sloth mesh status` and `sloth mesh check`."""

from __future__ import annotations

import time
from dataclasses import replace
from typing import Any

from sloth.errors import ManyErrors, SlothError
from sloth.health.links import check_links, list_links
from sloth.health.mesh import check_mesh, iter_pair_rows
from sloth.health.mesh_clients import check_clients, list_clients
from sloth.health.report import Report
from sloth.hints import add_selection_options
from sloth.managed.unsupported_commands import NO_MESH
from sloth.model.command_needs import READING, Command
from sloth.model.options import Options, Outcome
from sloth.model.phase import Phase
from sloth.operations.mesh import table
from sloth.operations.mesh.phases import Checked, CheckPairs, QueryPeers
from sloth.phases.connect import Connect
from sloth.phases.find_machines import Survey
from sloth.phases.health_probe import build_health_view
from sloth.runtime.context import run_context
from sloth.runtime.spec import load_selected_spec


def show_status(options: Options) -> Outcome:
    """Ask every node about its peers. Raises SlothError."""
    with run_context(
        options, load_selected_spec(options), Command("mesh-status", READING, on_managed=NO_MESH), lock=False
    ) as context:
        tools = context.tools
        phases: list[Phase] = [Survey(), Connect(tools.login_for, rotate=False), QueryPeers()]
        cluster = context.run(phases, context.cluster(as_recorded=True))
    view = build_health_view(cluster, tools.distribution, time.time())
    problems = Report(findings=[finding for rule in (check_mesh, check_links, check_clients) for finding in rule(view)]).problems
    data = {
        "cluster": cluster.spec.name,
        "relays": list(cluster.record.mesh_relays),
        "pairs": list(iter_pair_rows(view)),
        "not_asked": [name for name in view.names if not view.answered(name)],
        "links": list_links(view),
        "clients": list_clients(view),
        "findings": [replace(finding, hint=add_selection_options(finding.hint, options)).as_dict() for finding in problems],
    }
    return Outcome("MeshStatus", data=data, text=table.format_status(data))


def check_pairs(options: Options, node: str = "") -> Outcome:
    """Test all pairs, or those of one node, with full-size packets. Raises SlothError."""
    rows: list[dict[str, Any]] = []
    errors: list[SlothError] = []

    def keep(checked: Checked) -> None:
        rows.extend(checked.rows)
        errors.extend(checked.errors)

    with run_context(
        options, load_selected_spec(options), Command("mesh-check", READING, on_managed=NO_MESH), lock=False
    ) as context:
        phases: list[Phase] = [Survey(), Connect(context.tools.login_for, rotate=False), CheckPairs(node, keep)]
        cluster = context.run(phases, context.cluster(as_recorded=True))
    data = {"cluster": cluster.spec.name, "pairs": rows}
    failure = ManyErrors("the mesh has problems", errors) if errors[1:] else next(iter(errors), None)
    return Outcome("MeshCheck", data=data, text=table.format_check(data), exit=errors[0].exit if errors else 0, failure=failure)
