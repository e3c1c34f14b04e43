"""Upgrades the schema version of the state, after which older releases of sloth refuse to work on the cluster."""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth import __version__
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun, Say, UpdateRecord
from sloth.model.saved_cluster_state import SCHEMA, Record
from sloth.model.up_plan import PlannedStep, UpPlan

_STEP = f"raise the state's schema to {SCHEMA}"


def describe_new_schema(record: Record) -> str:
    """Return the warning that `plan` and `up` print if `up` raises the schema of this state."""
    return (
        f"`up` raises the state's schema from {record.schema} to {SCHEMA}, which cannot be undone. Older releases then refuse "
        f"{record.cluster}, so give colleagues and pipelines sloth {__version__}"
    )


def with_schema_step(plan: UpPlan) -> UpPlan:
    """Add the schema upgrade to the plan as a change, so that a pipeline asks for approval even if no node changes."""
    return replace(plan, steps=[PlannedStep(phase=RaiseSchema.title, node="", title=_STEP, predicted=False), *plan.steps])


@dataclass(frozen=True)
class RaiseSchema:
    """A phase that upgrades the state's schema version.

    The phase runs before `up` configures a node, so that no older release can undo the work of an interrupted run.
    """

    title: str = "Migrate the state"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Save the state with the current schema version. Raises StateError."""
        yield Say(text=describe_new_schema(cluster.record), warning=True)
        return replace(cluster, record=(yield UpdateRecord(change=lambda record: replace(record, schema=SCHEMA))))


def list_schema_phases(record: Record) -> list[RaiseSchema]:
    """List the phase that raises the schema, unless the state already has the current schema version."""
    return [RaiseSchema()] if record.schema < SCHEMA else []
