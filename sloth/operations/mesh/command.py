"""`sloth mesh status|check`."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.operations.mesh import command_client_export
from sloth.runtime.cli_command import subcommand


def register(group: typer.Typer) -> None:
    """Add the subcommands of `sloth mesh`."""

    @subcommand(group, "status")
    def status(options: Options) -> Outcome:
        """Show each pair of nodes, each link and each client: way, MTU, round trip, last handshake."""
        from sloth.operations.mesh.actions import show_status

        return show_status(options)

    @subcommand(group, "check")
    def check(options: Options, node: Annotated[str, typer.Argument(help="Test only the pairs of this node.")] = "") -> Outcome:
        """Test pairs of nodes with full-size packets from both ends, and name the cause where they fail."""
        from sloth.operations.mesh.actions import check_pairs

        outcome = check_pairs(options, node)
        return replace(outcome, show=partial(_show_with_causes, outcome))

    command_client_export.register(group)


def _show_with_causes(outcome: Outcome, options: Options) -> None:
    from sloth.runtime.show_errors import report_error

    typer.echo(outcome.text)
    if outcome.failure:
        report_error(outcome.failure, options)
