"""`sloth backup verify`: restore a backup into a scratch etcd and compare."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand

Name = Annotated[
    str, typer.Argument(metavar="[NAME]", help="Name from `sloth backup list`. Default: the newest.", show_default=False)
]


def register(group: typer.Typer) -> None:
    """Register the subcommand."""

    @subcommand(group, "verify")
    def verify(options: Options, name: Name = "") -> Outcome:
        """Restore a backup into a scratch etcd on a node and compare revision, hash and number of keys."""
        from sloth.operations.backup.action_verify import verify_backup

        return verify_backup(options, name)
