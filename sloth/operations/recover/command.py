"""`sloth recover`: find problems, show the repairs, and run them after a confirmation."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.shared_cli_flags import AllowDataLoss, dry_run_flag, yes_flag

Yes = Annotated[bool, yes_flag("Repair without a confirmation. Nodes are recreated only if named.")]
Replace = Annotated[
    list[str] | None,
    typer.Option(
        "--replace", metavar="NODE", help="Allow this node to be deleted and recreated; can be repeated.", show_default=False
    ),
]
DryRun = Annotated[bool, dry_run_flag("Show problems and the plan only.")]


def register(app: typer.Typer) -> None:
    """Add the verb."""

    @subcommand(app, "recover")
    def recover(
        options: Options,
        *,
        dry_run: DryRun = False,
        yes: Yes = False,
        replace: Replace = None,
        lose_volumes: AllowDataLoss = False,
    ) -> Outcome:
        """Find problems of a cluster, show the repairs, and run them after a confirmation."""
        from sloth.operations.recover.actions import recover_cluster

        return recover_cluster(options, dry_run=dry_run, yes=yes, to_replace=replace or (), lose_volumes=lose_volumes)
