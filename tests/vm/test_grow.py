"""A mounted ext4 grows under a kernel of its own. In many sandboxes the machine's kernel refuses that."""

import pytest

from sloth.model.disk_sizes import SYSTEM_DISK
from sloth.phases.machines.grow_file_systems import list_grow_steps
from tests.vm.small import boot


@pytest.fixture(scope="module")
def guest(tmp_path_factory):
    with boot(tmp_path_factory.mktemp("guest")) as running:
        yield running


def grow(guest, disk, point, placement):
    """Run the step before and after the disk grows to 3 GiB, and once more."""
    [step] = list_grow_steps("work-1", placement, seconds=1)
    run = f"{step.run} 2>/run/errors || {{ cat /run/errors; exit 1; }}"
    look = f"df -B1G --output=size {point} | tail -n 1; {step.unless} && echo grown || echo pending"
    assert guest.run(run) == "small the node still sees 1 GiB"
    guest.enlarge(disk, 3)
    assert guest.run(look).split() == ["1", "pending"]
    for _ in range(2):
        assert guest.run(run) == ""
        assert guest.run(look).split() == ["3", "grown"]
    guest.run(f"fallocate -l 1500M {point}/more; sync; echo 3 >/proc/sys/vm/drop_caches")


def test_a_scsi_volume_grows_while_it_is_written_to(guest):
    guest.run("""
    mkdir -p /data /etc/sloth; echo 'sloth-data 1 /data' >/etc/sloth/volumes
    mkfs.ext4 -q -L sloth-data /dev/sda; mount /dev/sda /data
    flock /run/writer sh -c 'until [ -e /run/stop ]; do date; sleep 1; done | tee /data/log >/run/log' &
    """)
    grow(guest, "data", "/data", {"volumes": [{"name": "data", "size": "3Gi", "mount": "/data"}], "growing": {"data": 1}})
    assert guest.run("cat /etc/sloth/volumes") == "sloth-data 3 /data"
    guest.run("touch /run/stop; flock /run/writer umount /data; e2fsck -fn /dev/sda; mount /dev/sda /data")
    assert guest.run("cat /data/log") == guest.run("cat /run/log") != ""


def test_a_full_root_partition_grows(guest):
    kept = "sfdisk -d /dev/vda | grep vda15; blkid -p -s UUID -s PART_ENTRY_UUID /dev/vda1; md5sum /bin/busybox"
    before = guest.run(kept)
    assert "No space left" in guest.run("! fallocate -l 1G /filler 2>/dev/null; ! cat /dev/zero >/rest")
    grow(guest, "root", "/", {"disk": 3, "growing": {SYSTEM_DISK: 1}})
    assert guest.run(kept) == before
    guest.run("mount -o remount,ro /dev/vda1 /; e2fsck -fn /dev/vda1; mount -o remount,rw /dev/vda1 /")
