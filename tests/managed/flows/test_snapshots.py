"""`up` schedules snapshots of the PVCs, and `down` accounts for them. The CRDs are upstream's, and no controller runs."""

import json
import subprocess
from pathlib import Path
from urllib.parse import urlsplit

import pytest
import yaml

from sloth.cluster.delete_cloud_disk_snapshots import CONTENTS
from sloth.kube import ApiError, Client
from sloth.kube.wire import JSON, Request
from sloth.managed import find_latest_pvc_backups
from tests.kube.workloads.conftest import eventually
from tests.managed.flows.service import Rented

pytestmark = pytest.mark.needs("go")
NAME, SNAPSHOTS, DRIVER = "volume-snapshots", "volumesnapshots.snapshot.storage.k8s.io", "ebs.csi.aws.com"
MODULE = "github.com/kubernetes-csi/external-snapshotter/client/v8"
DISK = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}


@pytest.fixture(scope="module", autouse=True)
def snapshot_kinds(server):
    pinning = Path(__file__).parents[2] / "e2e" / "long" / "csi"
    module = json.loads(subprocess.check_output(["go", "mod", "download", "-json", MODULE], cwd=pinning))
    kinds = [yaml.safe_load(file.read_text()) for file in Path(module["Dir"], "config", "crd").glob("snapshot.*.yaml")]
    names = {kind["spec"]["names"]["kind"] for kind in kinds}
    with Client(server.connection) as client:
        for kind in kinds:
            client.apply(kind)
        eventually(lambda: names <= {resource.kind for resource in client.resources()})
        yield
        for kind in kinds:
            client.delete("customresourcedefinitions", kind["metadata"]["name"])
        eventually(lambda: names.isdisjoint(resource.kind for resource in client.resources()))


@pytest.fixture(autouse=True)
def clean(client, monkeypatch):
    monkeypatch.setattr(Rented, "has_snapshots", True)
    yield
    for kind, namespace in {"pvc": "default", "pv": None, SNAPSHOTS: "default", CONTENTS: None, "cronjobs": NAME}.items():
        for item in client.list(kind, namespace):
            client.patch(kind, item["metadata"]["name"], {"metadata": {"finalizers": None}}, namespace)
            client.delete(kind, item["metadata"]["name"], namespace)


def add_claim(client, name):
    volume = {**DISK, "capacity": {"storage": "1Gi"}, "csi": {"driver": DRIVER, "volumeHandle": f"vol-{name}"}}
    client.create({"metadata": {"name": name}, "spec": volume}, kind="pv")
    spec = {**DISK, "resources": {"requests": {"storage": "1Gi"}}, "volumeName": name}
    client.create({"metadata": {"name": name}, "spec": spec}, "default", kind="pvc")
    client.patch("pvc", name, {"status": {"phase": "Bound"}}, "default", subresource="status")


def finish_snapshots(client):
    """Do what the snapshot controller and the driver do. The data is from the day in the snapshot's name."""
    for snapshot in client.list(SNAPSHOTS, "default"):
        name, class_name = snapshot["metadata"]["name"], snapshot["spec"]["volumeSnapshotClassName"]
        if "status" in snapshot:
            continue
        owner = {key: snapshot["metadata"][key] for key in ("name", "namespace", "uid")}
        spec = {"driver": DRIVER, "source": {"volumeHandle": "vol"}, "volumeSnapshotRef": owner}
        spec |= {"volumeSnapshotClassName": class_name, "deletionPolicy": client.get("vsclass", "sloth-daily")["deletionPolicy"]}
        client.create({"metadata": {"name": name}, "spec": spec}, kind=CONTENTS)
        client.patch(CONTENTS, name, {"status": {"snapshotHandle": f"snap-{name}"}}, subresource="status")
        status = {"readyToUse": True, "creationTime": f"{name[-10:]}T00:00:05Z"}
        client.patch(SNAPSHOTS, name, {"status": status}, "default", subresource="status")


def list_names(client, kind):
    return sorted(item["metadata"]["name"] for item in client.list(kind, "default" if kind == SNAPSHOTS else None))


@pytest.fixture
def run_job(server, client, tmp_path, monkeypatch):
    """Run the installed program with the CronJob's variables and the token of its ServiceAccount."""

    def run(day):
        pod = client.get("cronjobs", NAME, NAME)["spec"]["jobTemplate"]["spec"]["template"]["spec"]
        client.create({"metadata": {"name": "job"}, "spec": pod}, NAME, kind="pods", dry_run=True)  # Pod Security admits it
        path = client.resource("serviceaccounts").path(NAME, pod["serviceAccountName"], "token")
        token = client.ask(Request("POST", path, (), {"Content-Type": JSON}, b'{"spec": {}}'))["status"]["token"]
        (tmp_path / "token").write_text(token)
        (tmp_path / "ca.crt").write_bytes(server.connection.ca)
        address = urlsplit(server.connection.server)
        variables = {each["name"]: each["value"] for each in pod["containers"][0]["env"]}
        for name, value in {
            **variables,
            "KUBERNETES_SERVICE_HOST": address.hostname,
            "KUBERNETES_SERVICE_PORT": address.port,
        }.items():
            monkeypatch.setenv(name, str(value))
        program = {"__name__": "job"}
        exec(client.get("configmaps", NAME, NAME)["data"]["snapshot_job.py"], program)
        program["_find_today"] = lambda: f"2027-01-{day:02}"
        return program["main"](tmp_path)

    return run


def test_every_claim_that_is_not_excluded_keeps_seven_daily_snapshots(shop, client, run_job):
    shop.write(backup={"volumes": {"exclude": ["default/cache*"]}})
    shop.text("up")
    shop.text("plan --exit-code")
    for name in ("db", "cache"):
        add_claim(client, name)
    assert "backup-claim-unprotected" in str(shop.answer("status"))
    for day in range(1, 10):
        assert run_job(day) == 0
        finish_snapshots(client)
    assert run_job(9) == 0
    names = list_names(client, SNAPSHOTS)
    assert [(name[:3], int(name[-2:])) for name in names] == [("db-", day) for day in range(3, 10)]
    assert list_names(client, CONTENTS) == names
    assert {item["spec"]["deletionPolicy"] for item in client.list(CONTENTS)} == {"Retain"}
    assert shop.data("status")["healthy"]


def test_status_warns_after_two_missed_days(shop, client, run_job, monkeypatch):
    shop.text("up")
    add_claim(client, "db")
    run_job(1)
    finish_snapshots(client)
    parse_time = find_latest_pvc_backups._parse_time
    monkeypatch.setattr(find_latest_pvc_backups, "_parse_time", lambda text: parse_time(text) - 3 * 86400)
    assert "the newest backup of this PVC is 3 d" in shop.text("status", exit=4)


def test_never_installs_nothing_and_suspends_an_installed_schedule(shop, client):
    shop.write(backup={"schedule": "never"})
    shop.text("up")
    with pytest.raises(ApiError):
        client.get("cronjobs", NAME, NAME)
    shop.write()
    shop.text("up --yes")
    assert client.get("cronjobs", NAME, NAME)["spec"]["suspend"] is False
    shop.write(backup={"schedule": "never"})
    shop.text("up --yes")
    assert client.get("cronjobs", NAME, NAME)["spec"]["suspend"] is True
    shop.write(backup={"schedule": "@hourly"})
    assert shop.error("validate")["code"] == "config/managed"


@pytest.mark.parametrize(("can_keep", "flag", "stays"), [(True, "", True), (True, "--forget-backups", False), (False, "", False)])
def test_down_announces_all_snapshots_and_deletes_only_its_own(shop, client, run_job, monkeypatch, can_keep, flag, stays):
    monkeypatch.setattr(Rented, "keeps_snapshots", can_keep)
    shop.text("up")
    add_claim(client, "db")
    run_job(1)
    spec = {"volumeSnapshotClassName": "sloth-daily", "source": {"persistentVolumeClaimName": "db"}}
    client.create({"metadata": {"name": "manual-2027-01-01"}, "spec": spec}, "default", kind=SNAPSHOTS)
    finish_snapshots(client)
    own, manual = list_names(client, CONTENTS)
    going, _, staying = shop.error(f"down {flag}")["detail"].partition("These stay:")
    assert f"snap-{own}" in (staying if stays else going) and f"snap-{manual}" in staying
    down = shop.data(f"down --yes {flag}")
    assert f"snap-{own}" in str(down["left" if stays else "deleted"]) and f"snap-{manual}" in str(down["left"])
    assert list_names(client, CONTENTS) == list_names(client, SNAPSHOTS) == [own, manual][not stays :]
