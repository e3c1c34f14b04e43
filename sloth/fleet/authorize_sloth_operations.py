"""Authorizes sloth's own operations with RBAC. They are reviewed as kinds of the API group `sloth.dev`, which need not exist."""

from __future__ import annotations

from typing import Literal

from sloth.errors import UsageError
from sloth.fleet.acting_user import Actor
from sloth.kube import AsyncClient

GROUP = "sloth.dev"
Subject = Literal["addons", "audit", "backups", "clusters", "health", "nodes", "recoveries", "runs", "specs", "upgrades"]


async def is_allowed(actor: Actor, client: AsyncClient, verb: str, subject: str) -> bool:
    """Return whether RBAC allows the actor `verb` on `subject`.

    The owner is not reviewed, because the owner can run the command anyway and must be able to work while the API server is down.
    """
    if actor.is_owner:
        return True
    spec = {"resourceAttributes": {"group": GROUP, "resource": subject, "verb": verb}}
    review = await client.create({"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview", "spec": spec})
    return bool(review["status"]["allowed"])


async def require_permission(actor: Actor, client: AsyncClient, verb: str, subject: str) -> None:
    """Refuse an actor whom RBAC does not allow `verb` on `subject`. Raises SlothError."""
    if not await is_allowed(actor, client, verb, subject):
        hint = f"ask an administrator for a ClusterRole with the verb {verb} on {subject}.{GROUP}"
        raise UsageError("web/forbidden", f"{actor.name} may not {verb} {subject}", hint=hint)
