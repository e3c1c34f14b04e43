"""velero: a deleted namespace comes back from moto's S3, with the files of its volume."""

import pytest

from tests.e2e.long.addons.servers import NO_METADATA
from tests.e2e.long.addons.workloads import note, notes, pod

SPACE, BUCKET = "orders", "shop-backups"
PATCHES = [
    {
        "kind": kind,
        "name": pod,
        "patch": {"spec": {"template": {"spec": {"containers": [{"name": pod, "env": [NO_METADATA]}]}}}},
    }
    for kind, pod in (("Deployment", "velero"), ("DaemonSet", "node-agent"))
]
CLAIM = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: orders}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
"""


@pytest.fixture(scope="module", autouse=True)
def stored(lab, aws):
    """Reads the names in the bucket."""
    values = {"bucket": BUCKET, "url": aws.url, "accessKey": {"env": "ACCESS_KEY"}, "secretKey": {"env": "SECRET_KEY"}}
    with aws.client("s3") as s3:
        s3.create_bucket(Bucket=BUCKET)
        with lab.namespace(SPACE), lab.installed("velero", values=values, patches=PATCHES):
            yield lambda: {each["Key"] for each in s3.list_objects_v2(Bucket=BUCKET)["Contents"]}


def completes(lab, kind, name, *words):
    lab.wait("velero", "backupstoragelocation/default", "jsonpath={.status.phase}=Available")
    lab.run("velero", "deploy/velero", "/velero", kind, "create", name, *words, "--wait")
    status = lab.get(f"{kind}s.velero.io", name, "-n", "velero")["status"]
    assert status["phase"] == "Completed", lab.run("velero", "deploy/velero", "/velero", kind, "describe", name)


def test_the_scheduled_backup_has_objects_and_volumes(lab, stored):
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    lab.apply(CLAIM)
    lab.apply(note("settings", "open", namespace=SPACE))
    lab.apply(pod(SPACE, "db", {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}, volumes=volumes))
    lab.wait(SPACE, "pod/db")
    lab.run(SPACE, "db", "sh", "-c", "echo 42 > /data/orders")
    completes(lab, "backup", "night", "--from-schedule", "all")
    assert {"backups/night/night.tar.gz", f"kopia/{SPACE}/kopia.repository"} <= stored()


def test_an_upgrade_keeps_the_backup(lab):
    lab.upgrade("velero")
    assert lab.get("backups.velero.io", "night", "-n", "velero")["status"]["phase"] == "Completed"


def test_a_deleted_namespace_is_restored(lab):
    lab.kubectl("delete", "namespace", SPACE)
    completes(lab, "restore", "morning", "--from-backup", "night", "--include-namespaces", SPACE)
    lab.wait(SPACE, "pod/db")
    assert lab.run(SPACE, "db", "sh", "-c", "cat /data/orders") == "42"
    assert notes(lab, SPACE) == {"settings": "open"}


def test_a_removal_keeps_the_backups(lab, stored):
    lab.remove("velero")
    assert "backups/night/night.tar.gz" in stored()
    assert lab.get("backups.velero.io", "night", "-n", "velero")["status"]["phase"] == "Completed"
