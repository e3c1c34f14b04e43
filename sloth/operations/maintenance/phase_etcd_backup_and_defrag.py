"""Defines the phases of the maintenance window that concern only etcd."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from shlex import quote

from sloth.backup.scripts import PROGRAM
from sloth.contracts.lifecycle import HasEtcd
from sloth.etcd.member_and_snapshot_steps import wait_healthy
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Do, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.phases.find_control_plane_node import require_working_server
from sloth.phases.kubernetes.etcd_quorum_guard import find_other_server, guard_restart, save_snapshot


@dataclass(frozen=True)
class SaveSnapshot:
    """Save a snapshot on a control-plane node."""

    distribution: HasEtcd
    title: str = "Save an etcd snapshot"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Save the etcd snapshot. Raises StepError."""
        yield from save_snapshot(self.distribution.etcd_access(), require_working_server(cluster), "before-maintenance")
        return cluster


@dataclass(frozen=True)
class RunScheduledBackup:
    """Run the backup timer's program on one node. The program needs only a key that may add files."""

    node: str
    title: str = "Back up"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Create and send a backup. Raises StepError, also if the backup is partial."""
        # 75: the timer's own backup is under way, as at every full hour that both schedules name.
        run = f"until sh {PROGRAM} --send; do [ $? = 75 ] || exit 1; sleep 15; done"
        step = Do(title="create and upload a backup", run=run, timeout=6 * 3600.0, hint="sloth backup create")
        yield Each(title=self.title, scripts={self.node: script_from_steps(step)})
        return cluster


@dataclass(frozen=True)
class Defragment:
    """Shrink etcd's database file on one member at a time, because a member does not respond while it is defragmented."""

    distribution: HasEtcd
    may_begin: Callable[[str], bool]
    title: str = "Defragment etcd"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Defragment each etcd member. Raises KubernetesError `etcd/quorum` or StepError."""
        access = self.distribution.etcd_access()
        for node in cluster.control_plane:
            if not self.may_begin(node.name):
                break
            yield from guard_restart(self.distribution, cluster, find_other_server(node, cluster), node, then="sloth health")
            flags = access.flags(node.mesh_address, seconds=280)
            defragment = Do(title="defragment etcd", run=f"etcdctl defrag {flags}", hint="sloth health")
            script = script_from_steps(
                [require_disk_space(access.data_dir), defragment, wait_healthy(access, node.mesh_address, node.name)]
            )
            yield Each(title=f"defragment etcd on {node.name}", scripts={node.name: script})
        return cluster


def require_disk_space(data_dir: str) -> Do:
    """Return a step that fails unless the disk's free space exceeds twice the size of etcd's database file.

    etcd writes a copy of the file, and can crash if the disk fills (etcd#18810).
    """
    file = quote(f"{data_dir}/member/snap/db")
    free, needed = f"df -Pk {file} | awk 'NR == 2 {{print $4}}'", f"du -k {file} | awk '{{print 2 * $1}}'"
    return Do(title="find disk space for a copy of etcd's file", run=f'test "$({free})" -gt "$({needed})"', hint="sloth health")
