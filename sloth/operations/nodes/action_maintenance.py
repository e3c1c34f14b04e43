"""The work of `sloth nodes cordon|uncordon|drain|reboot`. Every function raises SlothError."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from functools import partial

from sloth.model.options import Options, Outcome
from sloth.model.phase import Phase
from sloth.operations.nodes import flow
from sloth.phases.tools import Tools
from sloth.runtime.context import run_context
from sloth.runtime.spec import known_spec


def cordon_nodes(options: Options, names: Sequence[str]) -> Outcome:
    return _run(options, "cordon", names, flow.cordon)


def uncordon_nodes(options: Options, names: Sequence[str]) -> Outcome:
    return _run(options, "uncordon", names, flow.uncordon)


def drain_nodes(options: Options, names: Sequence[str], *, seconds: float = 0.0, force: Collection[str] = ()) -> Outcome:
    """`seconds`: for each node, 0 = its pool's timeout. `force`: disruption budgets to override."""
    return _run(options, "drain", names, partial(flow.drain, seconds=seconds, force=force))


def reboot_nodes(
    options: Options, names: Sequence[str], *, seconds: float = 0.0, force: Collection[str] = (), accept_outage: bool = False
) -> Outcome:
    """Drain as `drain_nodes` does, reboot and uncordon. `accept_outage`: also if etcd loses its quorum meanwhile."""
    return _run(options, "reboot", names, partial(flow.reboot, seconds=seconds, force=force, accept_outage=accept_outage))


def _run(options: Options, verb: str, names: Sequence[str], phases: Callable[[Tools, Sequence[str]], list[Phase]]) -> Outcome:
    with run_context(options, known_spec(options), f"nodes-{verb}") as context:
        cluster = context.run(phases(context.tools, names), context.cluster(as_recorded=True))
        nodes = list(dict.fromkeys(names))
        data = {
            "cluster": cluster.spec.name,
            "verb": verb,
            "nodes": nodes,
            "round_trips": context.transport.round_trips,
            "seconds": round(context.elapsed, 1),
        }
    return Outcome("NodesWork", data=data, text=f"{verb}ed: {', '.join(nodes)}")
