"""Keys and tokens that sloth signs itself. A key is a private JWK as JSON."""

from __future__ import annotations

import json
import re
import time
from collections.abc import Mapping, Sequence
from typing import Any

import msgspec
from joserfc import jwt
from joserfc.errors import JoseError
from joserfc.jwk import ECKey

from sloth.micro.gateway.settings import Jwt

_ALGORITHM = "ES256"
_MAX_KEYS = 8


def create_key(key_id: str = "") -> str:
    """Create a private key. The key's id is `key_id`, or else the key's thumbprint."""
    key = ECKey.generate_key("P-256", {"alg": _ALGORITHM, "use": "sig"})
    return json.dumps({**key.as_dict(private=True), "kid": key_id or key.thumbprint()})


def public_jwks(key: str) -> str:
    """The key set that verifies this key's tokens."""
    return json.dumps({"keys": [ECKey.import_key(json.loads(key)).as_dict(private=False)]})


def project_issuer(project: str, namespace: str, key: str) -> Jwt:
    """The settings that accept the tokens of one deployment of a project, and of no other."""
    return Jwt(issuer=f"{project}.{namespace}", audience=project, jwks=public_jwks(key))


def read_own_issuer(text: str) -> Jwt:
    """Parse the token issuer that a Service declares for itself. Raises ValueError.

    The keys are re-encoded, because a key that Envoy rejects would stop route updates for all services. A URL in place of the
    keys is refused, because a tenant could then make the gateway connect to any address.
    """
    try:
        given = msgspec.json.decode(text, type=Jwt)
        keys = [_copy_public_key(each) for each in json.loads(given.jwks)["keys"]]
    except (ValueError, TypeError, LookupError, RecursionError, JoseError, msgspec.MsgspecError):
        raise ValueError("expected JSON with issuer, audience and jwks, which holds public P-256 keys with a kid") from None
    names = [given.issuer, given.audience, given.roles_claim, *(key["kid"] for key in keys)]
    if len(keys) > _MAX_KEYS or not all(re.fullmatch(r"[!-~]{1,200}", name) for name in names):
        raise ValueError(f"expected at most {_MAX_KEYS} keys, and names of 1 to 200 visible ASCII characters")
    if given.is_for_development:
        raise ValueError("it names the development issuer or key, which only `sloth micro run` accepts")
    return msgspec.structs.replace(given, jwks=json.dumps({"keys": keys}))


def _copy_public_key(given: Mapping[str, Any]) -> dict[str, Any]:
    point = ECKey.import_key({"kty": "EC", "crv": "P-256", "x": given["x"], "y": given["y"]})
    return {**ECKey.import_key(point.as_pem()).as_dict(), "alg": _ALGORITHM, "kid": str(given["kid"])}


def sign_token(
    key: str,
    *,
    issuer: str,
    audience: str,
    subject: str,
    roles: Sequence[str],
    seconds: float,
    more: Mapping[str, Any] | None = None,
) -> str:
    """Sign a token that expires after `seconds`. `more` holds additional claims."""
    private, now = ECKey.import_key(json.loads(key)), int(time.time())
    claims = {"iss": issuer, "aud": audience, "sub": subject, "roles": list(roles), "iat": now, "exp": now + round(seconds)}
    return jwt.encode({"alg": _ALGORITHM, "kid": private.kid}, {**(more or {}), **claims}, private)
