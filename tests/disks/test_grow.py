"""File systems and partitions grow while they are mounted, on real block devices."""

import os
import subprocess
from pathlib import Path

import pytest

from sloth.phases.machines.grow_file_systems import list_grow_steps
from tests.tools import missing, system

TOOLS = {"mkfs.xfs": "xfsprogs", "mkfs.ext4": "e2fsprogs", "sfdisk": "fdisk", "growpart": "cloud-guest-utils"}
CAP_SYS_RESOURCE = 1 << 24
# As in Debian's cloud images: the root partition has the first number, and lies last.
TABLES = {
    "none": "",
    "gpt": "label: gpt\n${disk}p15 : start=2048, size=8192\n${disk}p1 : start=10240",
    "dos": "label: dos\nstart=2048",
    "blocked": "label: gpt\nsize=800M\nsize=100M",
}
SETUP = r"""set -eu
export PATH=/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C
for folder in /mnt /run; do mount -t tmpfs scratch $folder; done
mkdir /mnt/data /run/etc /run/etc/sloth /run/etc/alternatives
cp -a /etc/passwd /etc/group /etc/ld.so.cache /etc/mke2fs.conf /run/etc/
cp -a /etc/alternatives/awk /run/etc/alternatives/ && mount --bind /run/etc /etc
echo 'sloth-data 1 /mnt/data' >/etc/sloth/volumes
truncate -s 1G /mnt/image
disk=$(losetup --find --show --partscan /mnt/image)
trap 'umount /mnt/data || true; losetup --detach $disk' EXIT
device=$disk
enlarge() { truncate -s 3G /mnt/image; losetup --set-capacity $disk; }
has() { [ "$(df -B1G --output=size /mnt/data | tail -n 1)" -eq $1 ] && cmp /bin/sh /mnt/data/file; }
says() { said=$(grow); [ "${said%% *}" = "$1" ] || { echo "it said: $said"; exit 1; }; }
is_pending() { if check; then exit 1; fi; }
"""


def build_script(script, kind, table="none", mount="/mnt/data"):
    """Return a script that begins with a mounted disk of 1 GiB, of which the record says that it grows to 3."""
    placement = {"volumes": [{"name": "data", "size": "3Gi", "mount": mount}], "growing": {"data": 1}}
    [step] = list_grow_steps("work-1", placement, seconds=0)
    partition = f'echo "{TABLES[table]}" | sfdisk -q $disk; partx --update $disk; device=${{disk}}p1' if TABLES[table] else ""
    return f"""{SETUP}
check() {{ {step.unless}; }}
grow() {{ {step.run}; }}
{partition}
mkfs.{kind} -q -L sloth-data $device; mount $device /mnt/data; cp /bin/sh /mnt/data/file
{script}
"""


def run(script, kind="xfs", **disk):
    if os.geteuid() or not Path("/dev/loop-control").exists():
        missing("needs root and loop devices")
    for program, package in TOOLS.items():
        system(program, package)
    command = ["unshare", "--mount", "sh", "-c", build_script(script, kind, **disk)]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, text=True, capture_output=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


GROWS = """
is_pending; says small; has 1
enlarge; is_pending; says ''; has 3; check
says ''; has 3
grep -x 'sloth-data 3 /mnt/data' /etc/sloth/volumes
"""


@pytest.mark.parametrize("table", ["none", "gpt", "dos"])
def test_xfs_grows_once_the_disk_has_and_keeps_its_data(table):
    run(GROWS, table=table)


def test_ext4_grows_or_the_kernels_refusal_fails_the_step():
    """Root lacks CAP_SYS_RESOURCE in many sandboxes, and the kernel then refuses (fs/ext4/resize.c, ext4_resize_begin)."""
    status = dict(line.split(":", 1) for line in Path("/proc/self/status").read_text().splitlines())
    refused = """
    enlarge; if grow 2>/run/said; then exit 1; fi
    grep 'resize2fs: Permission denied' /run/said; [ "$(blockdev --getsize64 $device)" -gt 3000000000 ]; is_pending; has 1
    """
    run(GROWS if int(status["CapEff"], 16) & CAP_SYS_RESOURCE else refused, "ext4", table="gpt")


def test_the_size_of_ext4_is_read_from_the_file_system_and_not_from_its_disk():
    script = """
    enlarge; is_pending
    umount /mnt/data; e2fsck -fp $device; resize2fs $device; mount $device /mnt/data
    check; says ''; has 3
    """
    run(script, "ext4")


def test_a_run_that_ended_after_writing_the_table_is_continued():
    run("enlarge; growpart --update off $disk 1; is_pending; says ''; has 3", table="gpt")


def test_a_partition_of_somebody_else_stays_and_is_named():
    script = 'second() { sfdisk -d $disk | grep p2; }; before=$(second); enlarge; says left; has 1; [ "$(second)" = "$before" ]'
    run(script, table="blocked")


@pytest.mark.parametrize(("mount", "word"), [("/mnt/data", "unmounted"), ("", "left")])
def test_nothing_is_written_to_a_volume_that_is_not_mounted(mount, word):
    run(f"enlarge; umount /mnt/data; is_pending; says {word}; mount $device /mnt/data; has 1", mount=mount)
