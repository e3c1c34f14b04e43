"""`sloth backup list`: list the backups at the backup location, whether they are usable or not."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand

Ranges = Annotated[bool, typer.Option("--ranges", help="List the times to which each database can be restored instead.")]


def register(group: typer.Typer) -> None:
    """Register the subcommand."""

    @subcommand(group, "list")
    def list_(options: Options, *, ranges: Ranges = False) -> Outcome:
        """List the backups. Asks no node."""
        from sloth.operations.backup.action_list import list_backups

        return list_backups(options, ranges=ranges)
