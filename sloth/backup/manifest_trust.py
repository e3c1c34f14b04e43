"""Verifies that a backup manifest belongs to this cluster."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from sloth.backup.generate_keys_and_sign import check_signature, compute_fingerprint
from sloth.backup.manifest import Manifest, ManifestTooNew, UnreadableManifest, split_signature
from sloth.backup.names import MANIFEST
from sloth.backup.state_entries import Keys
from sloth.errors import KubernetesError


class ManifestSource(Protocol):
    """A source of manifests."""

    @property
    def address(self) -> str:
        """The source's address, for use in messages."""

    def read(self, name: str) -> bytes:
        """Content of a small file; b"" if it does not exist."""


def read_trusted_manifest(location: ManifestSource, name: str, ring: Sequence[Keys]) -> Manifest:
    """Manifest of a backup, signed by a node of this cluster and encrypted for one of its keys. Raises KubernetesError."""
    return verify_manifest(location.read(name + MANIFEST) if ring else b"", name, ring, location.address)


def verify_manifest(text: bytes, name: str, ring: Sequence[Keys], address: str) -> Manifest:
    """Verify and parse a manifest like `read_trusted_manifest`, from `text` that was already read at `address`."""
    if not ring:
        raise KubernetesError(
            "backup/no-key",
            f"cannot decrypt {name}: this cluster's state has no backup key",
            where=address,
            hint="fill in `sloth state import --backup-keys FILE`",
        )
    try:
        signed = split_signature(text)
        manifest = signed.manifest
        keys = next((keys for keys in ring if compute_fingerprint(keys.certificate) == manifest.sealed_for), None)
        if keys is None and compute_fingerprint(ring[0].certificate) in manifest.replaced_keys.split():
            raise KubernetesError(
                "backup/key-replaced",
                f"{name} has a newer key: this state is from before a `sloth certs rotate --backup-key`",
                where=address,
                hint="sloth explain backup/key-replaced",
            )
        if keys is None:
            raise KubernetesError(
                "backup/other-key",
                f"{name} was encrypted with a key that the state does not have",
                where=address,
                hint="fill in `sloth state import --backup-keys FILE`",
            )
        check_signature(signed.line, signed.signature, keys.signing_public, name)
        if manifest.name != name:
            raise UnreadableManifest(f"it belongs to {manifest.name}")
    except ManifestTooNew as error:
        summary = f"the manifest of {name} needs a newer sloth: {error}"
        raise KubernetesError("backup/too-new", summary, where=address, hint="sloth explain backup/too-new") from error
    except UnreadableManifest as error:
        raise KubernetesError(
            "backup/damaged", f"cannot use the manifest of {name}: {error}", where=address, hint="sloth backup list"
        ) from error
    return manifest
