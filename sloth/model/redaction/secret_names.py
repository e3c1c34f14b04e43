"""Decides from the name of a field, variable, flag or header whether its value is a secret."""

from __future__ import annotations

import re
from collections.abc import Iterable
from functools import lru_cache

_CREDENTIAL = r"token|passw(or)?d|passphrase|secret|credential"
_CREDENTIAL_FIELD = re.compile(rf"{_CREDENTIAL}|(api|private|access)_?-?key", re.IGNORECASE)
# The others are matched against names in the form `admin_password`.
_CERTAIN = re.compile(
    rf"{_CREDENTIAL}|connection_?string|authorization$|dockerconfigjson|(^|_)(pass|pwd|dsn|salt|cookie|auth)$"
    r"|(api|private|access|licen[cs]e|encryption|signing|master|auth|admin|account|client|app|ssh|tls|shared|fernet)_?keys?($|_)"
)
_PASSWORD = re.compile(
    r"(passw(or)?d|passphrase|passcode|masterauth|(^|_)(require|store|key|db|bind|admin|root|user|ssh|smtp)?(pass|pwd?))$"
)
_LIKELY = re.compile(
    r"(^|_)(psk|creds|dockercfg|(priv|db|database|service|certificate|consumer|unseal|hmac|secret_?access)_?key)$"
    r"|^http_header_value\d+$"  # Grafana's data sources
)
_SUGGESTIVE = re.compile(r"(keys?|pass|pwd?|sess(ion)?_?id|secret_id|(^|_)(sig|signature|session|seed|pepper|jwt|pat|hmac))$")
_ENDS_AS_SECRET = re.compile(r"(token|secret|credentials?|key|key_(data|base)|authorization|auth|cookie|salt|dsn|psk|string)$")
_POINTER = re.compile(
    r"(^|_)(existing|pull_secrets?)(_|$)|^(env|command|vault|sops)$"
    r"|(^|_)(names?|refs?|arn|path|file|dir|namespace|type|kind|mode|method|id|url|endpoint|host|port|provider|class|version"
    r"|ttl|seconds|length|lifetime|duration|expiration|interval|timeout|audience|user|username|database)$"
)
_LOOKALIKE = re.compile(
    r"(proxy|fastcgi|uwsgi|grpc)_pass$|_stdin$|^no_|(public|pub|host)_?keys?$"
    r"|allow_empty_password$|password_(encryption|authentication)$|(^|_)(num|max|server)_tokens$|_(ms|enabled)$"
)
_DERIVED = re.compile(r"(^|_)(checksum|hash|sha\d*|digest|fingerprint|revision|public|uid)(_|$)")
_PUBLIC = re.compile(
    r"(^|_)(user|username|namespace|database|dbname|db|host|hostname|server|region|zone|type|provider|env|environment|stage"
    r"|tier|mode|profile|level|name|cluster|domain|bucket|driver|kind|version)$"
)
_WORD_BORDER = re.compile(r"(?<=[a-z0-9])(?=[A-Z])|[^A-Za-z0-9]+")


def is_secret_name(name: str, *, certain: bool = False) -> bool:
    """Whether a field of this name holds a secret (`apiKey`), and not just says where one is (`existingSecret`).

    `certain` is for callers that refuse input. Those names must not grow, or specs that were valid would be refused.
    """
    words = _snake_case(name)
    if _POINTER.search(words):
        return False
    if certain:
        return bool(_CERTAIN.search(words))
    return not _LOOKALIKE.search(words) and any(pattern.search(words) for pattern in (_CERTAIN, _PASSWORD, _LIKELY))


def is_secret_field(path: Iterable[str | int]) -> bool:
    """Whether a field of the spec is, or lies below, one that is named for a credential, unlike `credentialId`."""
    names = (part for part in path if isinstance(part, str) and part != "secret" and not part.endswith("Id"))
    return any(_CREDENTIAL_FIELD.search(name) for name in names)


@lru_cache(maxsize=4096)  # asked for every word of a log
def suggests_secret(name: str) -> bool:
    """Return whether a random-looking value under this name, such as `STRIPE_KEY`, would be a secret."""
    words = _snake_case(name)
    return is_secret_name(name) or bool(_SUGGESTIVE.search(words) and not _LOOKALIKE.search(words))


def is_password_name(name: str) -> bool:
    """Return whether the name is that of a password, which a person may have chosen and which can be ordinary words."""
    return bool(_PASSWORD.search(_snake_case(name)))


def ends_with_secret_word(name: str) -> bool:
    """Whether the last word names the secret: `service-token`, but not `token-service` or `external-secrets`."""
    return is_password_name(name) or bool(_ENDS_AS_SECRET.search(_snake_case(name)))


def is_secret_reference_name(name: str) -> bool:
    """Return whether a field of this name only locates or describes a secret, as `existingSecret` does."""
    return bool(_POINTER.search(_snake_case(name)))


def is_derived_name(name: str) -> bool:
    """Whether the field has something public that is computed from a secret, such as Helm's `checksum/secret`."""
    return bool(_DERIVED.search(_snake_case(name)))


def is_public_name(name: str) -> bool:
    """Whether this key of a Secret usually holds a setting, such as `DB_HOST`."""
    return bool(_PUBLIC.search(_snake_case(name))) and not is_secret_name(name)


def _snake_case(name: str) -> str:
    return _WORD_BORDER.sub("_", name).strip("_").lower()
