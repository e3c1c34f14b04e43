"""When a restore through a mount starts workloads again, and which storage counts as lost."""

import os
import subprocess
from contextlib import suppress
from types import SimpleNamespace

import pytest

from sloth.backup.remember_node_disk_facts import with_pre_restore_machines
from sloth.backup.scripts import render_template
from sloth.cluster.volume_restore import restore_pvcs_through_pod
from sloth.cluster.volume_restore.backup_choice import BackupChoice
from sloth.cluster.volume_restore.mount_pvcs_and_stop_workloads import Mounter, restore_token
from sloth.cluster.volume_restore.request_and_result_types import ClaimResult, RestoreRequest
from sloth.errors import SlothError, StepError
from sloth.model.local_volume_types import VolumeCopy
from sloth.model.node_step_types import Result
from sloth.model.phase_and_request_types import Each
from sloth.operations.backup.check_pvc_storage_after_restore import is_lost_with_machines
from sloth.phases.volumes.migration.read_objects_for_pvc_restore import Objects
from tests.unit.phases import orders

COVERS = (
    "sloth/cluster/volume_restore/restore_pvcs_through_pod.py",
    "sloth/cluster/volume_restore/mount_pvcs_and_stop_workloads.py",
    "sloth/cluster/volume_restore/provision_new_volume.py",
    "sloth/operations/backup/check_pvc_storage_after_restore.py",
    "sloth/cluster/volume_restore/request_and_result_types.py",
    "sloth/cluster/volume_restore/backup_choice.py",
    "sloth/phases/volumes/migration/read_objects_for_pvc_restore.py",
)

COPY = VolumeCopy(volume="pv", claim="shop/data", node="cp-1", path="", file="f", size=1, sha256="", taken=1, mounted=True)
CLAIMS = ("shop/data", "shop/log")
ALL_DAMAGED = dict.fromkeys(CLAIMS, "backup/damaged")


def volume_of(driver):
    return {"metadata": {"name": "pv"}, "spec": {"csi": {"driver": driver, "volumeHandle": "pv"}}}


def restore(monkeypatch, errors, *, failing="-", resumed=False):
    """Restore both claims. Returns the titles of the nodes' steps, and the codes of the errors."""
    titles, results = [], []
    pending = iter(CLAIMS)

    def put_back(*_, **__):
        code = errors.get(next(pending))
        yield Each(title="unpack", scripts={})
        if code:
            raise StepError(code, "it failed", hint="")
        return ""

    def follow(work):
        with suppress(StopIteration):
            order = next(work)
            while True:
                titles.append(getattr(order, "title", ""))
                order = work.send({"cp-1": Result(out="why\nfailed" if titles[-1].startswith(failing) else "cp-1 uid")})

    monkeypatch.setattr(restore_pvcs_through_pod, "put_back", put_back)
    stored = SimpleNamespace(copy=COPY, manifest=SimpleNamespace(name="backup"))
    copies = SimpleNamespace(use=lambda _, __, work: work(BackupChoice(stored), stored), annotate=lambda *_: {})
    copies.over_present_data = lambda: copies
    held = [{"metadata": {"labels": {"sloth.dev/backup-hold": restore_token(CLAIMS)}}}] if resumed else []
    claims = {claim: {"spec": {"volumeName": "pv"}} for claim in CLAIMS}
    objects = Objects(nodes={}, volumes={"pv": volume_of("disks")}, claims=claims, pods=[], workloads=held)
    cluster = orders.cluster("cp-1", joined=("cp-1",))
    restorer = restore_pvcs_through_pod.MountedClaimRestorer(
        context=None,
        copies=copies,
        cluster=cluster,
        objects=objects,
        placement=SimpleNamespace(list_fitting=lambda _: ["cp-1"]),
        claims=CLAIMS,
        plan_only=False,
    )
    restorer._mounter = Mounter(cluster, SimpleNamespace(kubectl=lambda: "kubectl"), "cp-1")
    for claim in CLAIMS:
        try:
            follow(restorer.restore(RestoreRequest(claim, overwrite=True), None))
        except SlothError as error:
            results.append(ClaimResult(claim=claim, action="failed", error=error))
    follow(restorer.start_workloads(results))
    return titles, {result.error.code for result in results}


@pytest.mark.parametrize(
    ("errors", "resumed", "starts"),
    [
        ({}, False, True),
        ({}, True, True),
        (ALL_DAMAGED, False, True),
        (ALL_DAMAGED, True, False),
        ({"shop/log": "node/disk-full"}, False, False),
        (dict.fromkeys(CLAIMS, "step/failed"), False, False),
    ],
)
def test_workloads_start_only_on_all_new_or_all_earlier_data(monkeypatch, errors, resumed, starts):
    titles, _ = restore(monkeypatch, errors, resumed=resumed)
    assert "start the workloads" not in titles[:-1]
    assert (titles[-1] == "start the workloads") == starts


@pytest.mark.parametrize(("step", "code"), [("stop", "not-stopped"), ("mount", "not-mounted"), ("find", "not-mounted")])
def test_nothing_is_unpacked_without_stop_and_mount(monkeypatch, step, code):
    titles, codes = restore(monkeypatch, {}, failing=step)
    assert codes == {f"volumes/{code}"}
    assert "unpack" not in titles and titles[-1] == "start the workloads"


@pytest.mark.parametrize(
    ("driver", "new", "is_lost"),
    [("driver.longhorn.io", "a b", True), ("driver.longhorn.io", "a", False), ("csi.hetzner.cloud", "a b", False)],
)
def test_storage_is_lost_only_with_all_machines_that_had_it(driver, new, is_lost):
    record = with_pre_restore_machines(orders.cluster("a", "b", joined=("a", "b")).record, "backup")
    for name in new.split():
        record = record.with_node(name, host_keys=("new",))
    assert is_lost_with_machines(volume_of(driver), [], record) == is_lost


@pytest.mark.parametrize(("volume", "found"), [("disk", "csi/disk/mount"), ("share", "nfs/share"), ("ended", "")])
def test_only_a_mounted_folder_is_found(tmp_path, volume, found):
    start = f"{tmp_path}/pods/uid/volumes/kubernetes.io~"
    for end in ("csi/disk/mount", "nfs/share", "csi/ended/mount"):
        os.makedirs(start + end)
    table = f"findmnt() {{ printf '%s\\n' / {start}csi/disk/mount {start}nfs/share; }}\n"
    words = ["sh", "-c", table + render_template("find_mount.sh"), "-", "uid", volume]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == ((0, f"{start}{found}\n") if found else (1, ""))
