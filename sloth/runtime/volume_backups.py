"""Verifies the volume backups at the backup location."""

from __future__ import annotations

import tarfile
import zlib
from contextlib import closing
from dataclasses import dataclass
from typing import TYPE_CHECKING

from sloth.backup.decrypt_and_verify_stream import ChunkStream, DamagedFileError, decrypt_chunks, require_digest
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import Manifest
from sloth.backup.query_node_volumes import OpenedVolumeBackup
from sloth.backup.state_entries import get_keyring, require_private_key
from sloth.backup.unpack_volume_on_node import verify_volume_backup
from sloth.errors import ConnectError, Interrupted, ManyErrors, SlothError, flat
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import VolumeCopy
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.model.secret import Secret
from sloth.phases.discovery import connect_phases
from sloth.runtime.open_backup_files import open_volume_backup, read_with_progress

if TYPE_CHECKING:
    from sloth.runtime.run_context import RunContext


def verify_copy(context: RunContext, location: BackupLocation, copy: VolumeCopy, key: Secret) -> None:
    """Verify one of a volume backup's `parts` by reading it completely, on a node if a node can fetch it. Raises SlothError."""
    archive = open_volume_backup(context, location, copy, key)
    if verify_on_node(context, archive):
        return
    title = f"the backup of {copy.title}"
    try:
        with closing(read_with_progress(context.adapters.emit, location, copy.file, title)) as pieces:
            if archive.key:
                require_digest(title, copy.sha256, ChunkStream(pieces).finish())
            else:
                _read_tar(ChunkStream(decrypt_chunks(pieces, sha256=copy.sha256, key=key, title=title)), title)
    except DamagedFileError as damage:
        raise archive.note_damage(damage) from damage


def verify_on_node(context: RunContext, archive: OpenedVolumeBackup) -> bool:
    """Verify the volume backup on a node. Return False if no node could read it.

    Raises KubernetesError for damage, or Interrupted.
    """
    if not archive.key or context.rehearsal or not context.loaded.spec.backup.to:
        return False
    check = _VerifyVolumeBackup(archive)
    try:
        context.attempt([*connect_phases(context.tools), check], context.cluster(as_recorded=True))
    except (SlothError, ManyErrors) as errors:
        error = flat([errors])[0]
        if isinstance(error, Interrupted) or error.code == "backup/damaged":
            raise
        archive.note(f"this machine reads the backup of {archive.copy.title}: {error.summary}")
    return check.is_done


@dataclass
class _VerifyVolumeBackup:
    """A phase that verifies a volume backup on a control-plane node.

    A worker must neither read old backups nor decide which of them `prune` relies on.
    """

    archive: OpenedVolumeBackup
    is_done: bool = False
    title: str = "Read a volume backup"

    def run(self, cluster: Cluster) -> PhaseRun:
        for name in (node.name for node in cluster.control_plane):
            try:
                answers = yield Each(title=self.title, scripts={name: verify_volume_backup(self.archive, name)}, may_fail=True)
            except ConnectError:
                continue
            self.is_done = answers[name]
            if self.is_done:
                break
        return cluster


def _read_tar(stream: ChunkStream, title: str) -> None:
    """Read a tar.gz to its end. Raises Damage."""
    try:
        with tarfile.open(fileobj=stream, mode="r|gz") as tar:
            while tar.next():
                tar.members.clear()  # type: ignore[attr-defined]  # it would remember every file
    except (tarfile.TarError, zlib.error, EOFError) as error:
        stream.finish()  # a wrong digest is the better explanation
        raise DamagedFileError(f"cannot read {title}: {error}") from error
    stream.finish()


def require_backup_key(context: RunContext, manifest: Manifest) -> Secret:
    """Return the private key that decrypts a trusted backup's files. Raises StateError."""
    return require_private_key(get_keyring(context.record), manifest.sealed_for, f"open {manifest.name}")
