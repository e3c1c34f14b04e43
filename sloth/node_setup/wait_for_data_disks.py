"""Supports separate disks for a node's data directories. Services wait for the disks, and only pods' mounts are removed."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import PurePosixPath
from shlex import join, quote

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Do, Put, Step
from sloth.model.spec import ClusterSpec
from sloth.node_setup.file_templates import HOSTING

SCRIPT = "/usr/local/lib/sloth/disks"
DISK_CHECK = "check that the disks of the data directories are mounted"
_SEEN = f"{SCRIPT}.seen"  # not below /var, which may be the missing disk
_UNIT = "sloth-disks.service"
# The default folders of local-path, K3s' local-storage and OpenEBS' hostpath.
_DEFAULT_ROOTS = ("/opt/local-path-provisioner", "/var/lib/rancher/k3s/storage", "/var/openebs/local")
_NODE_FOLDERS = ("/var/lib/kubelet", "/var/lib/kubelet/pods", "/var/log/pods")
_ATTACH_TIME = 660.0  # seconds in which sloth-volumes.service expects a cloud's volume


def list_volume_root_dirs(spec: ClusterSpec) -> list[str]:
    """List the folders in which provisioners create volumes."""
    paths = [addon.values.get("path") for addon in spec.addons if addon.name in ("local-path", "openebs")]
    return [*_DEFAULT_ROOTS, *(str(PurePosixPath(path)) for path in paths if isinstance(path, str))]


def disk_steps(node: Node, cluster: Cluster, units: Sequence[str], folders: Sequence[str]) -> list[Step]:
    """Make the next steps, and each start of `units`, wait for the disks of `folders`, the kubelet and the volumes.

    `RequiresMountsFor` would not do: it follows no link, and a unit whose disk comes too late for it never starts.
    """
    # Without the kubelet's folder, which the kubelet may mount on itself (kubernetes/kubernetes: hostutil, MakeRShared).
    kept = [*folders, *list_volume_root_dirs(cluster.spec)]
    script = HOSTING.text("disks.sh", FOLDERS=join([*kept, *_NODE_FOLDERS]), KEPT=join(kept), SEEN=_SEEN, SCRIPT=SCRIPT)
    drop_ins = [
        Put(
            path=f"/etc/systemd/system/{unit}.service.d/20-sloth-disks.conf",
            content=f"[Unit]\nRequires={_UNIT}\nAfter={_UNIT}\n\n[Service]\nExecStopPost=-/bin/sh {SCRIPT} note\n",
            mode=0o600,
            then=f"! systemctl is-enabled -q {unit} 2>/dev/null || systemctl daemon-reload",
        )
        for unit in units
    ]
    files: list[Step] = [
        Put(path=SCRIPT, content=script, mode=0o755),
        Put(path=f"/etc/systemd/system/{_UNIT}", content=HOSTING.text(_UNIT, SCRIPT=SCRIPT)),
        *drop_ins,
        Do(title="record the disks in use", unless=f"[ -e {_SEEN} ]", run=f"sh {SCRIPT} note", hint="df -h"),
    ]
    hint = f"sloth ssh {node.name} -- findmnt --fstab"
    if node.machine.existing:  # no waiting: nobody has inspected what a late disk brings along
        check = f"sh -c {quote(script)}"
        return [Do(title=DISK_CHECK, unless=check, run=check, hint=hint), *files]
    title = "wait for the disks of the data directories"
    return [*files, Do(title=title, unless=f"sh {SCRIPT}", run=f"sh {SCRIPT} wait", timeout=_ATTACH_TIME, hint=hint)]


def mount_functions() -> str:
    """Return the shell functions `mounts_below`, `unmount_below`, `unmount_pods` and `is_own_disk`."""
    return HOSTING.text("mounts.sh")


def node_files(folder: str) -> list[str]:
    """List the patterns of the files that the node's programs create in `folder`, from `files/node-files.txt`."""
    lines = [line.split() for line in HOSTING.text("node-files.txt").replace("\\\n", " ").splitlines()]
    return next(words[1:] for words in lines if words[:1] == [folder])


def forget_pod_addresses() -> str:
    """Return the shell command that frees the addresses of ended pods. Other networks, such as Podman's, keep theirs."""
    networks = [f"/var/lib/cni/networks/{name}" for name in node_files("/var/lib/cni/networks")]
    return f"rm -rf /run/sloth/ipam {' '.join(networks)}"
