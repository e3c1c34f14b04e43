"""Compares uploaded manifests with the cluster, and applies them with server-side apply."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Literal

from sloth.errors import ManyErrors, SlothError
from sloth.fleet.changes.draft import Draft, Outcome, Step, reword_for_browser
from sloth.fleet.changes.list_changed_fields import list_field_changes
from sloth.fleet.changes.parse_manifests import read_manifests
from sloth.fleet.changes.three_way_merge import strip_server_fields
from sloth.kube import AsyncClient, Resource
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.applying.parse_manifests import Manifest, prepare_for_apply
from sloth.kube.applying.plan_types import Change
from sloth.kube.faults import UnknownKindError
from sloth.kube.merge_patch import is_json_equal
from sloth.kube.wire import Object
from sloth.terminal.json_view import list_individual_errors


@dataclass(frozen=True)
class Upload:
    """Uploaded manifests, as pairs of file name and text. `namespace` is the default for objects without a namespace."""

    files: Sequence[tuple[str, bytes]]
    namespace: str
    verb: Literal["apply"] = "apply"

    @property
    def content(self) -> Sequence[bytes]:
        return [self.namespace.encode(), *(text for _, text in self.files)]

    async def compare(self, client: AsyncClient) -> Draft:
        manifests = [prepare_for_apply(each) for each in await read_manifests(self.files)]
        proposal = await _plan_apply(self._configure_client(client), manifests)
        steps = await list_steps(client, proposal)
        reason = "other managers own fields that this changes" if proposal.force else ""
        return Draft(steps, partial(self._apply_proposal, proposal, steps), reason)

    def _configure_client(self, client: AsyncClient) -> AsyncClient:
        own = client.part_of(client.plan)
        own.namespace, own.overrules_own_updates = self.namespace or client.namespace, True
        return own

    async def _apply_proposal(self, proposal: Proposal, steps: Sequence[Step], client: AsyncClient, done: list[Outcome]) -> None:
        try:
            await self._configure_client(client).manifests.apply(replace(proposal, saved_digest=client.plan))
        finally:
            done += await _read_outcomes(client, [each for each in steps if each.action != "same"])


async def list_steps(client: AsyncClient, proposal: Proposal) -> list[Step]:
    """Convert the proposal's changes to steps, by comparing them with the live objects. Raises ApiError."""
    existing = [each for each in proposal.changes if each.action != "create"]
    found = await client.manifests.read_applied([each.entry for each in existing])
    live = {each.entry.key: item for each, item in zip(existing, found, strict=True)}
    return await asyncio.to_thread(
        lambda: [_make_step(each, live.get(each.entry.key), client.manager) for each in proposal.changes]
    )


async def _plan_apply(client: AsyncClient, manifests: Sequence[Manifest], *, force: bool = False) -> Proposal:
    """Plan the apply. If there are ownership conflicts, return the forced plan, so that each conflicting field can be shown."""
    try:
        return await client.manifests.plan(*manifests, force=force)
    except (SlothError, ManyErrors) as failure:
        errors = list_individual_errors(failure)
        if force or all(each.code != "kube/owned" for each in errors):
            for each in errors:
                reword_for_browser(each)
            raise
    return await _plan_apply(client, manifests, force=True)


def _make_step(change: Change, live: Object | None, manager: str) -> Step:
    result = change.result or change.object
    if change.action in ("delete", "keep"):  # of a set
        return Step("delete" if live and change.action == "delete" else "same", change.entry, live, losses=change.losses)
    if live is None or result is None:
        note = "The cluster has not checked it: its namespace or its kind is part of this plan." if change.predicted else ""
        return Step("create", change.entry, None, result, note=note, given=change.object, losses=change.losses)
    fields = [] if change.settled else list_field_changes(live, result, live=live, manager=manager)
    paths = ", ".join(each.path for each in change.stays)
    note = f"Set by {', '.join(change.holders)}, missing in the manifest, and kept: {paths}" if paths else ""
    return Step(
        "change" if fields else "same", change.entry, live, result if fields else None, fields, note, losses=change.losses
    )


async def _read_outcomes(client: AsyncClient, steps: Sequence[Step]) -> list[Outcome]:
    served: list[tuple[Step, Resource]] = []
    for step in steps:
        try:
            served.append((step, await client.resource(step.entry.resource)))
        except UnknownKindError:
            continue  # the apply failed before it was defined
    found = await client.look_up((resource, step.entry.namespace, step.entry.name) for step, resource in served)
    return [
        (step.live, after)
        for (step, _), after in zip(served, found, strict=True)
        if after and (step.live is None or not is_json_equal(strip_server_fields(step.live), strip_server_fields(after)))
    ]
