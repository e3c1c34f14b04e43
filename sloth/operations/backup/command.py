"""`sloth backup`: encrypted backups of the control plane, and restores. Each subcommand has its own module."""

from __future__ import annotations

import typer

from sloth.operations.backup import (
    command_create,
    command_drill,
    command_list,
    command_prune,
    command_restore,
    command_schedule,
    command_show,
    command_verify,
)


def register(group: typer.Typer) -> None:
    """Register the subcommands, in the order of `sloth backup --help`."""
    checking = (command_list, command_show, command_verify, command_drill)
    for module in (command_create, *checking, command_restore, command_schedule, command_prune):
        module.register(group)
