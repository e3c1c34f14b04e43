"""Identifies the caller from a cookie or a token.

On the loopback address, only the owner can log in: the URL that `sloth ui` opens contains a one-time ticket, which is exchanged
for a cookie. In team mode, the owner cannot log in.
"""

from __future__ import annotations

import hashlib
import secrets
import time
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

from starlette.concurrency import run_in_threadpool
from starlette.requests import HTTPConnection

from sloth.fleet import Actor
from sloth.kube.audit.auditor import person
from sloth.web.caller_and_session_types import Caller, Kind, Session
from sloth.web.login.api_tokens import Tokens
from sloth.web.login.oidc_grant_types import Grant
from sloth.web.login.signing_and_encryption_keys import Keys
from sloth.web.login.store_and_refresh_oidc_grants import Grants
from sloth.web.login.user_session_database import Store
from sloth.web.login.users import User, Users

if TYPE_CHECKING:
    from sloth.web.login.oidc_client import Provider

SESSION_LIFETIME, TICKET_LIFETIME = 7 * 86400, 3600  # seconds


@dataclass(frozen=True)
class Team:
    """The `clusters` that a team may access. Users of the `provider` get only the clusters in `trusting`, which trust it."""

    clusters: frozenset[str]
    provider: Provider | None = None
    trusting: frozenset[str] = frozenset()


class Logins:
    """Manages the sessions of a server. All methods but `identify` block, and the methods raise SlothError.

    Cookies and tickets are valid only in their `realm`. The owner's realm is new for each process, because a tab that stays open
    sends its cookie to the next process that uses the port.
    """

    def __init__(self, folder: Path, team: Team | None = None, *, realm: str = "") -> None:
        self.team = team
        self.realm = realm or ("team" if team else secrets.token_hex(16))
        self.store, self.keys = Store(folder), Keys(folder)
        self.users, self.tokens = Users(self.store), Tokens(self.store, self.keys)
        self.provider = team.provider if team else None
        self._grants = Grants(self.store, self.keys, self.provider) if self.provider else None

    def issue_ticket(self) -> str:
        """Return a new one-time login ticket for the owner."""
        return self._start(Session("", "ticket", time.time() + TICKET_LIFETIME))

    def redeem_ticket(self, ticket: str) -> str | None:
        """Return the cookie of a new session, if the ticket is unused."""
        found = None if self.team else self._find_session(ticket, "ticket")
        if not found or not self.store.delete_session(found.id):
            return None
        return self._start(Session("", "browser", time.time() + SESSION_LIFETIME))

    def log_in_user(self, user: User) -> str:
        """Return the cookie of a new session."""
        return self._start(Session("", "browser", time.time() + SESSION_LIFETIME, user.identity.user, user.name))

    def log_in_grant(self, grant: Grant) -> str:
        """Return the cookie of a new session."""
        assert self._grants  # noqa: S101  the grant is from the provider
        session = Session("", "browser", time.time() + SESSION_LIFETIME, grant.name, grant_id=secrets.token_hex(16))
        return self._start(session, self._grants.seal(grant))

    def log_out(self, connection: HTTPConnection) -> None:
        session = self._find_request_session(connection)
        if session and session.kind == "token":
            self.revoke_token(session.id, session.name)
        elif session:
            self.store.delete_session(session.id)
            self._release_grant(session)

    def revoke_token(self, token_id: str, name: str) -> bool:
        """Revoke an API token of the user `name`, and return whether the user had such a token."""
        if session := self.tokens.revoke(token_id, name):
            self._release_grant(session)
        return session is not None

    def _release_grant(self, ended: Session) -> None:
        if ended.grant_id and self._grants:
            self._grants.release(ended.grant_id)

    async def identify(self, connection: HTTPConnection) -> Caller | None:
        """Return who sent this request, or None for nobody. Long streams ask again every second."""
        # Starlette's threads, because slow SSH calls can occupy all of asyncio's.
        return await run_in_threadpool(self._identify, connection)

    def _find_request_session(self, connection: HTTPConnection) -> Session | None:
        scheme, _, token = connection.headers.get("authorization", "").partition(" ")
        if scheme.lower() == "bearer":
            return self.tokens.find(token.strip())
        cookie = connection.cookies.get(connection.app.state.server.cookie)
        return self._find_session(cookie, "browser") if cookie else None

    def _identify(self, connection: HTTPConnection) -> Caller | None:
        session = self._find_request_session(connection)
        if session is None or bool(session.name) != bool(self.team):
            return None
        if not self.team:
            return Caller(person(), Actor(), session)
        if session.user and (user := self.users.find(session.user)):
            return Caller(session.name, Actor(session.name, acting_as=user.identity, clusters=self.team.clusters), session)
        if session.grant_id and self._grants and (current := self._grants.find(session.grant_id)):
            return Caller(session.name, Actor(session.name, current, clusters=self.team.trusting), session, current.grant.notice)
        return None

    def _start(self, session: Session, sealed_grant: str = "") -> str:
        secret = secrets.token_urlsafe(32)
        self.store.add_session(replace(session, id=self._hash_secret(secret)), sealed_grant)
        return secret

    def _find_session(self, secret: str, kind: Kind) -> Session | None:
        return self.store.find_session(self._hash_secret(secret), kind)

    def _hash_secret(self, secret: str) -> str:
        return hashlib.sha256(f"{self.realm} {secret}".encode(errors="replace")).hexdigest()
