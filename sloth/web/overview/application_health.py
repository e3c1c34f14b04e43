"""Reads each application's health verdict for the web server, from the cluster's shared health check."""

from __future__ import annotations

from dataclasses import replace

from sloth.health.applications.verdict import Verdict
from sloth.web.overview.cache import Answer
from sloth.web.overview.data_sources import Sources

__all__ = ["add_cluster_to_hints", "read_verdicts"]


async def read_verdicts(
    sources: Sources, *, urgent: bool = False, is_outdated: bool = False
) -> Answer[dict[str, Verdict]] | None:
    """Return the verdicts by name, or None if the caller may not get health or sloth has no state of this cluster.

    The answer has neither a value nor an error during the first check. The options are those of `Sources.peek_probe`.
    """
    answer = await sources.peek_probe(urgent=urgent, is_outdated=is_outdated)
    if answer is None:
        return None
    if answer.value is None:
        return Answer(error=answer.error)
    return Answer({verdict.name: add_cluster_to_hints(verdict, sources) for verdict in answer.value.applications})


def add_cluster_to_hints(verdict: Verdict, sources: Sources) -> Verdict:
    """Add the options for the cluster to the commands that the verdict suggests."""
    return replace(verdict, faults=[replace(fault, hint=sources.complete_hint(fault.hint)) for fault in verdict.faults])
