"""Registers the commands that are in no group. A command of a group, such as `sloth app logs`, does not load them."""

from __future__ import annotations

import typer

from sloth.cli import (
    approve_assistant_plan,
    ask,
    conformance,
    explain_code_or_spec_field,
    forecast_cost_suggest_commands,
    init,
    kubeconfig,
    list_clusters,
    mcp,
    propose_and_reconcile_commands,
    security_scan_command,
    ssh,
    validate,
    web_ui_command,
)
from sloth.cli import help as help_command
from sloth.cli.offboard import command as offboard
from sloth.cluster import down_command as down
from sloth.cluster import plan_command as plan
from sloth.cluster import up_command as up
from sloth.operations.doctor import command as doctor
from sloth.operations.export import command as export
from sloth.operations.maintenance import command as maintain
from sloth.operations.outdated import command as outdated
from sloth.operations.power import command as power
from sloth.operations.recover import command as recover
from sloth.operations.state import unlock_command as unlock


def register(app: typer.Typer) -> None:
    """Add the commands."""
    for module in (
        init, validate, plan, up, recover, ssh, kubeconfig, export, down, doctor, unlock, explain_code_or_spec_field,
        help_command, list_clusters, power, maintain, offboard, outdated, propose_and_reconcile_commands, web_ui_command,
        conformance, ask, approve_assistant_plan, forecast_cost_suggest_commands, mcp, security_scan_command,
    ):  # fmt: skip
        module.register(app)
