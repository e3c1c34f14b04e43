"""Phase: run one command on many nodes and collect the results."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from shlex import quote

from sloth.errors import InternalError, SlothError
from sloth.model.cluster import Cluster
from sloth.model.node import Node
from sloth.model.phase import Each, PhaseRun
from sloth.model.step import Do, Result, Script, run_step

_END = re.compile(r"\n?sloth-exit (\d+)\Z")


@dataclass(frozen=True, kw_only=True)
class CommandResult:
    """The command's result on one node."""

    node: str
    exit: int  # of the command; of the failure if it could not be run
    out: str = ""
    err: str = ""
    error: SlothError | None = None  # it could not be run, or did not end in time


@dataclass
class RunCommand:
    """`said` gets the results in the order of the nodes. A failing command is a result, not an error."""

    choose: Callable[[Cluster], Sequence[Node]]  # which of the cluster's nodes; may refuse
    command: str  # shell text
    seconds: float = 300.0
    width: int = 64  # nodes at once
    said: list[CommandResult] = field(default_factory=list)
    title: str = "Run a command"

    def run(self, cluster: Cluster) -> PhaseRun:
        """One round trip per node, in parallel."""
        scripts = {node.name: self._script() for node in self.choose(cluster)}
        answers = yield Each(title=self.title, scripts=scripts, width=self.width, gather=True)
        self.said = [_said(name, answer) for name, answer in answers.items()]
        return cluster

    def _script(self) -> Script[Result]:
        # In a shell of its own, so that `exit` and a syntax error are its own; its status is told in place of this step's.
        run = f"(eval {quote(self.command)})\ncode=$?\nprintf '\\nsloth-exit %s\\n' $code"
        return (yield from run_step(Do(title="run a command", run=run, timeout=self.seconds, exact=True)))


def _said(name: str, answer: Result | Exception) -> CommandResult:
    """Convert an answer to a result. Raises errors that are not the command's."""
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
