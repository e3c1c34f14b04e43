"""On which node a claim is mounted, and what a restore says about the data that it finds there."""

import json
import subprocess
from contextlib import suppress
from dataclasses import replace
from unittest.mock import Mock

import pytest

from sloth.backup.scripts import render_template
from sloth.model.node_step_types import Result
from sloth.model.phase_and_request_types import Each
from sloth.operations.backup import check_pvc_storage_after_restore
from sloth.operations.backup.restore_volumes import RestoreVolumes, VolumeReport
from tests.unit.backup.test_mounted_claims import COPY, volume_of
from tests.unit.phases import orders

COVERS = ("sloth/operations/backup/check_pvc_storage_after_restore.py", "sloth/operations/backup/restore_volumes.py")

KUBECTL = """
kubectl() {
  case $* in
  *'get pods -A'*) echo '{"items": []}' ;;
  *'get pods'*) cat pods ;;
  *'get persistentvolumeclaim'*) echo '{"metadata": {"uid": "1"}, "spec": {"volumeName": "pv", "accessModes": []}}' ;;
  *'get persistentvolume'*) echo disks ;;
  *'get nodes'*) cat nodes ;;
  *create*) cat >created && echo pod/new ;;
  *'get pod new'*) [ -e events ] && echo Failed || echo Running node uid ;;
  *'get events'*) cat events ;;
  *) return 9 ;;
  esac
}
"""


def list_nodes():
    for name in ("a", "b", "tainted", "dead", "driverless"):
        status = {"conditions": [{"type": "Ready", "status": "Unknown" if name == "dead" else "True"}]}
        yield {"metadata": {"name": name}, "spec": {"taints": [{}] if name == "tainted" else []}, "status": status}
        yield {"metadata": {"name": name}, "spec": {"drivers": [{"name": "other" if name == "driverless" else "disks"}]}}


def make_pod(node, phase):
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    spec = {"nodeName": node, "volumes": volumes, "containers": [{"volumeMounts": [{"name": "data"}]}]}
    return {"metadata": {"uid": node}, "spec": spec, "status": {"phase": phase}}


def name_nodes(terms):
    return {term["matchFields"][0]["values"][0] for term in terms}


def open_claim(folder, pods, wanted=""):
    (folder / "nodes").write_text(json.dumps({"items": list(list_nodes())}))
    (folder / "pods").write_text(json.dumps({"items": [make_pod(*each) for each in pods.items()]}))
    (folder / "config").write_text("sandbox = 'pause'\n")
    program = KUBECTL + render_template("mount_claim.sh", KUBECTL="kubectl", CONFIGS="config").replace("PATH=", "PATH=$PATH:")
    words = ["env", f"MOUNT_NODES={wanted}", "sh", "-c", program, "mount", "open", "token", "shop/data"]
    return subprocess.run(words, cwd=folder, capture_output=True, text=True, check=False)


@pytest.mark.needs("jq")
@pytest.mark.parametrize(
    ("pods", "wanted", "allowed"),
    [
        ({}, "", "a b tainted"),
        ({"a": "Pending", "b": "Running"}, "", "b"),
        ({"tainted": "Pending"}, "", "tainted"),
        ({"a": "Succeeded", "dead": "Running"}, "", "a b tainted"),
        ({}, "b dead", "b"),
        ({}, "dead driverless", ""),
    ],
)
def test_claim_is_mounted_where_it_is_attached_or_on_a_ready_node_with_its_driver(tmp_path, pods, wanted, allowed):
    done = open_claim(tmp_path, pods, wanted)
    if not allowed:
        assert done.returncode == 1 and "no Ready node" in done.stderr and not (tmp_path / "created").exists()
        return
    assert done.returncode == 0, done.stderr
    affinity = json.loads((tmp_path / "created").read_text())["spec"]["affinity"]["nodeAffinity"]
    assert name_nodes(affinity["requiredDuringSchedulingIgnoredDuringExecution"]["nodeSelectorTerms"]) == set(allowed.split())
    preferred = name_nodes(each["preference"] for each in affinity["preferredDuringSchedulingIgnoredDuringExecution"])
    assert "b" in preferred and "tainted" not in preferred


@pytest.mark.needs("jq")
@pytest.mark.parametrize(
    ("messages", "ending"),
    [
        ({"db": 'volume "pv":\nno such disk', "web": 'volume "pv2" is busy'}, 'did not start: volume "pv": no such disk'),
        ({"new": "timed out", "db": 'volume "pv": no such disk'}, "did not start: timed out"),
        ({"web": 'volume "pv2" is busy'}, "did not start"),
    ],
)
def test_failed_mount_gives_the_reason_even_if_only_another_pod_of_the_volume_has_it(tmp_path, messages, ending):
    events = [{"involvedObject": {"name": pod}, "reason": "FailedMount", "message": text} for pod, text in messages.items()]
    (tmp_path / "events").write_text(json.dumps({"items": events}))
    done = open_claim(tmp_path, {"a": "Pending"})
    assert done.returncode == 1 and done.stderr.rstrip().endswith(ending)


def answer_with(value):
    yield from ()
    return value


def run_here(script):
    """Run a script of one batch on this machine."""
    return [Result(out=subprocess.check_output(["sh", "-c", step.run], text=True).strip()) for step in next(script)]


@pytest.mark.parametrize(("now", "then", "warns"), [(0, 4096, True), (100, 1 << 30, True), (100, 4096, False), (0, 0, False)])
def test_restore_warns_of_a_mount_that_lacks_the_data_of_its_copy(tmp_path_factory, monkeypatch, now, then, warns):
    folder = tmp_path_factory.mktemp("mount")
    (folder / "lost+found").mkdir()
    if now:
        (folder / "rows").write_text("x" * now)
    answers = {"open": ("cp-1", "uid"), "find_folder": str(folder), "close": None}
    for name, value in answers.items():
        monkeypatch.setattr(check_pvc_storage_after_restore.Mounter, name, Mock(return_value=answer_with(value)))
    check = check_pvc_storage_after_restore.CheckMountedClaims(
        Mock(), [COPY.claim], [], [replace(COPY, unpacked=then, empty=not then)]
    )
    run, objects = check.run(orders.cluster("cp-1", joined=("cp-1",))), Mock(volume_of=lambda _: volume_of("disks"))
    with suppress(StopIteration):
        order = next(run)
        while True:
            order = run.send({"cp-1": run_here(order.scripts["cp-1"])} if isinstance(order, Each) else objects)
    report = RestoreVolumes(Mock(), Mock(), None, 0)._add_mounted_claims(VolumeReport([], [], [], ""), check)
    assert (len(report.warnings), len(report.lines)) == ((1, 0) if warns else (0, 1))
    assert [*report.warnings, *report.lines][0].endswith("sloth volumes restore shop/data")
