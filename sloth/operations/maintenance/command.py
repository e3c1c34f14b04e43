"""Defines `sloth maintain`, which performs one run of checks, repairs, updates and notifications."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.shared_cli_flags import dry_run_flag

DryRun = Annotated[bool, dry_run_flag("Show what the maintenance run would do and tell.")]
Test = Annotated[bool, typer.Option("--test", help="Only send a test message and the heartbeat.")]


def register(app: typer.Typer) -> None:
    """Add the command `sloth maintain`."""

    @subcommand(app, "maintain")
    def maintain(options: Options, *, dry_run: DryRun = False, test: Test = False) -> Outcome:
        """Check, repair and update the cluster as far as its spec allows, and tell a webhook."""
        from sloth.operations.maintenance.actions import run_maintenance, send_test_notification

        return (send_test_notification if test else run_maintenance)(options, dry_run=dry_run)
