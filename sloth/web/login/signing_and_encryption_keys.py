"""The server's keys: one signs API tokens, and one encrypts the identity provider's tokens. joserfc is imported on first use."""

from __future__ import annotations

import json
import os
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import Any

from sloth.errors import StateError
from sloth.files.atomic_write import create_file, explain_write_errors
from sloth.files.directory_helpers import private
from sloth.state import aes_gcm_file_format
from sloth.state.passphrase import passphrase

_SIGNATURE = "HS256"
_ENCRYPTION = {"alg": "dir", "enc": "A256GCM"}
_LARGEST_SEALED = 1 << 20  # bytes; an ID token with many groups exceeds joserfc's own limit


class Keys:
    """The signing and encryption keys, in one file that is encrypted like the state.

    Every method blocks on first use, and raises SlothError.
    """

    def __init__(self, folder: Path) -> None:
        self._path, self._root = folder / "keys.sealed", folder.parent

    def sign(self, claims: dict[str, Any]) -> str:
        from joserfc import jwt

        return jwt.encode({"alg": _SIGNATURE}, claims, self.pair[0])

    def verify(self, token: str) -> dict[str, Any] | None:
        """Return the claims of a token that `sign` created, or None if the token is invalid."""
        from joserfc import errors, jwt

        try:
            return jwt.decode(token, self.pair[0], [_SIGNATURE]).claims
        except (errors.JoseError, ValueError, TypeError, RecursionError):
            return None

    def seal(self, content: dict[str, Any]) -> str:
        from joserfc import jwe

        return jwe.encrypt_compact(dict(_ENCRYPTION), json.dumps(content), self.pair[1])

    def unseal(self, sealed: str) -> dict[str, Any] | None:
        """Decrypt a text that `seal` created, or return None if the text is invalid."""
        from joserfc import errors, jwe

        registry = jwe.JWERegistry(algorithms=list(_ENCRYPTION.values()))
        registry.max_ciphertext_length = _LARGEST_SEALED
        try:
            return dict(json.loads(jwe.decrypt_compact(sealed, self.pair[1], registry=registry).plaintext or b""))
        except (errors.JoseError, ValueError, TypeError, LookupError, AssertionError, RecursionError):
            return None

    @cached_property
    def pair(self) -> tuple[Any, Any]:
        from joserfc.jwk import OctKey

        secret = passphrase(self._root)
        if not self._path.exists():
            with explain_write_errors(self._path.parent), suppress(FileExistsError):  # another process was quicker
                private(self._path.parent)
                create_file(self._path, aes_gcm_file_format.seal(os.urandom(64), secret, {"keys": "ui"}))
        try:
            keys = aes_gcm_file_format.unseal(aes_gcm_file_format.parse_sealed(self._path.read_bytes()), secret)
        except (OSError, aes_gcm_file_format.Unsealable) as error:
            hint = f"set SLOTH_PASSPHRASE as before, or end all tokens: rm {self._path}"
            raise StateError("web/login-store", "cannot decrypt the keys of log-ins", detail=str(error), hint=hint) from None
        return OctKey.import_key(keys[:32]), OctKey.import_key(keys[32:])
