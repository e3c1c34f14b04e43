"""A guest that boots in seconds: Debian's kernel, the tools for disks, and a shell on the console. It has no network."""

import json
import shutil
import socket
import subprocess
from contextlib import contextmanager

from tests import tools

_PACKAGES = ("busybox-static", "dash", "coreutils", "sed", "grep", "mawk", "util-linux", "mount", "fdisk", "e2fsprogs",
             "cloud-guest-utils")  # fmt: skip
_MODULES = ("virtio*", "scsi_*", "sd_mod*", "t10-pi*", "crc*")
# As in Debian's cloud images: the root partition has the first number, and lies last.
_TABLE = "label: gpt\nroot15 : start=2048, size=8192\nroot1 : start=10240, size=1000M"
_INIT = """#!/busybox sh
set -e
/busybox mkdir -p /bin /proc /dev /new
/busybox --install -s /bin
mount -t proc proc /proc; mount -t devtmpfs dev /dev
depmod; modprobe -a virtio_pci virtio_blk virtio_scsi sd_mod
until [ -b /dev/vda1 ] && [ -b /dev/sda ]; do sleep 1; done
mount -t ext4 /dev/vda1 /new; cd /new
mkdir -p proc sys dev run tmp
ln -sf mawk usr/bin/awk; ln -sf /proc/mounts etc/mtab
mount --move /proc proc; mount --move /dev dev; mount -t sysfs sys sys; mount -t tmpfs run run
stty raw -echo
echo status=0
exec switch_root /new /bin/sh -c 'cat | PATH=/usr/sbin:/usr/bin:/sbin:/bin sh'
"""
_QEMU = (
    "timeout 900 qemu-system-x86_64 -accel tcg -cpu Westmere -machine q35 -m 512 -nodefaults -no-reboot -display none "
    "-serial stdio -initrd initrd -drive id=root,file=root,format=raw,if=virtio,cache=unsafe "
    # Without `param_change`, the guest learns of a new size only when it asks.
    "-device virtio-scsi-pci,param_change=off -drive id=data,file=data,format=raw,if=none,cache=unsafe -device scsi-hd,drive=data"
)
_KERNEL_OPTIONS = "console=ttyS0 loglevel=1 panic=-1 mitigations=off cryptomgr.notests no_timer_check tsc=reliable norandmaps"


class Guest:
    """Has two disks of 1 GiB: `root` is /dev/vda, and `data` is the empty /dev/sda."""

    def __init__(self, qemu, monitor):
        self._qemu, self._monitor = qemu, monitor
        self._read_result()
        self._order("qmp_capabilities")

    def run(self, script):
        """Return the output of a script, which ends at its first failure and must succeed."""
        self._qemu.stdin.write(f"(set -eu\n{script}\n) </dev/null 2>&1; printf '\\nstatus=%s\\n' $?\n")
        self._qemu.stdin.flush()
        return self._read_result()

    def enlarge(self, disk, gibibytes):
        """Enlarge a disk under the running kernel, as a cloud does."""
        self._order("block_resize", device=disk, size=gibibytes << 30)

    def _read_result(self):
        output = ""
        for line in self._qemu.stdout:
            if line.startswith("status="):
                assert line.strip() == "status=0", output
                return output.strip()
            output += line
        raise AssertionError(f"the guest has ended:\n{output}")

    def _order(self, command, **arguments):
        print(json.dumps({"execute": command, "arguments": arguments}), file=self._monitor, flush=True)
        answer = next(message for message in map(json.loads, self._monitor) if message.keys() & {"return", "error"})
        assert "return" in answer, answer


@contextmanager
def boot(folder):
    """Yield a running guest. Its files are in `folder`, which is removed afterwards."""
    for program, package in {"qemu-system-x86_64": "qemu-system-x86", "sfdisk": "fdisk", "mke2fs": "e2fsprogs"}.items():
        tools.system(program, package)
    kernel, root = _unpack_kernel(), tools.debian_root(*_PACKAGES)
    _write_initrd(folder, kernel, root)
    _run(folder, "truncate", "--size=1G", "root", "data")
    _run(folder, "sfdisk", "-q", "root", text=_TABLE)
    _run(folder, "mke2fs", "-qF", "-t", "ext4", "-E", f"offset={10240 * 512}", "-d", root, "root", "1000M")
    ours, theirs = socket.socketpair()
    command = [*_QEMU.split(), "-kernel", next(kernel.glob("boot/vmlinuz-*")), "-append", _KERNEL_OPTIONS]
    command += ["-chardev", f"socket,id=qmp,fd={theirs.fileno()}", "-mon", "qmp,mode=control"]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "pass_fds": [theirs.fileno()]}
    with ours, ours.makefile("rw") as monitor, subprocess.Popen(command, cwd=folder, text=True, **pipes) as qemu:
        theirs.close()
        try:
            yield Guest(qemu, monitor)
        finally:
            qemu.terminate()
            shutil.rmtree(folder)


def _unpack_kernel():
    archives = tools.debian_archives("linux-image-cloud-amd64")
    depends = _run(archives, "dpkg-deb", "--field", next(archives.glob("*.deb")), "Depends").decode()
    return tools.debian(next(word for word in depends.split() if word.startswith("linux-image-")))


def _write_initrd(folder, kernel, root):
    tree = folder / "tree"
    source = next(kernel.glob("**/lib/modules/*"))
    modules = tree / "lib/modules" / source.name
    modules.mkdir(parents=True)
    for pattern in _MODULES:
        for module in source.rglob(f"{pattern}.ko*"):
            shutil.copy(module, modules)
    shutil.copy(root / "bin/busybox", tree)
    (tree / "init").write_text(_INIT)
    (tree / "init").chmod(0o755)
    names = "".join(f"{path.relative_to(tree)}\n" for path in sorted(tree.rglob("*")))
    (folder / "initrd").write_bytes(_run(tree, "./busybox", "cpio", "-o", "-H", "newc", text=names))


def _run(folder, *command, text=""):
    return subprocess.run(command, cwd=folder, input=text.encode(), stdout=subprocess.PIPE, check=True).stdout
