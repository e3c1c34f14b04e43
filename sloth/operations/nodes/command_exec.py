"""`sloth nodes exec`: run a command on many nodes."""

from __future__ import annotations

import shlex
import sys
from collections.abc import Sequence
from dataclasses import replace
from typing import Annotated, Any, Literal, TextIO

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.model.text_formatting import make_printable
from sloth.runtime.cli_command import subcommand
from sloth.runtime.duration_option import DurationOption
from sloth.runtime.shared_cli_flags import Nodes

Role = Annotated[
    Literal["control-plane", "worker"] | None, typer.Option("--role", help="Only nodes with this role.", show_default=False)
]
Pools = Annotated[list[str] | None, typer.Option("--pool", help="Only nodes of this pool; can be repeated.", show_default=False)]
Width = Annotated[int, typer.Option("--parallel", min=1, max=512, help="Number of nodes to run on in parallel.")]
Limit = Annotated[float, DurationOption("--timeout", empty_is_zero=True, help="Timeout on each node.")]
Command = Annotated[
    list[str], typer.Argument(metavar="-- CMD", help="The command, after `--`. A single argument is run as shell text.")
]


def register(group: typer.Typer) -> None:
    """Add the subcommand `exec`."""

    @subcommand(group, "exec")
    def exec_(
        options: Options,
        command: Command,
        *,
        role: Role = None,
        pool: Pools = None,
        node: Nodes = None,
        parallel: Width = 64,
        timeout: Limit = 300,
    ) -> Outcome:
        """Run a command as root on many nodes in parallel: sloth nodes exec --role worker -- uptime

        It has no standard input; for one node use `sloth ssh NODE -- CMD < FILE`.
        """
        from sloth.operations.nodes.action_exec import exec_on_nodes

        if _given_input():
            options.user.notify("standard input is not passed on; for one node: sloth ssh NODE -- CMD < FILE")
        text = shlex.join(command) if len(command) > 1 else "".join(command)
        chosen = (role or "", tuple(pool or ()), tuple(node or ()))
        outcome = exec_on_nodes(options, text, chosen, width=parallel, seconds=timeout or 300.0)
        return replace(outcome, show=lambda _: _print_node_outputs(outcome.data["nodes"]))


def _given_input() -> bool:
    """Return whether standard input is a non-empty file or a pipe with data. In CI, standard input is often an empty pipe."""
    import fcntl
    import os
    import stat
    import termios

    try:
        what = os.fstat(0)
        waiting = int.from_bytes(fcntl.ioctl(0, termios.FIONREAD, b"\0" * 4), sys.byteorder) if stat.S_ISFIFO(what.st_mode) else 0
    except OSError:  # it is closed
        return False
    return waiting > 0 or (stat.S_ISREG(what.st_mode) and what.st_size > 0)


def _sanitize_for_terminal(line: str, stream: TextIO) -> str:
    """Remove escape codes on a terminal, where one node's output could overwrite another's. Programs get the output unchanged."""
    return make_printable(line, lines=True) if stream.isatty() else line


def _print_node_outputs(rows: Sequence[dict[str, Any]]) -> None:
    """Print each output with the node's name before every line; stderr stays on stderr."""
    wide = max((len(row["node"]) for row in rows), default=0)
    for row in rows:
        for stream, text in ((sys.stdout, row["stdout"]), (sys.stderr, row["stderr"]), (sys.stderr, row["error"])):
            stream.writelines(f"{row['node']:<{wide}} | {_sanitize_for_terminal(line, stream)}\n" for line in text.splitlines())
        if row["exit"] and not row["error"]:
            sys.stderr.write(f"{row['node']:<{wide}} | exited with {row['exit']}\n")
