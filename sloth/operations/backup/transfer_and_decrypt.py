"""Transfers backups between a node and their storage, and decrypts them temporarily."""

from __future__ import annotations

import tarfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from sloth.backup.authenticate_files_with_hmac import seal_manifest
from sloth.backup.catalogue import mark, read_trusted_manifest
from sloth.backup.detect_replaced_backups import pin_manifest
from sloth.backup.generate_keys_and_sign import compute_fingerprint
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import Manifest
from sloth.backup.names import ARCHIVE, MANIFEST
from sloth.backup.state_entries import get_keyring, with_backup_location, with_last_backup
from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import KeepsSecretKeys
from sloth.errors import KubernetesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.secrets_at_rest_key_rotation import Encryption
from sloth.operations.backup.phase_create import CreatedBackup
from sloth.operations.backup.phase_verify import DecryptedBackup
from sloth.runtime.open_backup_files import open_decrypted_file, open_scratch_directory
from sloth.runtime.transfer_progress import show_transfer
from sloth.runtime.volume_backups import require_backup_key

if TYPE_CHECKING:
    from sloth.runtime.run_context import RunContext


def download_backup(context: RunContext, cluster: Cluster, made: CreatedBackup, location: BackupLocation) -> Manifest:
    """Copy a backup from a node to the storage: the archive first, its manifest last. Raises SlothError."""
    download_archive(context, cluster, made, location)
    return store_manifest(context, made, location)


def download_archive(context: RunContext, cluster: Cluster, made: CreatedBackup, location: BackupLocation) -> None:
    """Copy a backup's archive from its node to the backup location. The node keeps the archive only until its next backup.

    Raises SlothError.
    """
    from sloth.ssh.download import download_file

    manifest = verify_created_manifest(context, made, location)
    with open_scratch_directory(context) as folder:
        mark(location)
        archive = folder / made.name
        login, size = context.login(cluster.node(made.node), cluster), manifest.archive_size
        with show_transfer(context.adapters.emit, "fetch the snapshot", made.node) as show:
            download_file(login, made.archive, archive, manifest.archive_sha256, report=lambda done: show(done, size))
        with show_transfer(context.adapters.emit, "store the snapshot") as report:
            location.store(made.name + ARCHIVE, archive, report)


def store_manifest(context: RunContext, made: CreatedBackup, location: BackupLocation) -> Manifest:
    """Seal and store the manifest, after which the backup exists. Raises SlothError."""
    manifest = verify_created_manifest(context, made, location)
    keys = next(keys for keys in get_keyring(context.record) if compute_fingerprint(keys.certificate) == manifest.sealed_for)
    sealed = replace(made, manifest=seal_manifest(made.manifest, made.name, keys))
    location.write(made.name + MANIFEST, sealed.manifest)
    return record_stored_backup(context, sealed, location)


def record_stored_backup(context: RunContext, made: CreatedBackup, location: BackupLocation) -> Manifest:
    """Pin the manifest of a backup that is at the backup location, and record the backup as the latest. Raises SlothError."""
    manifest = verify_created_manifest(context, made, location)
    pin_manifest(location, manifest, made.manifest)
    context.record = context.adapters.state.save(
        with_backup_location(
            with_last_backup(context.record, manifest.name, manifest.taken, partial=bool(manifest.volume_problems)),
            location.address,
        )
    )
    return manifest


def verify_created_manifest(context: RunContext, made: CreatedBackup, location: BackupLocation) -> Manifest:
    """Return the manifest if a node of this cluster has signed it. Raises KubernetesError."""
    return read_trusted_manifest(
        _SingleManifestStorage(made.name, made.manifest, location.address), made.name, get_keyring(context.record)
    )


@contextmanager
def open_backup(context: RunContext, location: BackupLocation, manifest: Manifest) -> Iterator[DecryptedBackup]:
    """Download, verify and decrypt a backup; yields a file that is deleted afterwards. Raises SlothError."""
    file, key, title = manifest.name + ARCHIVE, require_backup_key(context, manifest), f"the archive of {manifest.name}"
    with open_decrypted_file(context, location, file, sha256=manifest.archive_sha256, key=key, title=title) as (plain, digest):
        yield DecryptedBackup(manifest, str(plain), digest)


def read_secret_keys(backup: DecryptedBackup, distribution: Distribution) -> Encryption | None:
    """Return the Secrets' encryption keys from a decrypted backup, if the backup has a key file. Raises KubernetesError."""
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
class _SingleManifestStorage:
    """A storage that holds only the manifest of a new backup on a node."""

    name: str
    text: bytes
    address: str

    def read(self, name: str) -> bytes:
        return self.text if name == self.name + MANIFEST else b""
