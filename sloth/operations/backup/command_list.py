"""`sloth backup list`: the backups at their place, usable or not."""

from __future__ import annotations

import typer

from sloth.model.options import Options, Outcome
from sloth.runtime.command import verb


def register(group: typer.Typer) -> None:
    """Add the verb."""

    @verb(group, "list")
    def list_(options: Options) -> Outcome:
        """List the backups. Asks no node."""
        from sloth.operations.backup.action_list import list_backups

        return list_backups(options)
