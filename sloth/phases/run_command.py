"""Runs a command on many nodes and collects the results."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from shlex import quote

from sloth.errors import InternalError, SlothError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Do, Result, Script, run_step
from sloth.model.phase_and_request_types import Each, PhaseRun

_END = re.compile(r"\n?sloth-exit (\d+)\Z")


@dataclass(frozen=True, kw_only=True)
class CommandResult:
    """The command's result on one node."""

    node: str
    exit: int  # the command's exit status, or the exit code of `error` if that is set
    out: str = ""
    err: str = ""
    error: SlothError | None = None  # set if the command could not run or timed out


@dataclass
class RunCommand:
    """A phase that runs a command and stores the results in `said`, in node order.

    A failing command is a result, not an error.
    """

    choose: Callable[[Cluster], Sequence[Node]]  # selects the nodes to run on, and may raise an error
    command: str  # a shell command
    seconds: float = 300.0
    width: int = 64  # the maximum number of nodes at a time
    said: list[CommandResult] = field(default_factory=list)
    title: str = "Run a command"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Run the command on all selected nodes in parallel, with one round trip per node."""
        scripts = {node.name: self._script() for node in self.choose(cluster)}
        answers = yield Each(title=self.title, scripts=scripts, width=self.width, gather=True)
        self.said = [_to_command_result(name, answer) for name, answer in answers.items()]
        return cluster

    def _script(self) -> Script[Result]:
        # Run the command in a subshell, so that `exit` or a syntax error affects only the command. Its exit status is printed
        # instead of becoming the step's status.
        run = f"(eval {quote(self.command)})\ncode=$?\nprintf '\\nsloth-exit %s\\n' $code"
        return (yield from run_step(Do(title="run a command", run=run, timeout=self.seconds, exact=True)))


def _to_command_result(name: str, answer: Result | Exception) -> CommandResult:
    """Convert a step's result or error to a `CommandResult`. Errors that are unrelated to the command are raised."""
    if isinstance(answer, Result):
        end = _END.search(answer.out)
        if end is None:
            raise InternalError(
                "engine/results-missing", f"{name} did not report how the command ended", hint=f"sloth ssh {name}"
            )
        return CommandResult(node=name, exit=int(end[1]), out=answer.out[: end.start()].rstrip("\n"), err=answer.err)
    if isinstance(answer, SlothError):
        return CommandResult(node=name, exit=answer.exit, error=answer)
    raise answer
