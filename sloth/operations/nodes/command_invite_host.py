"""`sloth nodes invite`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.duration_option import DurationOption
from sloth.runtime.shared_cli_flags import output_path_flag

Name = Annotated[str, typer.Argument(help="The host's node, POOL-NAME, or its name in the spec.", metavar="NODE")]
Out = Annotated[Path | None, output_path_flag("The script to write; `-` prints it. Default: NODE.join.sh.")]
Via = Annotated[str, typer.Option("--via", help="The node that the host calls.", metavar="NODE", show_default=False)]
Expires = Annotated[float, DurationOption("--expires", min="1s", max="7d", help="How long the script can be used.")]


def register(group: typer.Typer) -> None:
    """Add the subcommand `invite`."""

    @subcommand(group, "invite")
    def invite(options: Options, node: Name, *, out: Out = None, via: Via = "", expires: Expires = 3600) -> Outcome:
        """Write a script that joins a host which this machine cannot reach: run it there, then `sloth up` here.

        The script works for one host, once, and cancels the node's earlier invitation.
        """
        from sloth.operations.nodes.action_invite_host import invite_host

        return invite_host(options, node, out=out, via=via, seconds=expires)
