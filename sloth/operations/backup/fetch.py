"""Transfers backups between a node and their storage, and decrypts them temporarily."""

from __future__ import annotations

import hashlib
import os
import tarfile
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from sloth.backup.catalogue import mark, read_trusted_manifest
from sloth.backup.manifest import Manifest
from sloth.backup.names import ARCHIVE, MANIFEST
from sloth.backup.place import Place
from sloth.backup.record import keyring, with_last, with_place
from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import KeepsSecretKeys
from sloth.errors import KubernetesError
from sloth.files.folders import private
from sloth.model.cluster import Cluster
from sloth.model.encryption import Encryption
from sloth.operations.backup.phase_create import CreatedBackup
from sloth.operations.backup.phase_verify import DecryptedBackup
from sloth.runtime.spec import data_root

if TYPE_CHECKING:
    from sloth.runtime.context import RunContext


def download_backup(context: RunContext, cluster: Cluster, made: CreatedBackup, place: Place) -> Manifest:
    """Copy a backup from a node to the storage: the archive first, its manifest last. Raises SlothError."""
    from sloth.ssh.download import fetch

    manifest = read_trusted_manifest(_Held(made.name, made.manifest, place.address), made.name, keyring(context.record))
    with scratch(context) as folder:
        mark(place)
        archive = folder / made.name
        fetch(context.login(cluster.node(made.node)), made.archive, archive, manifest.archive_sha256)
        place.store(made.name + ARCHIVE, archive)
        place.write(made.name + MANIFEST, made.manifest)
    context.record = context.adapters.state.save(
        with_place(with_last(context.record, manifest.name, manifest.taken), place.address)
    )
    return manifest


@contextmanager
def open_backup(context: RunContext, place: Place, manifest: Manifest) -> Iterator[DecryptedBackup]:
    """Download, verify and decrypt a backup; yields a file that is deleted afterwards. Raises SlothError."""
    from sloth.backup.cms import NotSealed
    from sloth.backup.cms import decrypt as pieces
    from sloth.backup.keys import fingerprint

    keys = next(keys for keys in keyring(context.record) if fingerprint(keys.certificate) == manifest.sealed_for)
    with scratch(context) as folder:
        sealed, plain = folder / "sealed", folder / "opened"
        found = _write(sealed, place.pieces(manifest.name + ARCHIVE))
        if found != manifest.archive_sha256:
            raise KubernetesError(
                "backup/damaged",
                f"the archive of {manifest.name} does not match its manifest",
                where=place.address,
                detail=f"expected sha256 {manifest.archive_sha256}\nfound    sha256 {found}",
                hint="sloth backup list",
            )
        try:
            with sealed.open("rb") as stream:
                digest = _write(plain, pieces(stream, keys.key))
        except NotSealed as error:
            raise KubernetesError(
                "backup/damaged",
                f"cannot open the archive of {manifest.name}: {error}",
                where=place.address,
                hint="sloth backup list",
            ) from error
        sealed.unlink()
        yield DecryptedBackup(manifest, str(plain), digest)


def secret_keys(backup: DecryptedBackup, distribution: Distribution) -> Encryption | None:
    """Keys of the Secrets in a decrypted backup, if it contains a file with them. Raises KubernetesError."""
    if not isinstance(distribution, KeepsSecretKeys):
        return None
    path = distribution.encryption_file().lstrip("/")
    try:
        with tarfile.open(backup.path, "r|gz") as archive:
            files = next(archive.extractfile(member) for member in archive if member.name == "files.tar")
            with tarfile.open(fileobj=files, mode="r|") as inner:
                text = next((inner.extractfile(member) for member in inner if member.name == path), None)
                return distribution.read_encryption(text.read().decode()) if text else None
    except (tarfile.TarError, StopIteration, ValueError, KeyError, TypeError) as error:
        raise KubernetesError(
            "backup/damaged",
            f"{backup.manifest.name} does not contain the encryption key of its Secrets",
            detail=f"{path}: {error}",
            hint="sloth backup list",
        ) from error


def _write(path: Path, pieces: Iterator[bytes]) -> str:
    """Write a file with mode 0600; return its SHA-256."""
    from sloth.files.durable import explain_write_errors

    digest = hashlib.sha256()
    with explain_write_errors(path.parent), open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as stream:
        for piece in pieces:
            digest.update(piece)
            stream.write(piece)
    return digest.hexdigest()


@contextmanager
def scratch(context: RunContext) -> Iterator[Path]:
    """A private folder, deleted afterwards. Deletes those of killed runs first, because the lock is held."""
    from sloth.backup.places import OPENED, sweep

    root = private(data_root(context.options) / "clusters" / context.loaded.spec.name)
    sweep(root)
    with tempfile.TemporaryDirectory(prefix=OPENED, dir=root) as folder:
        yield Path(folder)


@dataclass(frozen=True)
class _Held:
    """Storage with a single manifest: that of a new backup on a node."""

    name: str
    text: bytes
    address: str

    def read(self, name: str) -> bytes:
        return self.text if name == self.name + MANIFEST else b""
