"""Transfers backups between a node and their storage, and decrypts them temporarily."""

from __future__ import annotations

import tarfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from sloth.backup.catalogue import mark, read_trusted_manifest
from sloth.backup.keys import fingerprint
from sloth.backup.manifest import Manifest
from sloth.backup.names import ARCHIVE, MANIFEST
from sloth.backup.pins import pin
from sloth.backup.place import Place
from sloth.backup.record import keyring, with_last, with_place
from sloth.backup.seal import seal_manifest
from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import KeepsSecretKeys
from sloth.errors import KubernetesError
from sloth.model.cluster import Cluster
from sloth.model.encryption import Encryption
from sloth.operations.backup.phase_create import CreatedBackup
from sloth.operations.backup.phase_verify import DecryptedBackup
from sloth.runtime.backup_files import decrypted, scratch
from sloth.runtime.transfer_progress import show_transfer
from sloth.runtime.volume_copies import key_of

if TYPE_CHECKING:
    from sloth.runtime.context import RunContext


def download_backup(context: RunContext, cluster: Cluster, made: CreatedBackup, location: Place) -> Manifest:
    """Copy a backup from a node to the storage: the archive first, its manifest last. Raises SlothError."""
    download_archive(context, cluster, made, location)
    return store_manifest(context, made, location)


def download_archive(context: RunContext, cluster: Cluster, made: CreatedBackup, location: Place) -> None:
    """Copy a backup's archive from its node to the backup location. The node keeps the archive only until its next backup.

    Raises SlothError.
    """
    from sloth.ssh.download import fetch

    manifest = check_created(context, made, location)
    with scratch(context) as folder:
        mark(location)
        archive = folder / made.name
        login, size = context.login(cluster.node(made.node), cluster), manifest.archive_size
        with show_transfer(context.adapters.emit, "fetch the snapshot", made.node) as show:
            fetch(login, made.archive, archive, manifest.archive_sha256, report=lambda done: show(done, size))
        with show_transfer(context.adapters.emit, "store the snapshot") as report:
            location.store(made.name + ARCHIVE, archive, report)


def store_manifest(context: RunContext, made: CreatedBackup, location: Place) -> Manifest:
    """Seal and store the manifest, after which the backup exists. Raises SlothError."""
    manifest = check_created(context, made, location)
    keys = next(keys for keys in keyring(context.record) if fingerprint(keys.certificate) == manifest.sealed_for)
    sealed = replace(made, manifest=seal_manifest(made.manifest, made.name, keys))
    location.write(made.name + MANIFEST, sealed.manifest)
    return note_stored(context, sealed, location)


def note_stored(context: RunContext, made: CreatedBackup, location: Place) -> Manifest:
    """Pin the manifest of a backup that is at the backup location, and record the backup as the latest. Raises SlothError."""
    manifest = check_created(context, made, location)
    pin(location, manifest, made.manifest)
    context.record = context.adapters.state.save(
        with_place(
            with_last(context.record, manifest.name, manifest.taken, partial=bool(manifest.volume_problems)), location.address
        )
    )
    return manifest


def check_created(context: RunContext, made: CreatedBackup, location: Place) -> Manifest:
    """Return the manifest if a node of this cluster has signed it. Raises KubernetesError."""
    return read_trusted_manifest(_Held(made.name, made.manifest, location.address), made.name, keyring(context.record))


@contextmanager
def open_backup(context: RunContext, location: Place, manifest: Manifest) -> Iterator[DecryptedBackup]:
    """Download, verify and decrypt a backup; yields a file that is deleted afterwards. Raises SlothError."""
    file, key, title = manifest.name + ARCHIVE, key_of(context, manifest), f"the archive of {manifest.name}"
    with decrypted(context, location, file, sha256=manifest.archive_sha256, key=key, title=title) as (plain, digest):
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


@dataclass(frozen=True)
class _Held:
    """Storage with a single manifest: that of a new backup on a node."""

    name: str
    text: bytes
    address: str

    def read(self, name: str) -> bytes:
        return self.text if name == self.name + MANIFEST else b""
