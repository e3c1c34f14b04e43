"""A disk of its own for containerd on a container host, which a test can fill and whose power it can cut."""

from __future__ import annotations

import os
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.e2e.cluster import eventually
from tests.realistic_lab.network import run

MOUNT = "/var/lib/containerd"
# The container has a volume at that place, which sloth would take for the disk.
_AWAIT_DISK = f"""mkdir -p /etc/systemd/system/containerd.service.d
cat >/etc/systemd/system/containerd.service.d/image-disk.conf <<END
[Service]
ExecStartPre=/bin/sh -c 'until test -d {MOUNT}/lost+found; do sleep 1; done'
END"""


class ImageDisk:
    """An ext4 image on a loop device. The host's other folders keep all their data in a power cut."""

    def __init__(self, container: str, file: Path, gib: int) -> None:
        self._container, self._file = container, file
        run("truncate", f"--size={gib}G", file)
        run("mkfs.ext4", "-q", "-m0", file)
        self._attach()

    def leave_free(self, percent: float) -> None:
        """Fill the disk until this share is free. The filling takes no space on this machine."""
        self.empty()
        size, free = map(int, self._inside(f"df -B1 --output=size,avail {MOUNT} | tail -n 1").split())
        self._inside(f"fallocate --length {free - int(size * percent / 100)} {MOUNT}/filling")

    def empty(self) -> None:
        """Delete the filling."""
        self._inside(f"rm -f {MOUNT}/filling")

    def cut_power(self) -> None:
        """Start the host again with only what had reached the disk."""
        copy = self._file.with_suffix(".copy")
        self._inside(_AWAIT_DISK)
        run("docker", "pause", self._container)
        run("cp", "--sparse=always", self._file, copy)
        run("docker", "kill", self._container)
        run("docker", "wait", self._container)
        self.detach()
        copy.replace(self._file)
        run("docker", "start", self._container)
        eventually(lambda: self._inside("systemctl is-active -q basic.target"), 120, every=1)
        self._attach()

    def detach(self) -> None:
        """Free the loop device as soon as the host no longer uses it."""
        run("losetup", "--detach", self._device)

    def _attach(self) -> None:
        self._device = run("losetup", "--find", "--show", self._file)
        number = os.stat(self._device).st_rdev
        self._inside(f"[ -b {self._device} ] || mknod {self._device} b {os.major(number)} {os.minor(number)}")
        self._inside(f"mkdir -p {MOUNT} && mount {self._device} {MOUNT}")

    def _inside(self, script: str) -> str:
        return run("docker", "exec", self._container, "sh", "-ec", script)


@contextmanager
def image_disk(container: str, gib: int = 20) -> Iterator[ImageDisk]:
    """Give a host that has not been set up yet such a disk."""
    with tempfile.TemporaryDirectory(prefix="image-disk-") as folder:
        disk = ImageDisk(container, Path(folder) / "disk.img", gib)
        try:
            yield disk
        finally:
            disk.detach()
