"""`sloth nodes exec`: run a command on many nodes."""

from __future__ import annotations

import shlex
import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated, Any, Literal, TextIO

import typer

from sloth.errors import UsageError
from sloth.model.options import Options, Outcome
from sloth.model.words import printable
from sloth.operations.nodes.command_maintenance import duration
from sloth.runtime.command import verb

if TYPE_CHECKING:
    from sloth.model.cluster import Cluster
    from sloth.model.node import Node
    from sloth.phases.run_command import CommandResult

Role = Annotated[
    Literal["control-plane", "worker"] | None, typer.Option("--role", help="Only nodes with this role.", show_default=False)
]
Pools = Annotated[list[str] | None, typer.Option("--pool", help="Only nodes of this pool; can be repeated.", show_default=False)]
Nodes = Annotated[list[str] | None, typer.Option("--node", help="Only this node; can be repeated.", show_default=False)]
Width = Annotated[int, typer.Option("--parallel", min=1, max=512, help="Number of nodes to run on in parallel.")]
Limit = Annotated[str, typer.Option("--timeout", help="Timeout on each node: 90s, 5m, 1h.")]
Command = Annotated[
    list[str], typer.Argument(metavar="-- CMD", help="The command, after `--`. A single argument is run as shell text.")
]


def register(group: typer.Typer) -> None:
    """Add the verb."""

    @verb(group, "exec")
    def exec_(
        options: Options,
        command: Command,
        *,
        role: Role = None,
        pool: Pools = None,
        node: Nodes = None,
        parallel: Width = 64,
        timeout: Limit = "5m",
    ) -> Outcome:
        """Run a command as root on many nodes in parallel: sloth nodes exec --role worker -- uptime

        It has no standard input; for one node use `sloth ssh NODE -- CMD < FILE`.
        """
        text = shlex.join(command) if len(command) > 1 else "".join(command)
        chosen = (role or "", tuple(pool or ()), tuple(node or ()))
        return run_everywhere(options, text, chosen, width=parallel, seconds=duration(timeout) or 300.0)


def run_everywhere(
    options: Options, text: str, chosen: tuple[str, Sequence[str], Sequence[str]], *, width: int = 64, seconds: float = 300.0
) -> Outcome:
    """Run the command. `chosen` = role, pools and nodes; empty ones select all. Raises SlothError."""
    from sloth.phases.looks import connect_phases
    from sloth.phases.run_command import RunCommand
    from sloth.runtime.context import run_context
    from sloth.runtime.spec import known_spec

    if _given_input():
        options.user.notify("standard input is not passed on; for one node: sloth ssh NODE -- CMD < FILE")
    with run_context(options, known_spec(options), "nodes-exec") as context:
        phase = RunCommand(lambda cluster: choose(cluster, *chosen), text, seconds=seconds, width=width)
        cluster = context.run([*connect_phases(context.tools), phase], context.cluster(as_recorded=True))
    rows = [_row(said) for said in phase.said]
    worst = max((said.exit for said in phase.said), default=0)
    data = {"cluster": cluster.spec.name, "nodes": rows, "worst": worst}
    return Outcome("NodesExec", data=data, show=lambda _: _show(rows), exit=worst)


def _given_input() -> bool:
    """Whether standard input is a file, or a pipe with data in it. CI's is often an empty pipe."""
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


def choose(cluster: Cluster, role: str, pools: Sequence[str], names: Sequence[str]) -> list[Node]:
    """Running nodes that match all filters. Raises UsageError if one of `names` is not running, or none matches."""
    from sloth.phases.server import require_running

    known = {lease.pool for lease in cluster.record.leases}
    strange = [pool for pool in pools if pool not in known]
    if strange:
        raise UsageError(
            "usage/unknown-pool",
            f"{cluster.spec.name} has no nodes in pool {', '.join(strange)}",
            detail=f"pools with nodes: {', '.join(sorted(known)) or 'none'}",
            hint="sloth nodes list",
        )
    among = require_running(cluster, names) if names else list(cluster.nodes)
    fit = [node for node in among if (not role or node.role == role) and (not pools or node.lease.pool in pools)]
    if not fit:
        raise UsageError("usage/no-node", f"no running node of {cluster.spec.name} matches", hint="sloth nodes list")
    return fit


def _row(said: CommandResult) -> dict[str, Any]:
    error = said.error.summary if said.error else ""
    return {"node": said.node, "exit": said.exit, "stdout": said.out, "stderr": said.err, "error": error}


def _for_stream(line: str, stream: TextIO) -> str:
    """On a terminal, one node's escape codes could overwrite the lines of another. Programs get the output as it is."""
    return printable(line, lines=True) if stream.isatty() else line


def _show(rows: Sequence[dict[str, Any]]) -> None:
    """Print each output with the node's name before every line; stderr stays on stderr."""
    wide = max((len(row["node"]) for row in rows), default=0)
    for row in rows:
        for stream, text in ((sys.stdout, row["stdout"]), (sys.stderr, row["stderr"]), (sys.stderr, row["error"])):
            stream.writelines(f"{row['node']:<{wide}} | {_for_stream(line, stream)}\n" for line in text.splitlines())
        if row["exit"] and not row["error"]:
            sys.stderr.write(f"{row['node']:<{wide}} | exited with {row['exit']}\n")
