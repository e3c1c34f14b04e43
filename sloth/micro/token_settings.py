"""Reads the SLOTH_AUTH_* environment variables, and creates the key that replaces them in tests."""

from __future__ import annotations

import logging
import os
from functools import cache
from pathlib import Path
from typing import NamedTuple

from sloth.micro.asgi_types_and_helpers import VERIFIED_PEER
from sloth.micro.context import Context
from sloth.micro.faults import Fault
from sloth.micro.gateway.jwt_keys_and_signing import create_key, public_jwks

VARIABLES = ("SLOTH_AUTH_JWKS", "SLOTH_AUTH_ISSUER", "SLOTH_AUTH_AUDIENCE", "SLOTH_AUTH_ROLES_CLAIM")
KEY_VARIABLE = "SLOTH_AUTH_KEY"  # a private JWK, or its file
_TEST_ISSUER = "sloth-test"
log = logging.getLogger("sloth.micro")


class TokenSettings(NamedTuple):
    """The keys, issuer and audience of the tokens that this process accepts."""

    jwks: str
    issuer: str
    audience: str
    roles_claim: str = ""


def read_token_settings(context: Context) -> TokenSettings:
    """Read the SLOTH_AUTH_* variables. If none is set outside sloth's server, trust a random key that stays in the process."""
    settings = TokenSettings(*[os.environ.get(name, "") for name in VARIABLES])
    is_served = VERIFIED_PEER in context.scope
    return settings if any(settings) or is_served else _create_test_key()[1]


def read_signing_key(settings: TokenSettings) -> str:
    """Return the private key that signs tokens. Raises Fault (503) if there is no key, or OSError."""
    if settings.issuer == _TEST_ISSUER:
        return _create_test_key()[0]
    source = os.environ.get(KEY_VARIABLE, "").strip()
    # isfile first: an OSError would put a key of another format into the log, as the file's name.
    key = Path(source).read_text(encoding="utf-8") if os.path.isfile(source) else source
    if not (key.lstrip().startswith("{") and settings.issuer and settings.audience):
        log.error("no token is issued until %s is a private JWK or its file, and %s are set", KEY_VARIABLE, VARIABLES[1:3])
        raise Fault(503, "the service has no key to sign tokens", code="keys-unavailable")
    return key


@cache
def _create_test_key() -> tuple[str, TokenSettings]:
    log.warning("SLOTH_AUTH_* are not set: tokens count only in the process that issued them")
    key = create_key()
    return key, TokenSettings(public_jwks(key), _TEST_ISSUER, _TEST_ISSUER)
