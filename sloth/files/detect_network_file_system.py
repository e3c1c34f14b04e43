"""Detects whether a directory is on a network file system."""

from __future__ import annotations

import os
import re
import subprocess
from pathlib import Path

# Not 9p, virtiofs and drvfs: they show a virtual machine the disk of its own host.
_REMOTE = re.compile(
    r"nfs4?|cifs|smb3|smbfs|afpfs|webdav|afs|ceph|lustre|gpfs|beegfs"
    r"|fuse\.(sshfs|rclone|s3fs|gcsfuse|glusterfs|juicefs|ceph-fuse)"
)
_LINUX = re.compile(r"^\S+ (\S+) (\S+) ", re.MULTILINE)  # proc_mounts(5)
_MACOS = re.compile(r" on (/.*) \((\w+)[,)]")  # mount(8)


def is_on_network_file_system(folder: Path) -> bool:
    """Return whether `folder` is on a network file system. Returns False if this cannot be determined."""
    path = Path(os.path.realpath(folder))
    above = {len(point.parts): kind for point, kind in list_mounts() if path.is_relative_to(point)}
    return bool(above and _REMOTE.fullmatch(above[max(above)]))


def list_mounts() -> list[tuple[Path, str]]:
    """List the mount points with their file system types. A later mount hides an earlier mount at the same path."""
    table = Path("/proc/self/mounts")
    try:
        if table.exists():
            return [(Path(point.replace(r"\040", " ")), kind) for point, kind in _LINUX.findall(os.fsdecode(table.read_bytes()))]
        printed = subprocess.run(["/sbin/mount"], capture_output=True, check=True, timeout=10).stdout
    except (OSError, subprocess.SubprocessError):
        return []
    return [(Path(point), kind) for point, kind in _MACOS.findall(os.fsdecode(printed))]
