"""A restore reads saved objects as Kubernetes does."""

import pytest

from sloth.kube import Client
from sloth.operations.backup.namespace.plan_restore import Entry, _find_concurrent_writers
from sloth.testing.kube import FakeKube
from tests.kube.losses.objects import writer
from tests.search.objects.test_new_claim import run as create_claim

COVERS = ("sloth/operations/backup/namespace",)


@pytest.fixture
def client():
    with FakeKube() as server, Client(server.connection) as client:
        yield client


def test_volume_gets_the_class_that_its_claim_names_only_by_the_beta_annotation(client):
    saved = {"metadata": {"annotations": {"volume.beta.kubernetes.io/storage-class": "slow"}}, "spec": {}}
    create_claim(client, claim="default/db", volume="pvc-db", manifest=saved)
    assert client.get("pv", "pvc-db")["spec"]["storageClassName"] == "slow"


@pytest.mark.parametrize("owners", [[], [{"kind": "Deployment", "name": "db", "controller": True}]])
def test_replica_set_is_a_second_writer_unless_a_deployment_owns_it(client, owners):
    entries = []
    for kind, owned_by in (("Deployment", []), ("ReplicaSet", owners)):
        manifest = writer(kind, "db")
        manifest["metadata"]["namespace"] = "default"
        saved = {**manifest, "metadata": {**manifest["metadata"], "ownerReferences": owned_by}}
        entries.append(Entry(saved=saved, manifest=manifest, action="create"))
    assert bool(_find_concurrent_writers(client, entries)) == (not owners)
