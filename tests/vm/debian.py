"""Debian for the guests: a root file system with Debian's own kernel, built once and kept in sloth's cache."""

from __future__ import annotations

import hashlib
import os
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path
from shlex import quote

from tests.tools import cache

RELEASE = "trixie"
# What Debian's cloud images have and a node may notice, without cloud-init: its first boot takes minutes under emulation.
_STOCK = (
    "linux-image-cloud-amd64", "systemd", "systemd-sysv", "systemd-resolved", "dbus", "udev", "libpam-systemd", "apparmor",
    "openssh-server", "sudo", "ca-certificates", "curl", "iproute2", "iputils-ping", "procps", "kmod", "e2fsprogs", "netbase",
    "zstd",
)  # fmt: skip
_TOOLS = {"qemu-system-x86_64": "qemu-system-x86", "mmdebstrap": "mmdebstrap", "mke2fs": "e2fsprogs", "ip": "iproute2",
          "ssh": "openssh-client", "setpriv": "util-linux"}  # fmt: skip
# Only the drivers of the disk: the default initramfs takes long to build and to unpack.
_SMALL_INITRAMFS = (
    'cd "$1" && mkdir -p etc/initramfs-tools/conf.d && echo MODULES=list >etc/initramfs-tools/conf.d/small && '
    "printf 'virtio_pci\\nvirtio_blk\\n' >etc/initramfs-tools/modules"
)


def install_tools() -> None:
    """Install the Debian packages that this machine lacks for building and running guests."""
    assert os.geteuid() == 0, "virtual machines need root, for their disks and their network"
    if missing := [package for program, package in _TOOLS.items() if not shutil.which(program)]:
        apt = ["apt-get", "-qq", "-o", "DPkg::Lock::Timeout=600"]
        env = {**os.environ, "DEBIAN_FRONTEND": "noninteractive"}
        subprocess.run([*apt, "update"], env=env, check=False)  # one source that is down need not matter
        subprocess.run([*apt, "install", "--yes", "--no-install-recommends", *missing], env=env, check=True)


def build(installed: Sequence[str], available: Sequence[str] = ()) -> Path:
    """A folder with `root.tar`, which has the `installed` packages, and `packages`, an apt source with the `available` ones."""
    options = ["--variant=minbase", f"--include={','.join((*_STOCK, *installed))}", f"--essential-hook={_SMALL_INITRAMFS}"]
    key = hashlib.sha256(repr((options, available)).encode()).hexdigest()[:12]

    def bootstrap(folder: Path) -> None:
        packages = folder / "packages"
        packages.mkdir(parents=True)
        download = (
            "--customize-hook=APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get install -qq --download-only --no-install-recommends "
            f"-o Dir::Cache::Archives={quote(str(packages))} {' '.join(available)}"
        )
        command = ["mmdebstrap", "--mode=root", "--dpkgopt=force-unsafe-io", *options, download, RELEASE, folder / "root.tar"]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr[-5000:]
        _write_index(packages)

    return cache(f"debian-{RELEASE}-{key}", bootstrap)


def _write_index(folder: Path) -> None:
    """Make a flat apt repository of a folder with packages."""
    entries = []
    for download in sorted(folder.glob("*.deb")):
        path = download.rename(folder / download.name.replace("%", "_"))  # apt writes an epoch's colon as %3a
        fields = subprocess.run(["dpkg-deb", "--field", path], capture_output=True, text=True, check=True).stdout
        content = path.read_bytes()
        entries.append(f"{fields}Filename: ./{path.name}\nSize: {len(content)}\nSHA256: {hashlib.sha256(content).hexdigest()}\n")
    (folder / "Packages").write_text("\n".join(entries))
