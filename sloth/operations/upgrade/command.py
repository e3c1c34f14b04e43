"""`sloth upgrade`: upgrade the cluster to a newer Kubernetes version."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.shared_cli_flags import AllowDrains, DryRun, Yes

To = Annotated[
    str,
    typer.Option(
        "--to", metavar="VERSION", help="Target version, minor (1.36) or exact. Default: the spec's.", show_default=False
    ),
]
ExitCode = Annotated[bool, typer.Option("--exit-code", help="Exit 3 if an upgrade is available, else 0.")]
Resume = Annotated[bool, typer.Option("--resume", help="Continue an unfinished upgrade; an error if there is none.")]
Canary = Annotated[
    bool | None,
    typer.Option("--canary/--no-canary", help="Upgrade a single worker first. Default: spec.upgrade.canary.", show_default=False),
]
Batch = Annotated[
    str,
    typer.Option("--batch", metavar="SIZE", help="Workers per batch: 25% or 3. Default: spec.upgrade.batch.", show_default=False),
]


def register(group: typer.Typer) -> None:
    """Add the subcommands of `sloth upgrade`."""

    @subcommand(group, "plan")
    def plan(options: Options, *, to: To = "", exit_code: ExitCode = False) -> Outcome:
        """Show available versions, blockers and the order of the nodes. Changes nothing."""
        from sloth.operations.upgrade.actions import show_plan

        return show_plan(options, to=to, exit_code=exit_code)

    @subcommand(group, "apply")
    def apply(
        options: Options,
        *,
        to: To = "",
        resume: Resume = False,
        canary: Canary = None,
        batch: Batch = "",
        dry_run: DryRun = False,
        yes: Yes = False,
        allow_data_loss: AllowDrains = False,
    ) -> Outcome:
        """Upgrade the control planes one by one, then the workers. Stops at the first problem."""
        from sloth.operations.upgrade.actions import apply_upgrade, show_plan

        if dry_run:
            return show_plan(options, to=to, canary=canary, batch=batch)
        return apply_upgrade(options, to=to, resume=resume, canary=canary, batch=batch, yes=yes or allow_data_loss)
