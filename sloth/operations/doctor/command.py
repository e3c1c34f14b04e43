"""`sloth doctor`: check this machine and fix what is missing."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.shared_cli_flags import yes_flag

Fix = Annotated[bool, typer.Option("--fix", help="Install and start what is missing; shows the commands and asks first.")]
Providers = Annotated[
    list[str] | None,
    typer.Option(
        "--provider",
        help="Check the requirements of this provider; can be repeated. Default: the spec's providers.",
        show_default=False,
    ),
]
Yes = Annotated[bool, yes_flag("With --fix: skip the confirmation.")]


def register(app: typer.Typer) -> None:
    """Register the subcommand."""

    @subcommand(app, "doctor")
    def doctor(options: Options, fix: Fix = False, yes: Yes = False, provider: Providers = None) -> Outcome:
        """Check this machine's requirements; with --fix, install and start what is missing."""
        from sloth.operations.doctor.actions import run_doctor

        return run_doctor(options, fix=fix, yes=yes, providers=provider or ())
