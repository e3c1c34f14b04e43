"""Creates authentication tokens for development.

The signing key belongs to this user on this machine and is stored outside all projects, so no image or commit contains the key.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from joserfc.errors import JoseError

from sloth.errors import StateError
from sloth.files.atomic_write import create_file, explain_read_errors, explain_write_errors
from sloth.files.data_and_cache_directories import data_dir
from sloth.files.directory_helpers import private
from sloth.micro.gateway.jwt_keys_and_signing import create_key, public_jwks, sign_token
from sloth.micro.gateway.settings import DEV_ISSUER, Jwt
from sloth.model.common_command_options import Options, Outcome

_FILE = "micro-dev-key.json"


def dev_issuer(options: Options) -> Jwt:
    """The settings that accept development tokens. Raises StateError."""
    return Jwt(issuer=DEV_ISSUER, audience=DEV_ISSUER, jwks=public_jwks(_load_or_create_key(options)))


def dev_key_file(options: Options) -> Path:
    """Return the path of the private key, for services that issue tokens under `sloth micro run`. Raises StateError."""
    _load_or_create_key(options)
    return (data_dir(options.state_dir) / _FILE).absolute()


def create_dev_token(options: Options, roles: Sequence[str], subject: str, seconds: float) -> Outcome:
    """Create a token that is signed with this machine's development key. Raises SlothError."""
    token = sign_token(
        _load_or_create_key(options), issuer=DEV_ISSUER, audience=DEV_ISSUER, subject=subject, roles=roles, seconds=seconds
    )
    return Outcome("Token", data={"token": token, "subject": subject, "roles": list(roles), "seconds": seconds}, text=token)


def _load_or_create_key(options: Options) -> str:
    folder = data_dir(options.state_dir)
    file = folder / _FILE
    if not file.exists():
        with explain_write_errors(folder), suppress(FileExistsError):  # `run` and `token` may start at once
            private(folder)
            create_file(file, create_key(DEV_ISSUER).encode())
    try:
        with explain_read_errors(folder):
            public_jwks(key := file.read_text(encoding="utf-8"))
    except (ValueError, TypeError, KeyError, JoseError):
        raise StateError("gateway/bad-dev-key", "the development key is damaged", hint=f"rm '{file}'") from None
    return key
