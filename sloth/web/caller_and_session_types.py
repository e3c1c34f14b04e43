"""Defines the sender of a request: the logged-in user and the user's session."""

from __future__ import annotations

import time
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Literal

from sloth.fleet import Actor

Kind = Literal["ticket", "browser", "token"]


@dataclass(frozen=True)
class Session:
    """The login of a local `user`, of an identity provider's grant, or, if neither is set, of the owner.

    `name` is the name that clusters see. The `id` alone grants no access: the `id` is a digest of the cookie, or the `jti` of a
    token that also needs a signature.
    """

    id: str
    kind: Kind
    expires: float
    name: str = ""
    user: str | None = None
    grant_id: str | None = None
    label: str = ""
    created: float = field(default_factory=time.time)


@dataclass(frozen=True)
class Caller:
    """A user who is logged in. `name` is for people and for rate limits; `actor` is what clusters see.

    `notice` tells the user what is wrong with their log-in.
    """

    name: str
    actor: Actor
    session: Session = field(default=Session("", "browser", 0), compare=False)
    notice: str = field(default="", compare=False)


# For the wording of errors only: a cluster's refusal has another remedy for each kind of log-in.
CURRENT_CALLER: ContextVar[Caller | None] = ContextVar("caller", default=None)
