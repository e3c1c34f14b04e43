"""`sloth nodes update`."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.operations.nodes.command_exec import Pools, Role
from sloth.runtime.cli_command import subcommand
from sloth.runtime.shared_cli_flags import AllowDrains, Yes, dry_run_flag

Names = Annotated[list[str] | None, typer.Argument(metavar="[NAME]...", help="Only these nodes.", show_default=False)]
DryRun = Annotated[bool, dry_run_flag("Refresh the package lists and show the plan; install nothing.")]
Resume = Annotated[bool, typer.Option("--resume", help="Only continue an unfinished update.")]
Abort = Annotated[bool, typer.Option("--abort", help="Give up an unfinished update; nodes stay as they are.")]
Canary = Annotated[
    bool | None,
    typer.Option("--canary/--no-canary", help="Update a single worker first. Default: spec.upgrade.canary.", show_default=False),
]
Batch = Annotated[
    str,
    typer.Option("--batch", metavar="SIZE", help="Workers per batch: 25% or 3. Default: spec.upgrade.batch.", show_default=False),
]
Outage = Annotated[bool, typer.Option("--accept-outage", help="Allow the API's outage with fewer than 3 control-plane nodes.")]


def register(group: typer.Typer) -> None:
    """Add the subcommand `update`."""

    @subcommand(group, "update")
    def update(
        options: Options,
        names: Names = None,
        *,
        role: Role = None,
        pool: Pools = None,
        dry_run: DryRun = False,
        resume: Resume = False,
        abort: Abort = False,
        canary: Canary = None,
        batch: Batch = "",
        accept_outage: Outage = False,
        yes: Yes = False,
        allow_data_loss: AllowDrains = False,
    ) -> Outcome:
        """Install updates of the operating system: drain nodes in turn, and reboot those that need it."""
        from sloth.operations.nodes.update.actions import abort_update, update_nodes
        from sloth.operations.nodes.update.options_and_node_selection import Request

        request = Request(
            names=tuple(names or ()),
            role=role or "",
            pools=tuple(pool or ()),
            dry_run=dry_run,
            resume=resume,
            canary=canary,
            batch=batch,
            accept_outage=accept_outage,
        )
        if abort:
            return abort_update(options, request)
        return update_nodes(options, request, yes=yes or allow_data_loss)
