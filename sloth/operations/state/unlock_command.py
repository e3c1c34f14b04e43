"""`sloth unlock`: release a dead run's lock."""

from __future__ import annotations

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand


def register(app: typer.Typer) -> None:
    """Add the `sloth unlock` command."""

    @subcommand(app, "unlock")
    def unlock(options: Options) -> Outcome:
        """Release the lock of a dead run. Refused while its owner is alive."""
        from sloth.operations.state.actions import unlock_cluster

        return unlock_cluster(options)
