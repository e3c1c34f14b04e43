"""Finds the data that a plan destroys, and requires consent before a recreation destroys data."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace

from sloth.errors import KubernetesError
from sloth.kube.applying.plan_types import Change, Plan
from sloth.kube.generator_calls import Call
from sloth.kube.losses import Loss, Write, find_all_losses
from sloth.kube.losses.write_and_loss_types import Action
from sloth.kube.merge_patch import apply_merge_patch

_WRITES: dict[str, Action] = {"change": "change", "recreate": "recreate", "delete": "delete"}


def add_losses(changes: Sequence[Change], managers: Collection[str]) -> Call[tuple[Change, ...]]:
    """Return the changes, each with its `losses` set to the data that the change destroys."""
    writes = {}
    for index, change in enumerate(changes):
        if change.action == "create" and change.object:
            writes[index] = Write("create", change.object)
        if change.live is None or change.action not in _WRITES:
            continue
        result = change.result
        if change.action == "change" and change.predicted:
            result = apply_merge_patch(change.live, change.object or {})  # there was no dry run
        writes[index] = Write(_WRITES[change.action], change.live, result)
    found = yield from find_all_losses(list(writes.values()), managers=managers)
    losses = dict(zip(writes, found, strict=True))
    return tuple(replace(change, losses=losses.get(index, ())) for index, change in enumerate(changes))


def list_recreation_losses(plan: Plan) -> list[Loss]:
    """List the data losses that occur only because an object must be deleted and recreated in order to change."""
    losses = [loss for change in plan.changes if change.action == "recreate" for loss in change.losses]
    return [loss for loss in losses if loss.needs_consent and loss.code != "exposure"]


def refuse_recreation_losses(plan: Plan) -> None:
    """Raise KubernetesError (`kube/data-loss`) if a recreation would destroy data."""
    losses = list_recreation_losses(plan)
    if losses:
        raise KubernetesError(
            "kube/data-loss",
            "recreating would destroy data: nothing was applied",
            detail="\n".join(loss.text for loss in losses),
            hint="keep the old value, or save the data and add --allow-data-loss",
        )
