"""`sloth nodes list`."""

from __future__ import annotations

import typer

from sloth.model.options import Options, Outcome
from sloth.operations.nodes import command_add_remove, command_exec, command_invite, command_maintenance, command_update
from sloth.runtime.command import subcommand


def register(group: typer.Typer) -> None:

    @subcommand(group, "list")
    def list_(options: Options) -> Outcome:
        """List the nodes with role, provider, addresses and machine. Asks the providers, not the nodes."""
        from sloth.operations.nodes.action_list import list_nodes

        return list_nodes(options)

    for module in (command_add_remove, command_invite, command_maintenance, command_update, command_exec):
        module.register(group)
