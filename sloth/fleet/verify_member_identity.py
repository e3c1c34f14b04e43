"""Verifies that the API server identifies a team member's client as that member.

An access proxy may drop `Impersonate-*` headers or replace a token. The member would then have the proxy's rights.
"""

from __future__ import annotations

import asyncio
import base64
import json
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from typing import Any

from sloth.errors import SlothError, UsageError
from sloth.fleet.acting_user import Actor
from sloth.kube import ApiError, AsyncClient
from sloth.kube.telemetry.observer import About

PROOF_SECONDS = 30.0
_REVIEW = "/apis/authentication.k8s.io/v1/selfsubjectreviews"
_ACCOUNT = "system:serviceaccount:"
_RESERVED = ("system:", "kubeadm:")


class IdentityProof:
    """Verifies the identity of one client.

    As the client's observer, this object blocks all other requests until that succeeds.
    """

    def __init__(self, actor: Actor) -> None:
        self._actor = actor
        self._valid_until = float("-inf")
        self._doubt = "the cluster has not been asked yet"

    @asynccontextmanager
    async def hold(self, client: AsyncClient) -> AsyncIterator[None]:
        """Verify the identity now and periodically during the block, because a watch reconnects for hours. Raises SlothError."""
        await self._renew(client)
        renewing = asyncio.create_task(self._keep_renewing(client))
        try:
            yield
        finally:
            renewing.cancel()

    def begin(self, about: About) -> None:
        """Refuse a request while the identity is in doubt. Raises UsageError."""
        if about.request.path != _REVIEW:
            self._require_verified()

    def waits(self, about: About) -> bool:
        return False

    def flush(self) -> None:
        return

    async def _keep_renewing(self, client: AsyncClient) -> None:
        while True:
            await asyncio.sleep(PROOF_SECONDS)
            with suppress(SlothError):  # the borrower's next request meets the outage or the doubt
                await self._renew(client)

    async def _renew(self, client: AsyncClient) -> None:
        if time.monotonic() < self._valid_until:
            return
        try:
            seen = await client.who_am_i()
        except ApiError as error:
            # These have better advice of their own, and give nobody a client either.
            if error.status in (401, 429) or error.status >= 500 or "cannot impersonate" in error.detail:
                raise
            self._doubt = f"it responds to a SelfSubjectReview with status {error.status}; Kubernetes has that since 1.28"
        else:
            self._doubt = find_identity_mismatch(self._actor, seen.name, seen.groups)
        self._require_verified()
        self._valid_until = time.monotonic() + PROOF_SECONDS

    def _require_verified(self) -> None:
        if self._doubt:
            raise UsageError(
                "fleet/identity-unproved",
                f"the cluster does not confirm that this server acts as {self._actor.name or 'the impersonated user'}",
                detail=self._doubt,
                hint="ask an administrator to share the cluster by an address that passes on impersonation and tokens",
            )


def needs_identity_proof(actor: Actor) -> bool:
    """Return whether the actor claims a specific identity. A token without a name is only a credential of this machine's user."""
    return bool(actor.name) if actor.token else actor.acting_as is not None


def find_identity_mismatch(actor: Actor, name: str, groups: Sequence[str]) -> str:
    """Describe how the user that the cluster sees differs from the actor or has extra groups. Returns "" if both match."""
    added = [group for group in groups if not _is_automatic_group(group, name)]
    if actor.acting_as and not actor.token:
        is_same = name == actor.acting_as.user
        foreign = [group for group in added if group not in actor.acting_as.groups]
    else:
        claims = _decode_jwt_claims(actor.token.reveal()) if actor.token else {}
        is_same = name == actor.name or _is_token_subject(claims, name, actor.name)
        foreign = [group for group in added if claims and not _can_token_grant_group(claims, group, name)]
    if not name or not is_same:
        return f"it sees the user {name or '(none)'}"
    return f"it adds the groups {', '.join(foreign)}" if foreign else ""


def _is_automatic_group(group: str, name: str) -> bool:
    if group in ("system:authenticated", "system:authenticated:oauth"):  # the second is OpenShift's
        return True
    namespace = name.removeprefix(_ACCOUNT).partition(":")[0]
    return name.startswith(_ACCOUNT) and group in ("system:serviceaccounts", f"system:serviceaccounts:{namespace}")


def _can_token_grant_group(claims: dict[str, Any], group: str, name: str) -> bool:
    """Return whether the token's claims can explain the user's membership in `group`."""
    if group.startswith(_RESERVED):
        return group in _list_texts(claims)
    # A prefix shows that the token was read, and a cluster maps its groups as it likes. A bare name may be a proxy's own.
    if name not in claims.values() or "_claim_names" in claims:  # distributed claims are not in the token
        return True
    return group.endswith(tuple(_list_texts(claims)))


def _list_texts(claim: object) -> list[str]:
    if isinstance(claim, dict):
        return _list_texts(list(claim.values()))
    if isinstance(claim, list):
        return [text for item in claim for text in _list_texts(item)]
    return [text for text in claim.split(",") if text] if isinstance(claim, str) else []


def _is_token_subject(claims: dict[str, Any], name: str, member: str) -> bool:
    """Return whether `name` is the token's subject or email address.

    Clusters that trust the same identity provider can use different prefixes.
    """
    if name.startswith(_RESERVED):
        return name.startswith(_ACCOUNT) and name == claims.get("sub")
    email = str(claims.get("email"))
    is_own = claims.get("email_verified") is True or member == email or member.endswith(f":{email}")  # else anybody may type it
    if is_own and "@" in email and (name == email or name.endswith(f":{email}")):
        return True
    subjects = [value for key, value in claims.items() if key == "sub" or member == value or member.endswith(f":{value}")]
    return any(name == f"{claims.get('iss')}#{subject}" for subject in subjects)  # the API server's default prefix


def _decode_jwt_claims(token: str) -> dict[str, Any]:
    """Return the claims of a JWT, whose signature was checked at login. Returns no claims for any other kind of token."""
    try:
        claims = json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))
    except (IndexError, ValueError):
        return {}
    return claims if isinstance(claims, dict) else {}
