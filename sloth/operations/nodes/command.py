"""`sloth nodes list`."""

from __future__ import annotations

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.operations.nodes import (
    command_add_remove,
    command_cordon_drain_reboot,
    command_exec,
    command_invite_host,
    command_update_os,
)
from sloth.runtime.cli_command import subcommand


def register(group: typer.Typer) -> None:

    @subcommand(group, "list")
    def list_(options: Options) -> Outcome:
        """List the nodes with role, provider, addresses and machine. Asks the providers, not the nodes."""
        from sloth.operations.nodes.action_list import list_nodes

        return list_nodes(options)

    for module in (command_add_remove, command_invite_host, command_cordon_drain_reboot, command_update_os, command_exec):
        module.register(group)
