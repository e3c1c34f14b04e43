"""Implements the dry run of workflows whose later steps depend on the results of earlier steps, such as new keys or data."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from sloth.errors import Interrupted, ManyErrors, SlothError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import Phase, PhaseRequest, PhaseRun
from sloth.runtime.destructive_command_dry_run import end_dry_run

if TYPE_CHECKING:
    from sloth.engine.dry_run import DryRunAdapters
    from sloth.runtime.run_context import RunContext


def dry_run_until_first_change(context: RunContext, phases: Sequence[Phase], cluster: Cluster) -> None:
    """In a dry run, run the phases up to their first change, and end the dry run there. Earlier refusals are raised."""
    if context.options.dry_run is None or context.rehearsal is None:
        return
    context.run([_UntilFirstChange(phase, context.rehearsal) for phase in phases], cluster)
    end_dry_run(context.options, "The checks have passed. Later steps depend on earlier ones, and are not shown.")


@dataclass(frozen=True)
class _UntilFirstChange:
    """A wrapper that passes on a phase's requests until the dry run has predicted a change."""

    phase: Phase
    rehearsal: DryRunAdapters

    @property
    def title(self) -> str:
        return self.phase.title

    def run(self, cluster: Cluster) -> PhaseRun:
        with closing(self.phase.run(cluster)) as orders:
            advance: Callable[[], PhaseRequest] = orders.__next__
            while not self.rehearsal.changes:
                try:
                    order = advance()
                except StopIteration as end:
                    after: Cluster = end.value
                    return after
                try:
                    advance = partial(orders.send, (yield order))
                except Interrupted:
                    raise
                except (SlothError, ManyErrors) as error:  # after a change, it is only the lack of that change
                    advance = partial(orders.throw, error)
        return cluster
