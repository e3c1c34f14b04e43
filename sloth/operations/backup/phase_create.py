"""Phase: create an encrypted backup on a control-plane node."""

from __future__ import annotations

from dataclasses import dataclass, field

from sloth.backup.install_node_programs import update_upload_script
from sloth.backup.names import MANIFEST, parse_cluster_name
from sloth.backup.scripts import PROGRAM, SPOOL
from sloth.contracts.distribution import Distribution
from sloth.errors import KubernetesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Script, run_step, run_steps
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.phases.backup.key import build_backup_program_steps, update_key
from sloth.phases.find_control_plane_node import require_working_server

_BACKUP_TIMEOUT = 900.0


@dataclass
class CreatedBackup:
    """A backup that has been created on a node. The phase fills in the fields for its caller."""

    node: str = ""
    name: str = ""
    manifest: bytes = b""  # as it lies on the node, signature included
    archive: str = ""  # path on the node


@dataclass(frozen=True)
class MakeBackup:
    """Create a backup on a working control-plane node. The caller must store the backup."""

    distribution: Distribution
    made: CreatedBackup = field(default_factory=CreatedBackup)
    title: str = "Back up the control plane"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Install and run the backup program on the node, and read the program's result."""
        server = require_working_server(cluster)
        answers = yield Each(title=self.title, scripts={server.name: self._script(server, cluster)})
        self.made.node = server.name
        self.made.name, self.made.manifest = answers[server.name]
        self.made.archive = f"{SPOOL}/{self.made.name}.tar.gz.cms"
        return cluster

    def _script(self, node: Node, cluster: Cluster) -> Script[tuple[str, bytes]]:
        make = Do(
            title="create an encrypted backup",
            run=f"sh {PROGRAM}",
            timeout=_BACKUP_TIMEOUT,
            expected=f"{cluster.spec.name}-20000101T000000Z",
            hint=f"sloth ssh {node.name} -- df -h /var/lib",
        )
        yield from update_key(node, cluster, self.distribution)
        yield from update_upload_script()
        made = (yield from run_steps([*build_backup_program_steps(node, cluster, self.distribution), make]))[-1]
        name = made.out.splitlines()[-1] if made.out else ""
        if parse_cluster_name(name) != cluster.spec.name:
            raise KubernetesError(
                "backup/not-made", f"{node.name} created no backup", detail=made.out, where=node.name, hint="sloth status"
            )
        read = yield from run_step(Ask(title="read the backup's manifest", run=f"cat {SPOOL}/{name}{MANIFEST}"))
        return name, f"{read.out}\n".encode()
