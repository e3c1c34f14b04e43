"""`sloth nodes cordon|uncordon|drain|reboot`: work on single nodes through a control-plane node."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated

import typer

from sloth.errors import UsageError
from sloth.model.options import Options, Outcome
from sloth.operations.nodes.command_add_remove import Names
from sloth.runtime.command import verb

if TYPE_CHECKING:
    from sloth.model.phase import Phase
    from sloth.phases.tools import Tools

Timeout = Annotated[
    str,
    typer.Option(
        "--timeout",
        help="Timeout for the drain of each node: 90s, 1h. Default: the pool's drainTimeout, or 5m.",
        show_default=False,
    ),
]
Force = Annotated[
    list[str] | None,
    typer.Option(
        "--force-budget",
        metavar="NAMESPACE/NAME",
        help="Delete the pods of this disruption budget on the node although it allows no eviction; can be repeated.",
        show_default=False,
    ),
]
Outage = Annotated[bool, typer.Option("--accept-outage", help="Proceed even if etcd loses quorum while the node is down.")]


@dataclass(frozen=True)
class Work:
    """The phases of a command, its nodes, and its final message."""

    verb: str
    names: Sequence[str]
    phases: Callable[[Tools], list[Phase]]
    done: str


def register(group: typer.Typer) -> None:
    """Add the verbs."""

    @verb(group, "cordon")
    def cordon(options: Options, names: Names) -> Outcome:
        """Mark nodes as unschedulable."""
        from sloth.operations.nodes import flow as nodes

        return work(options, Work("cordon", names, lambda tools: nodes.cordon(tools, names), "cordoned"))

    @verb(group, "uncordon")
    def uncordon(options: Options, names: Names) -> Outcome:
        """Mark nodes as schedulable again."""
        from sloth.operations.nodes import flow as nodes

        return work(options, Work("uncordon", names, lambda tools: nodes.uncordon(tools, names), "uncordoned"))

    @verb(group, "drain")
    def drain(options: Options, names: Names, *, timeout: Timeout = "", force_budget: Force = None) -> Outcome:
        """Evict all pods from these nodes, one node after the other. They stay cordoned."""
        from sloth.operations.nodes import flow as nodes

        seconds, force = duration(timeout), tuple(force_budget or ())
        return work(options, Work("drain", names, lambda x: nodes.drain(x, names, seconds=seconds, force=force), "drained"))

    @verb(group, "reboot")
    def reboot(
        options: Options, names: Names, *, timeout: Timeout = "", force_budget: Force = None, accept_outage: Outage = False
    ) -> Outcome:
        """Drain and reboot these nodes, one at a time, and uncordon each when it is Ready."""
        from sloth.operations.nodes import flow as nodes

        seconds, force = duration(timeout), tuple(force_budget or ())

        def phases(tools: Tools) -> list[Phase]:
            return nodes.reboot(tools, names, seconds=seconds, force=force, accept_outage=accept_outage)

        return work(options, Work("reboot", names, phases, "rebooted"))


def work(options: Options, what: Work) -> Outcome:
    """Run any of these commands. Raises SlothError."""
    from sloth.runtime.context import run_context
    from sloth.runtime.spec import known_spec

    with run_context(options, known_spec(options), f"nodes-{what.verb}") as context:
        cluster = context.run(what.phases(context.tools), context.cluster(as_recorded=True))
        names = list(dict.fromkeys(what.names))
        data = {
            "cluster": cluster.spec.name,
            "verb": what.verb,
            "nodes": names,
            "round_trips": context.transport.round_trips,
            "seconds": round(context.elapsed, 1),
        }
    return Outcome("NodesWork", data=data, text=f"{what.done}: {', '.join(names)}")


def duration(text: str) -> float:
    """Parse a duration such as `90s` or `5m` to seconds; 0 if it is empty. Raises UsageError."""
    from sloth.model.durations import parse_duration

    try:
        return parse_duration(text) if text else 0.0
    except ValueError:
        raise UsageError("usage/duration", f"invalid duration `{text}`", hint="--timeout 90s, or 5m, or 1h30m") from None
