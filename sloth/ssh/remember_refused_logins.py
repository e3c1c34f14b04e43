"""Remembers refused logins, because hosts ban an address that repeats them (sshd's PerSourcePenalties, fail2ban)."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace

from sloth.errors import ConnectError
from sloth.model.node import Login

REFUSAL_BACKOFF = 300.0  # seconds; a server outlives the repair of a host
_FRESH = 30.0  # seconds in which nobody has repaired it yet


class RefusedLogins:
    """A thread-safe cache of refused logins.

    A node that accepted any login is tried again, as that session may have added the key.
    """

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._admitting: set[str] = set()
        self._refusals: dict[Login, tuple[float, ConnectError]] = {}

    @contextmanager
    def attempt(self, login: Login) -> Iterator[None]:
        """Remember a refusal that the block raises. If the same login was refused recently, raise that error instead."""
        key = replace(login, patience=0.0, waits_once=False, mesh_address="")
        until, earlier = self._refusals.get(key, (0.0, None))
        if earlier and self._clock() < until and not login.is_booting and login.node not in self._admitting:
            repeated = _copy_error(earlier)
            if until - self._clock() < REFUSAL_BACKOFF - _FRESH:
                repeated.detail += f"\nthat was an earlier attempt: this process waits {REFUSAL_BACKOFF:.0f} s before the next"
            raise repeated
        try:
            yield
        except ConnectError as error:
            if error.code == "connect/auth-refused" and error.where == login.node:  # else it is a jump host's
                self._refusals[key] = (self._clock() + REFUSAL_BACKOFF, _copy_error(error))
            raise
        self._admitting.add(login.node)


def _copy_error(error: ConnectError) -> ConnectError:
    """Copy an error, since callers add to its text."""
    return ConnectError(error.code, error.summary, detail=error.detail, where=error.where, hint=error.hint)
