"""Checks the permissions for sloth's own operations that routes require."""

from __future__ import annotations

import asyncio
from typing import Literal

from sloth.fleet import authorize_sloth_operations
from sloth.kube import AsyncClient
from sloth.web.caller_and_session_types import Caller

Verb = Literal["get", "list", "create", "delete"]
Subject = authorize_sloth_operations.Subject
# Every pair that a route asks for. docs/reference/web-ui.md says what each allows.
VERBS: dict[Subject, tuple[Verb, ...]] = {
    "addons": ("list", "create"),
    "audit": ("list",),
    "backups": ("list", "create"),
    "clusters": ("get", "create"),
    "health": ("get",),
    "nodes": ("create",),
    "recoveries": ("create",),
    "runs": ("get", "list"),
    "specs": ("create",),
    "upgrades": ("get", "create"),
}


async def is_allowed(caller: Caller, client: AsyncClient, verb: Verb, subject: Subject) -> bool:
    return await authorize_sloth_operations.is_allowed(caller.actor, client, verb, subject)


async def list_allowed_verbs(caller: Caller, client: AsyncClient) -> dict[str, list[str]]:
    """Return the verbs that the caller may use on each of sloth's own subjects. Raises SlothError."""
    pairs = [(verb, subject) for subject, verbs in VERBS.items() for verb in verbs]
    answers = await asyncio.gather(*(is_allowed(caller, client, *pair) for pair in pairs))
    allowed = {pair for pair, answer in zip(pairs, answers, strict=True) if answer}
    return {subject: [verb for verb in verbs if (verb, subject) in allowed] for subject, verbs in VERBS.items()}


async def require_permission(caller: Caller, client: AsyncClient, verb: Verb, subject: Subject) -> None:
    """Raise SlothError unless the caller may use `verb` on `subject`."""
    await authorize_sloth_operations.require_permission(caller.actor, client, verb, subject)
