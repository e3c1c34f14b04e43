"""Tokens for programs: signed JWTs, each with a row in the database, so that it can be listed and revoked."""

from __future__ import annotations

import secrets
import time
from dataclasses import replace
from datetime import UTC, datetime

from pydantic import BaseModel

from sloth.errors import UsageError
from sloth.web.caller_and_session_types import Session
from sloth.web.login.signing_and_encryption_keys import Keys
from sloth.web.login.user_session_database import Store

DEFAULT_LIFETIME, LONGEST_LIFETIME = 30 * 86400, 366 * 86400  # seconds
LONGEST_LABEL = 100
MAX_TOKENS = 100  # of one user


class Token(BaseModel):
    """A token, without its value. An empty `user` is the owner of the server."""

    id: str
    label: str
    user: str
    created: datetime
    expires: datetime


class NewToken(Token):
    """A new token, which is shown only once. Send `token` as `Authorization: Bearer …`."""

    token: str


class Tokens:
    """Manages API tokens. Every method blocks, and raises SlothError. `name` selects one user's tokens, and None selects all."""

    def __init__(self, store: Store, keys: Keys) -> None:
        self._store, self._keys = store, keys

    def create(self, holder: Session, label: str, lifetime: float, *, by: str = "") -> NewToken:
        """Return a token that acts as the user of this session. `by` is for the audit log."""
        if not (0 < len(label) <= LONGEST_LABEL and label.isprintable() and 1 <= lifetime <= LONGEST_LIFETIME):
            summary = f"a token needs a label of up to {LONGEST_LABEL} printable characters, and expires within 366 days"
            raise UsageError("web/token", summary, hint="sloth ui tokens create ci --expires 30d")
        if len(self.list(holder.name)) >= MAX_TOKENS:
            raise UsageError("web/token", f"a user can have at most {MAX_TOKENS} tokens", hint="revoke one of them")
        now = int(time.time())
        session = replace(holder, id=secrets.token_hex(8), kind="token", label=label, created=now, expires=now + int(lifetime))
        value = self._keys.sign(
            {"iss": "sloth", "sub": session.name or "owner", "jti": session.id, "iat": now, "exp": session.expires}
        )
        with self._store.log_change("create", "tokens", session.id, by, user=session.name, label=label):
            self._store.add_session(session)
        return NewToken(**dict(_describe_token(session)), token=value)

    def list(self, name: str | None = None) -> list[Token]:
        statement = "SELECT * FROM sessions WHERE kind = 'token' AND expires > ? AND name = coalesce(?, name) ORDER BY rowid"
        return [_describe_token(Session(*row)) for row in self._store.query(statement, time.time(), name)]

    def revoke(self, token_id: str, name: str | None = None) -> Session | None:
        """Revoke a token, and return its session, or None if the token was not found."""
        is_listed = any(each.id == token_id for each in self.list(name))
        session = self._store.find_session(token_id, "token") if is_listed else None
        if session:
            with self._store.log_change("delete", "tokens", session.id, name or "", user=session.name, label=session.label):
                self._store.delete_session(session.id)
        return session

    def find(self, value: str) -> Session | None:
        """Return the session of a token that this server signed and that is neither expired nor revoked."""
        claims = self._keys.verify(value)
        return self._store.find_session(claims["jti"], "token") if claims else None


def _describe_token(session: Session) -> Token:
    created, expires = (datetime.fromtimestamp(each, UTC) for each in (session.created, session.expires))
    return Token(id=session.id, label=session.label, user=session.name, created=created, expires=expires)
