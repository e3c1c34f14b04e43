"""Builds the steps that move a node's data aside before a restore, and move it back.

`aside.sh` does the work for every distribution.
"""

from __future__ import annotations

from pathlib import PurePosixPath
from shlex import quote

from sloth.backup.rollback import get_rollback_point
from sloth.backup.scripts import render_template
from sloth.etcd.connection_settings import EtcdAccess
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_restore_layout import NodeState
from sloth.model.node_step_types import Do
from sloth.node_setup.wait_for_data_disks import SCRIPT, mount_functions

ASIDE = "/var/lib/sloth/aside"
_HIDDEN = ".sloth-aside"  # on a disk of etcd's own


def set_aside_step(state: NodeState, node: Node, cluster: Cluster) -> Do:
    """Return a step that stops the node and moves its data aside. Data saved by an earlier run of the same restore is kept."""
    name = _get_restore_generation(cluster)
    is_empty = f"! ls -d {' '.join(state.files)} {state.etcd}/member 2>/dev/null | grep -q ."
    return Do(
        title="stop the control plane and move its data aside",
        unless="" if name else is_empty,  # a restore must remember that the node was empty
        run=render_aside_script(state, f"set_aside {quote(name)}"),
        timeout=240.0,
        hint=f"sloth ssh {node.name} -- df -h",
    )


def keep_copy_step(state: NodeState, node: Node, cluster: Cluster, *, before: str = "true") -> Do:
    """Return a step that runs the shell command `before`, then copies the node's data aside, once per restore."""
    return Do(
        title="save etcd's current data",
        run=render_aside_script(state, f"{before} && keep_copy {quote(_get_restore_generation(cluster))}"),
        hint=f"sloth ssh {node.name} -- df -h",
    )


def restore_old_data_step(state: NodeState, node: Node, cluster: Cluster) -> Do:
    """Return a step that stops what the unfinished restore has started, and moves the old data back."""
    return Do(
        title="put the old data back",
        run=render_aside_script(state, f"put_back {quote(_get_restore_generation(cluster))}"),
        timeout=600.0,
        hint=f"sloth ssh {node.name} -- df -h",
    )


def reset_step(state: NodeState, etcd: EtcdAccess, node: Node, cluster: Cluster, *, is_founder: bool) -> Do:
    """Undo an interrupted creation or join. Refuses while the other members may need the node's etcd."""
    servers = cluster.control_plane if node.is_control_plane else ()
    peers = [etcd.client(other.mesh_address) for other in servers if other.name != node.name]
    commands = render_template(
        "reset.sh",
        FLAGS=f"--endpoints={','.join(peers)} {etcd.credentials(seconds=10, indirect=True)}",
        KEY=etcd.key,
        PEER=etcd.peer(node.mesh_address),
        PEERS="true" if peers else "false",
        FOUNDER="true" if is_founder else "false",
    )
    return Do(
        title="undo an interrupted join",
        run=f"sh -c {quote(render_aside_script(state, commands))}",
        timeout=180.0,
        hint="sloth up",
    )


def scratch_folder(state: NodeState) -> str:
    """Return a folder on etcd's disk in which restored data can be prepared."""
    return f"{state.etcd}/{_HIDDEN}/new"


def delete_old_data_step(state: NodeState) -> Do:
    """Return a step that deletes the old data that was moved aside on etcd's disk. It runs when the host leaves the cluster."""
    folders = " ".join(f"{folder}/{_HIDDEN}" for folder in state.spare)
    return Do(title="delete old data of etcd", run=f"rm -rf {folders}", hint="sloth down")


def render_aside_script(state: NodeState, commands: str) -> str:
    """Return shell text that runs `commands` with the functions of `aside.sh`."""
    parents = sorted({str(PurePosixPath(path).parent) for path in state.files if path.startswith("/var/")})
    text = render_template(
        "aside.sh",
        ASIDE=ASIDE,
        HIDDEN=_HIDDEN,
        DISKS=SCRIPT,
        ETCD=state.etcd,
        SCRATCH=scratch_folder(state),
        FILES=" ".join(state.files),
        PARENTS=" ".join(parents),
        SPARE=" ".join(state.spare),
        MOUNTS=mount_functions(),
        STOP=state.stop,
    )
    return f"(\n{text}\n{commands}\n)"


def _get_restore_generation(cluster: Cluster) -> str:
    back = get_rollback_point(cluster.record)
    return back.generation if back else ""
