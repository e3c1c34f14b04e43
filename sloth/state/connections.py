"""Opens the store of connections to clusters that sloth did not create. The store uses the state's encryption key."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from sloth.state.vault import Vault


def vault_in(root: Path) -> Vault:
    """Return the user's connection store in sloth's data directory `root`. The key is read on first use."""
    from sloth.files.atomic_write import replace_file
    from sloth.state.vault import Vault

    def close(plain: bytes, about: dict[str, Any]) -> bytes:
        from sloth.state.aes_gcm_file_format import seal
        from sloth.state.passphrase import passphrase

        return seal(plain, passphrase(root), about)

    def reopen(blob: bytes) -> tuple[Mapping[str, Any], bytes]:
        from sloth.state.aes_gcm_file_format import parse_sealed, unseal
        from sloth.state.passphrase import passphrase

        taken = parse_sealed(blob)
        return taken.header, unseal(taken, passphrase(root))

    return Vault(root / "connections", close, reopen, replace_file)
