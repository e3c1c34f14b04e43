"""Implements `sloth nodes cordon|uncordon|drain|reboot`. Every function raises SlothError."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from functools import partial

from sloth.cluster.change.cancel_removal import cancel_removals, finish_volume_moves, list_cancellable
from sloth.managed.unsupported_commands import NO_SINGLE_NODES
from sloth.model.command_preconditions import INDEPENDENT, Command
from sloth.model.common_command_options import Options, Outcome
from sloth.model.phase_and_request_types import Phase
from sloth.model.predicted_outage_types import NodeStep, list_drain_steps
from sloth.model.shared_cli_flag_names import ALLOW_DATA_LOSS
from sloth.operations.nodes import flow
from sloth.phases.injected_tools import Tools
from sloth.phases.nodes.list_drain_losses import ListLostPods
from sloth.phases.nodes.predict_workload_outages import FindPendingPods, PredictOutages
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.predict_workload_outages import with_outage
from sloth.runtime.prompt_for_override_flags import can_waive
from sloth.runtime.run_context import RunContext, run_context

Flow = Callable[[Tools, Sequence[str]], list[Phase]]
_CORDON = Command("nodes-cordon", INDEPENDENT)
_DRAIN = Command("nodes-drain", INDEPENDENT)
_REBOOT = Command("nodes-reboot", INDEPENDENT, on_managed=NO_SINGLE_NODES)


def cordon_nodes(options: Options, names: Sequence[str]) -> Outcome:
    return _run_node_flow(options, _CORDON, names, flow.cordon)


def uncordon_nodes(options: Options, names: Sequence[str]) -> Outcome:
    """Mark these nodes as schedulable, and cancel their removal or replacement."""
    loaded = load_selected_spec(options)
    with run_context(options, loaded, Command("nodes-uncordon", INDEPENDENT)) as context:
        kept = list_cancellable(context, names)
        moves = finish_volume_moves(context, kept)
        context.run(flow.uncordon(context.tools, names), context.cluster(as_recorded=True))  # fails for a node that has left
        outcome = _build_outcome(context, names)
        if not kept:
            return outcome
        going = cancel_removals(context, loaded, kept)
    lines = [outcome.text, f"cancelled: the removal of {', '.join(kept)}", *(f"moved {move}" for move in moves)]
    if going:
        lines += [f"with the spec as it is, `sloth up` removes {', '.join(going)}", "next: sloth plan"]
    return replace(outcome, data={**outcome.data, "cancelled": kept}, text="\n".join(lines))


def drain_nodes(
    options: Options, names: Sequence[str], *, seconds: float = 0.0, force: Collection[str] = (), lose_pods: bool = False
) -> Outcome:
    """Drain the nodes. `seconds` is the timeout per node, or 0 for the pool's timeout.

    `force` names disruption budgets to override. `lose_pods` also evicts unmanaged pods.
    """
    phases = partial(flow.drain, seconds=seconds, force=force)
    return _run_node_flow(
        options, _DRAIN, names, _add_lost_pods_phase(options, phases, allowed=lose_pods), list_drain_steps(names, force)
    )


def reboot_nodes(
    options: Options,
    names: Sequence[str],
    *,
    seconds: float = 0.0,
    force: Collection[str] = (),
    accept_outage: bool = False,
    lose_pods: bool = False,
) -> Outcome:
    """Drain the nodes as `drain_nodes` does, then reboot and uncordon them.

    `accept_outage` allows etcd to lose quorum meanwhile.
    """
    phases = partial(flow.reboot, seconds=seconds, force=force, accept_outage=accept_outage)
    steps = list_drain_steps(names, force, reboots=True)
    return _run_node_flow(options, _REBOOT, names, _add_lost_pods_phase(options, phases, allowed=lose_pods), steps)


def _add_lost_pods_phase(options: Options, phases: Flow, *, allowed: bool) -> Flow:
    """Extend a flow to list the pods that would be lost, before its last phase drains.

    Unless `allowed`, a real drain itself refuses to lose pods.
    """
    asks = can_waive(options, ALLOW_DATA_LOSS)
    if not (allowed or asks) and options.dry_run is None:
        return phases
    report = options.user.warn if options.dry_run is None else options.dry_run.add

    def with_list(tools: Tools, names: Sequence[str]) -> list[Phase]:
        *before, draining = phases(tools, names)
        return [*before, ListLostPods(names, (lambda _: None) if asks else report, allowed), draining]

    return with_list


def _run_node_flow(
    options: Options, command: Command, names: Sequence[str], phases: Flow, steps: Sequence[NodeStep] = ()
) -> Outcome:
    """Run a flow's phases on the named nodes.

    If the last phase drains nodes, `steps` describes its actions for the outage prediction.
    """
    prediction = PredictOutages(steps, warns=True)
    search = FindPendingPods(lambda: prediction.outages)
    with run_context(options, load_selected_spec(options), command) as context:
        *inspections, work = phases(context.tools, names)
        order = [*inspections, prediction, work] if steps else [*inspections, work]
        if command is _DRAIN and context.rehearsal is None:
            order.append(search)
        context.run(order, context.cluster(as_recorded=True))
        outcome = _build_outcome(context, names)
    return with_outage(outcome, prediction.outages, search.pending) if steps else outcome


def _build_outcome(context: RunContext, names: Sequence[str]) -> Outcome:
    verb = context.command.name.removeprefix("nodes-")
    nodes = list(dict.fromkeys(names))
    data = {
        "cluster": context.loaded.spec.name,
        "verb": verb,
        "nodes": nodes,
        "round_trips": context.transport.round_trips,
        "seconds": round(context.elapsed, 1),
    }
    return Outcome("NodesWork", data=data, text=f"{verb}ed: {', '.join(nodes)}")
