"""Manages local users, for teams without an identity provider. Clusters see the users by impersonation, always with a prefix."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache

from argon2 import PasswordHasher
from argon2.exceptions import InvalidHashError, VerificationError

from sloth.errors import UsageError
from sloth.kube.connection import Impersonation
from sloth.model.spec import LOCAL_USER_PREFIX
from sloth.web.login.user_session_database import Store

SHORTEST_PASSWORD, LONGEST_PASSWORD = 12, 1024
_NAME = re.compile(r"[a-z0-9][a-z0-9._@+-]{0,62}")
_HASHER = PasswordHasher()  # Argon2id with 64 MiB: the second recommendation of RFC 9106


@dataclass(frozen=True)
class User:
    """A local user. The user and group names do not include the prefix."""

    name: str
    groups: tuple[str, ...] = ()

    @property
    def identity(self) -> Impersonation:
        return Impersonation(LOCAL_USER_PREFIX + self.name, tuple(LOCAL_USER_PREFIX + group for group in self.groups))


class Users:
    """Manages the local users. Every method blocks, and raises SlothError."""

    def __init__(self, store: Store) -> None:
        self._store = store

    def list(self) -> list[User]:
        rows = self._store.query("SELECT name, member_of FROM users ORDER BY name")
        return [User(name, tuple(groups.split())) for name, groups in rows]

    def find(self, name: str) -> User | None:
        rows = self._store.query("SELECT member_of FROM users WHERE name = ?", name) if _NAME.fullmatch(name) else []
        return User(name, tuple(rows[0][0].split())) if rows else None

    def get(self, name: str) -> User:
        if user := self.find(name):
            return user
        raise UsageError("web/user-not-found", f"user {name} not found", hint="sloth ui users list")

    def validate_new_user(self, user: User) -> None:
        """Check that the names are valid and the user does not exist, so that nobody types a password in vain."""
        _check_names([user.name, *user.groups])
        if self.find(user.name):
            raise UsageError("web/user-exists", f"user {user.name} exists already", hint=f"sloth ui users passwd {user.name}")

    def add(self, user: User, password: str) -> None:
        self.validate_new_user(user)
        hashed = _hash_password(password)
        with self._store.log_change("create", "users", user.name, groups=user.groups):
            self._store.change("INSERT INTO users VALUES (?, ?, ?)", user.name, hashed, " ".join(user.groups))

    def set_password(self, name: str, password: str) -> None:
        """Change the password, and end the user's sessions and tokens, which anyone with the old password could have created."""
        hashed = _hash_password(password)
        with self._store.log_change("patch", "users", self.get(name).name, subresource="password"):
            self._store.change("UPDATE users SET password = ? WHERE name = ?", hashed, name)
            self._store.change("DELETE FROM sessions WHERE user = ?", name)

    def set_groups(self, name: str, groups: Sequence[str]) -> None:
        _check_names(groups)
        with self._store.log_change("patch", "users", self.get(name).name, subresource="groups", groups=groups):
            self._store.change("UPDATE users SET member_of = ? WHERE name = ?", " ".join(groups), name)

    def remove(self, name: str) -> None:
        """Delete the user, which also ends the user's sessions and tokens."""
        with self._store.log_change("delete", "users", self.get(name).name):
            self._store.change("DELETE FROM users WHERE name = ?", name)

    def verify(self, name: str, password: str) -> User | None:
        """Return the user if the password is correct. An unknown name takes as long to check as a wrong password."""
        decoy = _get_decoy_hash()
        rows = self._store.query("SELECT password FROM users WHERE name = ?", name) if _NAME.fullmatch(name) else []
        try:
            _HASHER.verify(rows[0][0] if rows else decoy, _encode_password(password))
        except (VerificationError, InvalidHashError):
            return None
        return self.find(name)


def _check_names(names: Sequence[str]) -> None:
    for name in names:
        if not _NAME.fullmatch(name):
            detail = f"use up to 63 lower-case letters, digits and `._@+-`; sloth adds the prefix `{LOCAL_USER_PREFIX}`"
            hint = "sloth ui users add alice --group operators"
            raise UsageError("web/user-name", f"{name!r} cannot be the name of a user or group", detail=detail, hint=hint)


def _hash_password(password: str) -> str:
    if not SHORTEST_PASSWORD <= len(password) <= LONGEST_PASSWORD:
        summary = f"a password needs {SHORTEST_PASSWORD} to {LONGEST_PASSWORD} characters"
        raise UsageError("web/password", summary, hint="run the command again with another password")
    return _HASHER.hash(_encode_password(password))


@cache
def _get_decoy_hash() -> str:
    return _HASHER.hash("of no user")


def _encode_password(password: str) -> bytes:
    """Normalize and encode a password, because terminals and browsers compose accents differently."""
    return unicodedata.normalize("NFC", password).encode(errors="surrogatepass")
