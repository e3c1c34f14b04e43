"""`sloth backup drill`: restore a backup into a throw-away cluster on this machine."""

from __future__ import annotations

from functools import partial
from typing import Annotated

import typer

from sloth.errors import UsageError
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.destructive_command_dry_run import run_destructive
from sloth.runtime.duration_option import DurationOption
from sloth.runtime.shared_cli_flags import DryRun

Name = Annotated[
    str, typer.Argument(metavar="[NAME]", help="Name from `sloth backup list`. Default: the newest.", show_default=False)
]
Keep = Annotated[bool, typer.Option("--keep", help="Leave the copy running, to look at it.")]
Delete = Annotated[bool, typer.Option("--delete", help="Only delete the copy that an earlier drill has left.")]
Pull = Annotated[bool, typer.Option("--pull", help="Let Docker download the images that this machine lacks.")]
Timeout = Annotated[float, DurationOption("--timeout", help="Wait this long for the workloads to become ready.", min="30s")]


def register(group: typer.Typer) -> None:
    """Register the subcommand."""

    @subcommand(group, "drill")
    def drill(
        options: Options,
        name: Name = "",
        *,
        keep: Keep = False,
        delete: Delete = False,
        pull: Pull = False,
        timeout: Timeout = 300.0,
        dry_run: DryRun = False,
    ) -> Outcome:
        """Restore a backup into a throw-away local cluster without a network, and report what came back."""
        from sloth.operations.backup.drill.action import DELETE_COMMAND, DrillRequest, delete_drill_cluster, drill_backup

        if delete and (name or keep or pull):
            raise UsageError(
                "usage/not-together", "--delete cannot be combined with a name, --keep or --pull", hint=DELETE_COMMAND
            )
        request = DrillRequest(name=name, keep=keep, pull=pull, timeout=timeout)
        return run_destructive(
            options, delete_drill_cluster if delete else partial(drill_backup, request=request), dry_run=dry_run
        )
