"""Plans the undo of the last change, which is either in the user's own history or an apply with `--set`."""

from __future__ import annotations

import asyncio
import re
from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import datetime

from sloth.errors import UsageError
from sloth.fleet.changes.apply_uploaded_manifests import list_steps
from sloth.fleet.changes.draft import Draft, Outcome
from sloth.fleet.changes.parse_manifests import check_path_segments
from sloth.fleet.changes.undo import Undo
from sloth.fleet.changes.undo_history import ChangeHistory
from sloth.fleet.plans.allowed_operations import Values
from sloth.fleet.plans.dry_run_object_changes import describe_draft
from sloth.fleet.plans.planned_change import Part, refuse_change
from sloth.fleet.request_scope import Scope
from sloth.kube import EVERYWHERE, ApiError, AsyncClient
from sloth.kube.applying.rollback_history import FIRST_PARTS, Kept, parse_stored_applies
from sloth.kube.audit.auditor import person
from sloth.kube.wire import METADATA, Object
from sloth.kube.workloads.times import when
from sloth.manifests.encrypt_history_secrets import KeySeal
from sloth.model.change import RunOperation
from sloth.runtime.load_spec_and_state import data_root


def open_history(scope: Scope) -> ChangeHistory:
    """Open the user's change history, which the Changes page also shows."""
    return ChangeHistory(data_root(scope.options), scope.cluster.name, scope.actor.name or person())


async def find_last_change(scope: Scope) -> RunOperation:
    """Return the operation that undoes the most recent change. Raises SlothError."""
    own = await asyncio.to_thread(open_history(scope).list_changes)
    found: list[tuple[datetime, dict[str, object]]] = [(each.at, {"change": each.id}) for each in own if not each.undone]
    for (namespace, name), applies in (await _list_apply_sets(scope)).items():
        earlier = next((each for each in applies[1:] if each.note.done), None)
        if earlier and not applies[0].note.why and (at := when(applies[0].note.when)):  # a rollback has a `why`
            found.append((at, {"name": name, "namespace": namespace, "to": earlier.number}))
    if not found:
        summary = "there is nothing to undo: sloth keeps approved plans, changes on the page, and applies with --set"
        raise UsageError("assistant/no-change", summary, hint='sloth ask "what changed"')
    return RunOperation(verb="undo", values=max(found, key=lambda each: each[0])[1])


async def _list_apply_sets(scope: Scope) -> dict[tuple[str, str], list[Kept]]:
    """List the stored applies of each set. Only the owner gets any, because their Secrets are encrypted with this machine's key.

    The sets of addons are omitted, because they follow the spec.
    """
    parts: dict[tuple[str, str], list[Object]] = defaultdict(list)
    if scope.actor.is_owner:
        with suppress(ApiError):
            async for page in scope.client.pages(
                "configmaps", scope.namespace or EVERYWHERE, labels=FIRST_PARTS, accept=METADATA
            ):
                for item in page.items:
                    parts[item["metadata"]["namespace"], item["metadata"]["name"].rpartition(".apply-")[0]].append(item)
    from sloth.addon_manager.apply_set import PREFIX, SET_NAMESPACE  # slow to import

    return {
        key: parse_stored_applies(items)
        for key, items in parts.items()
        if key[0] != SET_NAMESPACE or not key[1].startswith(PREFIX)
    }


async def dry_run_undo(scope: Scope, values: Values) -> Part:
    """Dry-run the undo of a change, or the rollback of a set. Raises SlothError, ManyErrors."""
    client = scope.client
    if values.change:
        what = "undo your change of " + re.sub(r"(....)(..)(..)(..)(..).*", r"\1-\2-\3 \4:\5 UTC", values.change)
        draft = await Undo(open_history(scope), values.change).compare(client)
    elif values.name and values.to and scope.actor.is_owner:
        check_path_segments(values.namespace)
        what, seal = f"go back to apply {values.to} of the set {values.name}", KeySeal(data_root(scope.options))
        proposal = await client.manifests.rollback(values.name, int(values.to), values.namespace or None, seal=seal, force=True)

        async def roll_back(client: AsyncClient, done: Sequence[Outcome]) -> None:
            await client.manifests.apply(replace(proposal, saved_digest=client.plan), seal=seal)

        draft = Draft(await list_steps(client, proposal), roll_back)
    else:
        raise refuse_change("undo takes no values")
    part = await describe_draft(client, draft)
    return replace(part, lines=[what, *part.lines]) if part.lines else part
