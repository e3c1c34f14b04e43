"""`sloth addons outdated`, `upgrade`, `history` and `rollback`: the versions of installed addons."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.destructive_command_dry_run import run_destructive
from sloth.runtime.shared_cli_flags import AllowDataLoss, DryRun, RestoredSecrets, Yes

Name = Annotated[str, typer.Argument(metavar="NAME", help="An installed addon.")]
To = Annotated[str, typer.Option("--to", metavar="VERSION", help="Default: the newest for the cluster's Kubernetes version.")]
Back = Annotated[bool, typer.Option("--rollback", help="Go back to the installed version if the new one does not become ready.")]
Revision = Annotated[
    int,
    typer.Option(
        "--to",
        metavar="REVISION",
        min=0,
        show_default=False,
        help="A number in `sloth addons history`. Default: the previous one.",
    ),
]


def register(group: typer.Typer) -> None:
    """Register the subcommands `outdated`, `upgrade`, `history` and `rollback`."""

    @subcommand(group, "outdated")
    def outdated(options: Options) -> Outcome:
        """List installed addons with a newer version. Asks no server."""
        from sloth.operations.addons.upgrade_and_rollback_actions import list_outdated

        return list_outdated(options)

    @subcommand(group, "upgrade")
    def upgrade(
        options: Options,
        name: Name,
        *,
        to: To = "",
        rollback: Back = False,
        dry_run: DryRun = False,
        yes: Yes = False,
        lose_volumes: AllowDataLoss = False,
    ) -> Outcome:
        """Upgrade one addon, and nothing else."""
        from sloth.operations.addons.upgrade_and_rollback_actions import upgrade_addon

        work = partial(upgrade_addon, name=name, to=to, back=rollback, yes=yes, lose_volumes=lose_volumes)
        return run_destructive(options, work, dry_run=dry_run)

    @subcommand(group, "history")
    def history(options: Options, name: Name) -> Outcome:
        """List the revisions of an addon."""
        from sloth.operations.addons.upgrade_and_rollback_actions import show_history

        return show_history(options, name)

    @subcommand(group, "rollback")
    def rollback(
        options: Options,
        name: Name,
        *,
        to: Revision = 0,
        dry_run: DryRun = False,
        yes: Yes = False,
        lose_volumes: AllowDataLoss = False,
        restore_secret: RestoredSecrets = None,
    ) -> Outcome:
        """Go back to an earlier revision of an addon, with the version and settings that it had."""
        from sloth.operations.addons.upgrade_and_rollback_actions import roll_back

        options = replace(options, restored_secrets=frozenset(restore_secret or ()))
        work = partial(roll_back, name=name, to=to, yes=yes, lose_volumes=lose_volumes)
        return run_destructive(options, work, dry_run=dry_run)
