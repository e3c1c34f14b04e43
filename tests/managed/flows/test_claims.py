"""A managed cluster is not healthy while one of its PVCs has no backup."""

import time

import pytest

from sloth.backup.pvc_coverage import SCRATCH
from sloth.backup.volume_selection import LABEL
from tests.kube.workloads.conftest import eventually

KINDS = {"VolumeSnapshot": "snapshot.storage.k8s.io", "PodVolumeBackup": "velero.io"}


def define(client, kind):
    plural, group = f"{kind.lower()}s", KINDS[kind]
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    versions = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
    spec = {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}, "versions": versions}
    meta = {"name": f"{plural}.{group}", "annotations": {"api-approved.kubernetes.io": "unapproved, a stand-in"}}
    client.apply({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": meta, "spec": spec})
    eventually(lambda: kind in [resource.kind for resource in client.resources()])


def create(client, kind, name, labels=None, **fields):
    meta = {"name": name, "namespace": "default", "labels": labels or {}}
    return client.create({"apiVersion": f"{KINDS[kind]}/v1" if kind in KINDS else "v1", "kind": kind, "metadata": meta, **fields})


def add_snapshot(client, name, claim, *, is_ready=True):
    create(client, "VolumeSnapshot", name, spec={"source": {"persistentVolumeClaimName": claim}}, status={"readyToUse": is_ready})


def add_file_backup(client, name, uid, *, phase="Completed", days=0):
    ended = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - days * 86400))
    create(client, "PodVolumeBackup", name, {"velero.io/pvc-uid": uid}, status={"phase": phase, "completionTimestamp": ended})


@pytest.fixture
def add_claim(client):
    def add(name, labels=None, volume="disk"):
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "volumeName": volume}
        return create(client, "PersistentVolumeClaim", name, labels, spec=spec)["metadata"]["uid"]

    yield add
    for item in client.list("pvc", "default"):
        client.patch("pvc", item["metadata"]["name"], {"metadata": {"finalizers": None}}, "default")
        client.delete("pvc", item["metadata"]["name"], "default")


@pytest.fixture
def backup_kinds(client):
    for kind in KINDS:
        define(client, kind)
    yield
    for kind, group in KINDS.items():
        client.delete("customresourcedefinitions", f"{kind.lower()}s.{group}")
    eventually(lambda: KINDS.keys().isdisjoint(resource.kind for resource in client.resources()))


def find_unprotected(shop):
    status = shop.answer("status")["data"]
    found = {row["subject"]: row["summary"] for row in status["findings"] if row["code"] == "backup-claim-unprotected"}
    assert status["healthy"] == (not found)
    return found


def test_claim_is_a_warning_until_the_spec_excludes_it(shop, add_claim):
    shop.text("up")
    add_claim("db", {LABEL: "postgres"})
    add_claim("pending", volume="")
    add_claim("temporary", {SCRATCH: "true"})
    assert list(find_unprotected(shop)) == ["default/db"]
    assert "neither a snapshot nor a Velero backup" in shop.text("status", exit=4)
    shop.write(backup={"volumes": {"exclude": ["default/db"]}})
    assert find_unprotected(shop) == {}


def test_only_a_usable_and_recent_backup_of_this_very_claim_counts(shop, client, add_claim, backup_kinds):
    add_snapshot(client, "of-the-earlier-claim", "db")
    time.sleep(1)  # creation times have whole seconds
    shop.text("up")
    database, uploads = add_claim("db", {LABEL: "postgres"}), add_claim("uploads")
    add_snapshot(client, "unready", "db", is_ready=False)
    add_file_backup(client, "of-a-running-server", database)
    add_file_backup(client, "failed", uploads, phase="Failed")
    add_file_backup(client, "old", uploads, days=9)
    found = find_unprotected(shop)
    assert "may not start from Velero's copy" in found["default/db"] and "is 9 d" in found["default/uploads"]
    add_snapshot(client, "ready", "db")
    add_file_backup(client, "new", uploads)
    assert find_unprotected(shop) == {}
