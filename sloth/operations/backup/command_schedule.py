"""`sloth backup schedule`: timers on control-plane nodes."""

from __future__ import annotations

import typer

from sloth.model.options import Options, Outcome
from sloth.runtime.command import verb


def register(group: typer.Typer) -> None:
    """Add the verb."""

    @verb(group, "schedule")
    def schedule(options: Options) -> Outcome:
        """Install the spec's backup schedule on the control plane, and show its state."""
        from sloth.operations.backup.action_schedule import schedule_backups

        return schedule_backups(options)
