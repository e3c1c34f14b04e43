"""Predicts a command's workload outages before the first change, and reports the remaining outages in the result."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from sloth.errors import Interrupted, ManyErrors, SlothError, flat
from sloth.model.common_command_options import Outcome
from sloth.model.phase_and_request_types import Phase
from sloth.model.predicted_outage_types import Leave, NodeStep, Outages, Pending
from sloth.phases.discovery import api_phases
from sloth.phases.nodes.predict_workload_outages import FindPendingPods, PredictOutages

if TYPE_CHECKING:
    from sloth.runtime.run_context import RunContext


def predict_outages(context: RunContext, steps: Sequence[NodeStep]) -> Outages:
    """Predict the outages that `steps` cause. If the API cannot be queried, the result is marked as unknown."""
    if not any(isinstance(step, Leave) and step.nodes for step in steps):
        return Outages()
    phase = PredictOutages(steps)
    failure = try_api_phase(context, phase)
    return Outages(unknown=failure) if failure else phase.outages


def announce_outages(context: RunContext, outages: Outages, *, asks: bool) -> str:
    """Store `outages` for the result. If `asks`, return the text to show before the prompt. Otherwise emit it as warnings."""
    context.outages = outages
    for line in () if asks else outages.lines:
        context.warn(line)
    return outages.text if asks else ""


def describe_outage(context: RunContext) -> dict[str, Any]:
    """Return the result's fields for the announced outages and for the pods that the run's drains left without a node."""
    return {"outage": context.outages.as_dict(), "pending": _find_pending_pods(context).as_dict()}


def _find_pending_pods(context: RunContext) -> Pending:
    outages = context.outages
    if not (outages.evicted or outages.unknown):
        return Pending()
    phase = FindPendingPods(lambda: outages)
    failure = try_api_phase(context, phase)
    return Pending(unknown=failure) if failure else phase.pending


def try_api_phase(context: RunContext, phase: Phase) -> str:
    """Run a phase that reads from the API. Returns why that failed, or ""."""
    try:
        context.attempt([*api_phases(context.tools), phase], context.cluster(as_recorded=True))
    except Interrupted:
        raise
    except (SlothError, ManyErrors) as error:
        return flat([error])[0].summary
    return ""


def with_outage(outcome: Outcome, outages: Outages, pending: Pending) -> Outcome:
    """Add the prediction and the Pending pods to a result."""
    data = {**outcome.data, "outage": outages.as_dict(), "pending": pending.as_dict()}
    text = "\n".join([outcome.text, *pending.lines])
    return replace(outcome, data=data, text=text, warnings=(*outcome.warnings, *pending.lines))
