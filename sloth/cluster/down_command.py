"""Defines the `sloth down` command, which deletes the cluster and checks that nothing is left."""

from __future__ import annotations

from functools import partial
from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import SummaryFile, subcommand
from sloth.runtime.destructive_command_dry_run import refuse_summary_in_dry_run, run_destructive
from sloth.runtime.shared_cli_flags import AllowDataLoss, DryRun, yes_flag

Yes = Annotated[bool, yes_flag("Do not ask for the cluster's name.")]
Forget = Annotated[
    bool, typer.Option("--forget-backups", help="Also delete the key of its backups, or the snapshots of a managed cluster.")
]
KeepAddresses = Annotated[
    bool, typer.Option("--keep-addresses", help="Leave the addresses of pools with keepAddresses for the next cluster.")
]
Force = Annotated[
    bool,
    typer.Option(
        "--force", help="Even if its API is unreachable, its state is lost or outdated, or Crossplane manages resources."
    ),
]


def register(app: typer.Typer) -> None:
    """Register the command."""

    @subcommand(app, "down")
    def down(
        options: Options,
        *,
        yes: Yes = False,
        forget_backups: Forget = False,
        keep_addresses: KeepAddresses = False,
        force: Force = False,
        dry_run: DryRun = False,
        allow_data_loss: AllowDataLoss = False,
        summary: SummaryFile = None,
    ) -> Outcome:
        """Delete the cluster with all machines, networks and volumes, and report what is left. Backups stay usable."""
        from sloth.cluster.delete_cluster import take_down

        refuse_summary_in_dry_run(summary, dry_run=dry_run)
        lists_all = dry_run or allow_data_loss
        work = partial(
            take_down,
            yes=yes and not lists_all,
            forget_backups=forget_backups,
            keep_addresses=keep_addresses,
            force=force,
            summary=summary,
        )
        return run_destructive(options, work, dry_run=dry_run, accepted=allow_data_loss)
