"""Encrypts the Secrets in plans and in the apply history with the key that encrypts the state."""

from __future__ import annotations

import hmac
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from sloth.errors import KubernetesError
from sloth.model.secret import Secret


class KeySeal:
    """Implements `redact_secrets.Seal` with the user's key, which is looked up when needed. `root` is sloth's directory."""

    def __init__(self, root: Path) -> None:
        self._root = root

    def close(self, plain: bytes, about: str) -> bytes:
        """Encrypt (AES-256-GCM). Raises CredentialsError."""
        from sloth.state.aes_gcm_file_format import seal
        from sloth.state.passphrase import passphrase

        return seal(plain, passphrase(self._root), {"what": about})

    def open(self, sealed: bytes, about: str) -> bytes:
        """Decrypt. Raises KubernetesError (`kube/sealed`), CredentialsError."""
        from sloth.state.aes_gcm_file_format import Unsealable, WrongPassphrase, parse_sealed, unseal
        from sloth.state.passphrase import passphrase

        try:
            taken = parse_sealed(sealed)
            if taken.header.get("what") != about:
                raise Unsealable("it was encrypted for another purpose")
            return unseal(taken, passphrase(self._root))
        except Unsealable as error:
            other = isinstance(error, WrongPassphrase)
            raise KubernetesError(
                "kube/sealed",
                f"cannot decrypt the Secrets in {about}",
                detail="they were encrypted with another passphrase or key" if other else str(error),
                hint="set SLOTH_PASSPHRASE to that of the user who applied it, or apply from the files",
            ) from error


class RecordSeal(KeySeal):
    """Encrypts addon histories with a `seed` from the cluster's state, so that they survive a change of passphrase.

    Also decrypts data that earlier versions encrypted with the user's key.
    """

    def __init__(self, root: Path, seed: Callable[[], Secret | None]) -> None:
        super().__init__(root)
        self._seed = seed

    def _key(self) -> Secret | None:
        from sloth.state.passphrase import KEY_PREFIX

        seed = self._seed()
        return seed and Secret(KEY_PREFIX + hmac.digest(seed.reveal().encode(), b"addon histories", "sha256").hex(), known=False)

    def close(self, plain: bytes, about: str) -> bytes:
        from sloth.state.aes_gcm_file_format import seal

        key = self._key()
        return seal(plain, key, {"what": about}) if key else super().close(plain, about)

    def open(self, sealed: bytes, about: str) -> bytes:
        from sloth.state.aes_gcm_file_format import Unsealable, parse_sealed, unseal

        with suppress(Unsealable):
            taken = parse_sealed(sealed)
            if taken.generated and taken.header.get("what") == about and (key := self._key()):
                return unseal(taken, key)
        return super().open(sealed, about)
