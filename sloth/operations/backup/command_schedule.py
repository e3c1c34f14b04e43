"""`sloth backup schedule`: install the backup timers on the control-plane nodes."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.errors import UsageError
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.shared_cli_flags import yes_flag

Policy = Annotated[bool, typer.Option("--policy", help="Only print the policy for the key with which nodes upload.")]
Versioning = Annotated[bool, typer.Option("--enable-versioning", help="Only turn on versioning, for the whole bucket.")]
Yes = Annotated[bool, yes_flag("Has no effect, because the command asks nothing.")]


def register(group: typer.Typer) -> None:
    """Register the subcommand."""

    @subcommand(group, "schedule")
    def schedule(
        options: Options, *, policy: Policy = False, enable_versioning: Versioning = False, _yes: Yes = False
    ) -> Outcome:
        """Install the spec's backup schedule on the control plane, and show its state."""
        from sloth.operations.backup.action_schedule import schedule_backups, show_bucket_policy, turn_on_versioning

        if policy and enable_versioning:
            summary = "--policy and --enable-versioning exclude each other"
            raise UsageError("usage/not-together", summary, hint="sloth backup schedule --help")
        if enable_versioning:
            return turn_on_versioning(options)
        return show_bucket_policy(options) if policy else schedule_backups(options)
