"""Defines the `sloth offboard` command."""

from __future__ import annotations

from functools import partial
from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.destructive_command_dry_run import run_destructive
from sloth.runtime.shared_cli_flags import AllowDataLoss, DryRun, Yes

Name = Annotated[
    str | None,
    typer.Argument(
        metavar="[NAME]",
        help="The comment or fingerprint of the key in authorizedKeys; omit it if the spec no longer has the key.",
        show_default=False,
    ),
]


def register(app: typer.Typer) -> None:
    """Register the command."""

    @subcommand(app, "offboard")
    def offboard(
        options: Options,
        *,
        name: Name = None,
        yes: Yes = False,
        dry_run: DryRun = False,
        allow_data_loss: AllowDataLoss = False,
    ) -> Outcome:
        """Remove a colleague's SSH key, and replace the cluster's keys. Repeat the command to continue it."""
        from sloth.cli.offboard.run_colleague_removal import offboard

        work = partial(offboard, name=name, yes=yes and not dry_run)
        return run_destructive(options, work, dry_run=dry_run, accepted=allow_data_loss)
