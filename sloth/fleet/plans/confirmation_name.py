"""Chooses the name that a person must type in the web UI to confirm a plan that destroys data."""

from __future__ import annotations

from collections.abc import Iterable

from sloth.fleet.changes.draft import Step
from sloth.kube.losses.write_and_loss_types import destroys_data


def choose_typed_name(cluster: str, steps: Iterable[Step], *, operation_loses_data: bool = False) -> str:
    """Return the name of the plan's only object, or else the cluster's; nothing if no data is destroyed."""
    changing = [step for step in steps if step.action != "same"]
    short_name = cluster.rpartition("/")[2] or cluster  # EKS names a context by its ARN
    if operation_loses_data:
        return short_name
    if not any(destroys_data(step.action, step.entry.kind, step.losses) for step in changing):
        return ""
    return changing[0].entry.name if len(changing) == 1 else short_name
