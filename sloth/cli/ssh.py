"""`sloth ssh`: a shell or a command on a node, with a verified host key."""

from __future__ import annotations

import shlex
import sys
from typing import Annotated

import typer

from sloth.errors import UsageError
from sloth.managed.unsupported_commands import NO_SHELL
from sloth.model.command_preconditions import INDEPENDENT, Command
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand

_SSH = Command("ssh", INDEPENDENT, on_managed=NO_SHELL, needs_distribution=False)


def register(app: typer.Typer) -> None:
    """Register the `sloth ssh` command."""

    @subcommand(app, "ssh")
    def ssh(
        options: Options,
        node: Annotated[str, typer.Argument(help="The node's name.", metavar="NODE")],
        command: Annotated[
            list[str] | None, typer.Argument(help="Command to run on the node, after `--`.", metavar="-- CMD")
        ] = None,
    ) -> Outcome:
        """Open a shell on a node, or run a command on it: sloth ssh work-1 -- uptime"""
        return open_shell(options, node, command or [])


def open_shell(options: Options, name: str, command: list[str]) -> Outcome:
    """Open a shell or run `command` on the node `name`. The outcome has the remote exit code. Raises SlothError."""
    from sloth.phases.find_machines import Survey
    from sloth.runtime.applied_spec import find_spec_with_dropped_hosts
    from sloth.runtime.run_context import run_context
    from sloth.ssh.interactive_shell import Streams
    from sloth.ssh.step_batch_session import interactive

    with run_context(options, find_spec_with_dropped_hosts(options), _SSH, lock=False, quiet=True) as context:
        cluster = context.run([Survey()], context.cluster(as_recorded=True))
        names = [node.name for node in cluster.nodes]
        if name not in names:
            raise UsageError(
                "usage/unknown-node",
                f"{cluster.spec.name} has no running node `{name}`",
                detail=f"running: {', '.join(names) or 'none'}",
                hint="sloth start" if context.is_switched_off() else "sloth nodes list",
            )
        login = context.login(cluster.node(name), cluster)
        text = shlex.join(command) if len(command) > 1 else "".join(command)
        code = interactive(login, text, Streams(sys.stdin, sys.stdout, sys.stderr))
    return Outcome("Ssh", data={"node": name, "exit": code}, exit=code)
