"""Implements `sloth mesh status` and `sloth mesh check`."""

from __future__ import annotations

import time
from dataclasses import replace
from typing import Any

from sloth.add_options_to_hints import add_selection_options
from sloth.errors import ManyErrors, SlothError
from sloth.health.cluster_link_checks import check_links, list_links
from sloth.health.mesh import check_mesh, iter_pair_rows
from sloth.health.mesh_clients import check_clients, list_clients
from sloth.health.run_rules_and_report import Report
from sloth.managed.unsupported_commands import NO_MESH
from sloth.model.command_preconditions import READING, Command
from sloth.model.common_command_options import Options, Outcome
from sloth.model.phase_and_request_types import Phase
from sloth.operations.mesh import format_command_output
from sloth.operations.mesh.query_and_test_peer_phases import Checked, CheckPairs, QueryPeers
from sloth.phases.collect_health_data import build_health_view
from sloth.phases.find_machines import Survey
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.run_context import run_context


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
    return Outcome("MeshStatus", data=data, text=format_command_output.format_status(data))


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
    return Outcome(
        "MeshCheck",
        data=data,
        text=format_command_output.format_check(data),
        exit=errors[0].exit if errors else 0,
        failure=failure,
    )
