"""Phase: restore a backup into a temporary etcd on a control-plane node to verify it."""

from __future__ import annotations

from dataclasses import dataclass
from shlex import quote

from sloth.backup.manifest import Manifest
from sloth.backup.scripts import RESTORE, render_verify_script
from sloth.contracts.distribution import Distribution
from sloth.contracts.distribution_backup_protocol import require_backups
from sloth.errors import KubernetesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Do, Script, Step, Upload, run_steps
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.model.secrets_at_rest_key_rotation import Encryption
from sloth.phases.find_control_plane_node import require_working_server


@dataclass(frozen=True)
class DecryptedBackup:
    """A downloaded and decrypted backup, as a local file."""

    manifest: Manifest
    path: str  # tar.gz
    sha256: str
    encryption: Encryption | None = None  # what Secrets in it were encrypted with; None = plain text, or the data has it itself


@dataclass(frozen=True)
class Verify:
    """A phase that checks that the revision, hash and number of keys of the restored etcd match the manifest."""

    distribution: Distribution
    backup: DecryptedBackup
    title: str = "Verify the backup"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Verify the backup on a control-plane node. Raises KubernetesError `backup/not-the-same`."""
        server = require_working_server(cluster)
        yield Each(title=self.title, scripts={server.name: self._script(server, cluster)})
        return cluster

    def _script(self, node: Node, cluster: Cluster) -> Script[None]:
        manifest = self.backup.manifest
        begin, end = require_backups(self.distribution).scratch_etcd(cluster)
        folder = f"{RESTORE}/verify"
        expected = " ".join(f"{key}={value}" for key, value in manifest.content.items())
        check = Do(
            title="restore into a scratch etcd",
            run=f"sh -c {quote(render_verify_script(folder, manifest.revision, begin, end))}",
            timeout=600.0,
            expected=expected,
            hint=f"sloth ssh {node.name} -- df -h /var/lib",
        )
        result = (yield from run_steps([*build_unpack_steps(self.backup, folder), check]))[-1]
        found = dict(word.partition("=")[::2] for word in result.out.split())
        differs = [
            f"{key}: {found.get(key, 'missing')}, expected {value}"
            for key, value in manifest.content.items()
            if found.get(key) != str(value)
        ]
        if differs:
            raise KubernetesError(
                "backup/not-the-same",
                f"the data in {manifest.name} does not match its manifest",
                detail="\n".join(differs),
                where=node.name,
                hint="sloth backup create && sloth backup verify",
            )


def build_unpack_steps(backup: DecryptedBackup, folder: str) -> list[Step]:
    """Unpack the backup's `etcd.db` and `files.tar` to `folder` on the node, and compare them with the manifest."""
    manifest = backup.manifest
    archive = f"{RESTORE}/{manifest.name}.tar.gz"
    sums = f"{manifest.data_sha256}  {folder}/etcd.db\n{manifest.files_sha256}  {folder}/files.tar\n"
    return [
        Do(title=f"create {RESTORE}", unless=f"[ -d {RESTORE} ]", run=f"mkdir -p {RESTORE} && chmod 700 {RESTORE}"),
        Upload(path=archive, source=backup.path, sha256=backup.sha256, mode=0o600, timeout=3600.0),
        Do(
            title="unpack the backup",
            run=f"umask 077; rm -rf {folder} && mkdir -p {folder} && tar -C {folder} -xzf {archive} && rm -f {archive} && "
            f"printf %s {quote(sums)} | sha256sum -c --quiet --strict -",
            timeout=600.0,
        ),
    ]
