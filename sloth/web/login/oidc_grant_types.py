"""Defines a grant: the tokens that an OpenID Connect provider has issued to one user."""

from __future__ import annotations

import time
from dataclasses import dataclass, field

_REFRESH_MARGIN = 60.0  # seconds before the expiry at which a token is refreshed


class GrantEnded(Exception):
    """The identity provider issues no more tokens for this login."""


@dataclass(frozen=True)
class Grant:
    """The tokens and identity of one OpenID Connect login. `notice` tells the user what the provider left out."""

    issuer: str
    client_id: str
    subject: str
    name: str
    id_token: str = field(repr=False)
    refresh_token: str = field(repr=False)
    received: float
    expires: float
    notice: str

    @property
    def is_due(self) -> bool:
        return time.time() > self.expires - min(_REFRESH_MARGIN, (self.expires - self.received) / 2)
