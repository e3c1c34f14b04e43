"""Stores the OpenID Connect grants of all users encrypted, and refreshes the grants before they expire."""

from __future__ import annotations

import threading
import time
from dataclasses import asdict
from typing import TYPE_CHECKING

from sloth.errors import CredentialsError
from sloth.model.secret import Secret
from sloth.web.login.oidc_grant_types import Grant, GrantEnded
from sloth.web.login.signing_and_encryption_keys import Keys
from sloth.web.login.user_session_database import Store

if TYPE_CHECKING:
    from sloth.web.login.oidc_client import Provider

_PAUSE = 5.0  # seconds between two refreshes that fail


class CurrentToken(Secret):
    """The current ID token of one grant. The object stays the same, and equal only to itself, when the grant is refreshed.

    So the user's `Actor` stays the same: clients, watches and plans go on with the new value. The masker never learns it.
    """

    __slots__ = ("failure", "grant", "lock", "retry_at")

    def __init__(self, grant: Grant) -> None:
        self.grant, self.lock = grant, threading.Lock()
        self.failure: CredentialsError | None = None
        self.retry_at = 0.0

    def reveal(self) -> str:
        return self.grant.id_token

    def __eq__(self, other: object) -> bool:
        return self is other

    def __hash__(self) -> int:
        return id(self)


class Grants:
    """Stores and refreshes grants. Every method blocks, and raises SlothError.

    Threads are never cancelled, so no rotated refresh token is lost.
    """

    def __init__(self, store: Store, keys: Keys, provider: Provider) -> None:
        self._store, self._keys, self._provider = store, keys, provider
        self._tokens: dict[str, CurrentToken] = {}

    def seal(self, grant: Grant) -> str:
        return self._keys.seal(asdict(grant))

    def find(self, grant_id: str) -> CurrentToken | None:
        """Return a valid ID token, or None if the grant has ended."""
        token = self._tokens.get(grant_id) or self._load(grant_id)
        if token is None or not token.grant.is_due:
            return token
        # Providers end a grant whose refresh token is used twice. Only those whose token has expired wait for the lock,
        # and not for a provider that has failed: they would occupy the threads that identify all other users.
        if token.lock.acquire(blocking=time.time() >= token.grant.expires and not token.failure):
            try:
                self._refresh(grant_id, token)
            except GrantEnded:
                self._delete(grant_id)
                return None
            finally:
                token.lock.release()
        if token.failure and time.time() >= token.grant.expires:
            raise token.failure.with_traceback(None)
        return token

    def release(self, grant_id: str) -> None:
        """Delete the grant unless a session still uses it. A user's last grant is also revoked at the provider.

        Only the last, because a provider may end all of a user's grants with one (RFC 7009, section 2.1), as Google does.
        """
        if not self._store.query("SELECT 1 FROM sessions WHERE grant_id = ? AND expires > ?", grant_id, time.time()):
            token = self._tokens.get(grant_id) or self._load(grant_id)
            self._delete(grant_id)
            others = "SELECT 1 FROM sessions WHERE name = ? AND expires > ?"
            if token and not self._store.query(others, token.grant.name, time.time()):
                self._provider.revoke(token.grant)

    def _refresh(self, grant_id: str, token: CurrentToken) -> None:
        if grant_id not in self._tokens or (not token.grant.refresh_token and time.time() >= token.grant.expires):
            raise GrantEnded
        if token.grant.refresh_token and token.grant.is_due and time.time() >= token.retry_at:
            try:
                fresh = self._provider.refresh(token.grant)
            except CredentialsError as error:  # a provider that is down logs nobody out
                token.failure, token.retry_at = error, time.time() + _PAUSE
                return
            if fresh.name != token.grant.name:
                raise GrantEnded
            token.grant, token.failure = fresh, None
            self._store.change("UPDATE grants SET sealed = ? WHERE id = ?", self.seal(fresh), grant_id)

    def _load(self, grant_id: str) -> CurrentToken | None:
        sealed = dict(self._store.query("SELECT id, sealed FROM grants"))
        for ended in set(self._tokens) - set(sealed):
            if not self._store.query("SELECT 1 FROM grants WHERE id = ?", ended):  # not one that another thread just added
                self._tokens.pop(ended, None)
        content = self._keys.unseal(sealed[grant_id]) if grant_id in sealed else None
        spec = self._provider.spec
        if content is None or (content["issuer"], content["client_id"]) != (spec.issuer, spec.client_id):
            return None  # its tokens must not go to another provider, or to the clusters of another
        return self._tokens.setdefault(grant_id, CurrentToken(Grant(**content)))

    def _delete(self, grant_id: str) -> None:
        self._store.change("DELETE FROM grants WHERE id = ?", grant_id)
        self._tokens.pop(grant_id, None)
