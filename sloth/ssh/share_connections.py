"""Lets the parts of one command use the same SSH connection, because each login costs about six round trips."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from sloth.model.node import Login

if TYPE_CHECKING:
    from sloth.ssh.connect import Connector
    from sloth.ssh.tuned_paramiko_transport import SshConnection

_MAX_IDLE_SECONDS = 10.0  # seconds, after which a new login is the quicker way to learn whether the host is still there


@dataclass(eq=False)
class SharedConnection:
    """A connection with the number of its users."""

    wire: SshConnection
    login: Login
    connector: Connector
    users: int = 1
    command: threading.Lock = field(default_factory=threading.Lock)  # held while one runs, because `MaxSessions` may be 1


class SharedLogins:
    """A thread-safe pool of SSH connections. A connection closes when it has no user and is no longer offered to others."""

    def __init__(self, *, is_sharing: bool = False) -> None:
        self._is_sharing = is_sharing
        self._lock = threading.Lock()
        self._offered: dict[Login, SharedConnection] = {}

    def connect(self, login: Login, connector: Connector, *, is_private: bool = False) -> SharedConnection:
        """Return a connection, which the caller must release. Raises ConnectError.

        A login without `waits_once` follows a boot or a new key or firewall, so it must prove that the way in still works.
        """
        key = _sharing_key(login)
        with self._lock:
            link = self._offered.get(key) if login.waits_once and not is_private else None
            if link and link.wire.is_active() and link.wire.silence < _MAX_IDLE_SECONDS:
                link.users += 1
                return link
        link = SharedConnection(connector.connect(login), login, connector)
        with self._lock:
            if self._is_sharing and not is_private:
                self._withdraw(key)
                self._offered[key] = link
        return link

    def release(self, link: SharedConnection, *, has_failed: bool = False) -> None:
        """Stop using a connection. With `has_failed`, the connection is not offered to further users."""
        key = _sharing_key(link.login)
        with self._lock:
            link.users -= 1
            if self._offered.get(key) is not link:
                _end_if_unused(link)
            elif has_failed:
                self._withdraw(key)

    def withdraw_all(self) -> None:
        """Make later users log in again, because a change of a node may have changed who can log in."""
        with self._lock:
            for key in list(self._offered):
                self._withdraw(key)

    def close(self) -> None:
        self._is_sharing = False
        self.withdraw_all()

    def _withdraw(self, key: Login) -> None:
        if link := self._offered.pop(key, None):
            _end_if_unused(link)


def _sharing_key(login: Login) -> Login:
    return replace(login, patience=0.0, waits_once=False)


def _end_if_unused(link: SharedConnection) -> None:
    if not link.users:
        link.wire.end()
        link.connector.release(link.login)


_PRESENT: ContextVar[SharedLogins | None] = ContextVar("shared_logins", default=None)


def get_shared_logins() -> SharedLogins:
    """Return the connections of the surrounding `sharing_logins`. Without one, each user has its own connection."""
    return _PRESENT.get() or SharedLogins()


@contextmanager
def sharing_logins() -> Iterator[None]:
    """Share the connections of the transports that are created in the block, until the outermost such block ends."""
    if _PRESENT.get():
        yield
        return
    shared = SharedLogins(is_sharing=True)
    token = _PRESENT.set(shared)
    try:
        yield
    finally:
        _PRESENT.reset(token)
        shared.close()
