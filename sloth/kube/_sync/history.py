# Written by `make sync` from sloth/kube/_async/history.py: change that file.
"""The last applies of a set, kept in the cluster beside the list of its members."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from sloth.errors import ConnectError
from sloth.kube._sync.access import who_am_i
from sloth.kube._sync.apply import carry_out
from sloth.kube.applying.history import KEPT, Kept, Note, SelectPublic, counted, kept_in, noted, pieces, selector
from sloth.kube.applying.inventory import Entry
from sloth.kube.applying.plan import ApplySet, Plan
from sloth.kube.faults import ApiError
from sloth.kube.wire import Object
from sloth.model.author import find_author

if TYPE_CHECKING:
    from sloth.kube._sync.core import Core
    from sloth.kube.applying.redact_secrets import Seal


def recorded(
    client: Core,
    plan: Plan,
    chosen: ApplySet,
    seal: Seal,
    note: Note,
    *,
    force: bool = False,
    public: SelectPublic | None = None,
) -> list[Entry]:
    """Carry the plan out as one more apply of the set; one that changes nothing is not kept. Raises what `carry_out` does."""
    client = client.part_of(note.digest or plan.digest)
    known = history(client, chosen)
    if known and all(each.settled or each.action == "keep" for each in plan.changes):
        return carry_out(client, plan, chosen, force=force)
    number = known[0].number + 1 if known else 1
    entry = replace(counted(note, plan), by=_who(client), author=client.connection.author or find_author())
    parts = pieces(chosen, number, plan, seal, entry, public=public)
    # Written before: an apply that broke off half-way can be rolled back.
    for part in parts:
        client.apply(part, force=True)
    done = carry_out(client, plan, chosen, force=force)
    client.apply(noted(parts[0], replace(entry, done=True)), force=True)
    _forget(client, [part for old in known[KEPT - 1 :] for part in old.parts])
    return done


def _who(client: Core) -> str:
    """The user, as the server knows us; empty if it does not tell (before Kubernetes 1.28)."""
    try:
        return who_am_i(client).name
    except ApiError:
        return ""


def _forget(client: Core, parts: Sequence[Object]) -> None:
    """The apply is complete, so an error here must not fail the apply. The next apply deletes what is left."""
    for part in parts:
        with suppress(ApiError, ConnectError):
            client.delete("configmaps", part["metadata"]["name"], part["metadata"]["namespace"])


def history(client: Core, chosen: ApplySet) -> list[Kept]:
    """The applies that are kept, the last one first. Raises ApiError."""
    return kept_in(client.list("configmaps", chosen.namespace, labels=selector(chosen), limit=0))
