"""`sloth backup create`: an encrypted backup, made on a control-plane node and brought to its place."""

from __future__ import annotations

import typer

from sloth.model.options import Options, Outcome
from sloth.runtime.command import verb


def register(group: typer.Typer) -> None:
    """Add the verb."""

    @verb(group, "create")
    def create(options: Options) -> Outcome:
        """Create an encrypted backup of etcd and the cluster's keys."""
        from sloth.operations.backup.action_create import create_backup

        return create_backup(options)
