"""Stores the latest applies of an apply set in the cluster, beside the list of the set's members."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from sloth.errors import ConnectError
from sloth.kube._async.access import who_am_i
from sloth.kube._async.apply import carry_out
from sloth.kube.applying.apply_set_members import Entry
from sloth.kube.applying.plan_types import ApplySet, Plan
from sloth.kube.applying.rollback_history import (
    MAX_STORED_APPLIES,
    Kept,
    Note,
    SelectPublic,
    add_change_counts,
    annotate_with_summary,
    parse_stored_applies,
    pieces,
    selector,
)
from sloth.kube.faults import ApiError
from sloth.kube.wire import Object
from sloth.model.identify_change_author import find_author

if TYPE_CHECKING:
    from sloth.kube._async.core import AsyncCore
    from sloth.kube.applying.extract_and_encrypt_secrets import Seal


async def recorded(
    client: AsyncCore,
    plan: Plan,
    chosen: ApplySet,
    seal: Seal,
    note: Note,
    *,
    force: bool = False,
    public: SelectPublic | None = None,
) -> list[Entry]:
    """Apply the plan and add it to the set's history, unless the plan changes nothing. Raises what `carry_out` raises."""
    client = client.part_of(note.digest or plan.digest)
    known = await history(client, chosen)
    if known and all(each.settled or each.action == "keep" for each in plan.changes):
        return await carry_out(client, plan, chosen, force=force)
    number = known[0].number + 1 if known else 1
    entry = replace(add_change_counts(note, plan), by=await _who(client), author=client.connection.author or find_author())
    parts = pieces(chosen, number, plan, seal, entry, public=public)
    # Written before: an apply that broke off half-way can be rolled back.
    for part in parts:
        await client.apply(part, force=True)
    done = await carry_out(client, plan, chosen, force=force)
    await client.apply(annotate_with_summary(parts[0], replace(entry, done=True)), force=True)
    await _forget(client, [part for old in known[MAX_STORED_APPLIES - 1 :] for part in old.parts])
    return done


async def _who(client: AsyncCore) -> str:
    """Return the client's user name on the server, or "" if the server does not report it (before Kubernetes 1.28)."""
    try:
        return (await who_am_i(client)).name
    except ApiError:
        return ""


async def _forget(client: AsyncCore, parts: Sequence[Object]) -> None:
    """Delete the ConfigMaps of old applies. Errors must not fail the completed apply; the next apply deletes what is left."""
    for part in parts:
        with suppress(ApiError, ConnectError):
            await client.delete("configmaps", part["metadata"]["name"], part["metadata"]["namespace"])


async def history(client: AsyncCore, chosen: ApplySet) -> list[Kept]:
    """Return the stored applies of the set, newest first. Raises ApiError."""
    return parse_stored_applies(await client.list("configmaps", chosen.namespace, labels=selector(chosen), limit=0))
