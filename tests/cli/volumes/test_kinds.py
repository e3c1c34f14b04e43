"""Which volumes are lost with a node."""

import pytest

from sloth.kube import Client
from sloth.phases.volumes.list_local_volumes import list_volumes
from sloth.testing.kube import FakeKube
from tests.cli.volumes.conftest import HOSTNAME, Storage, affinity

COVERS = ("sloth/phases/volumes/list_local_volumes.py", "sloth/model/local_volume_types.py")

FOLDER = {"local": {"path": "/data"}}
HERE = affinity("work-1")
NODES = ("work-1", "work-2", "work-3")


@pytest.fixture
def api(tmp_path):
    with FakeKube() as fake, Client(fake.connection) as client:
        made = Storage(client, tmp_path)
        for name in NODES:
            made.create("Node", name, {}, labels={HOSTNAME: name, "zone": name, "openebs.io/nodeid": f"id-{name}"})
        yield made


def holders(api):
    return [volume.nodes for volume in list_volumes(api.client, NODES)]


def csi(driver):
    return {"csi": {"driver": driver, "volumeHandle": "pvc-1"}}


@pytest.mark.parametrize(
    ("spec", "settings"),
    [
        ({**FOLDER, **HERE}, {}),
        ({"hostPath": {"path": "/var/lib/rancher/k3s/storage/a", "type": "DirectoryOrCreate"}, **HERE}, {}),
        ({**FOLDER, **affinity("work-1", key="metadata.name", kind="matchFields")}, {}),
        ({**FOLDER, **affinity("work-1", key="zone")}, {"provisioned": False}),
        ({**FOLDER, **affinity("work-1", "removed-1")}, {}),
        ({**csi("zfs.csi.openebs.io"), **affinity("id-work-1", key="openebs.io/nodeid")}, {}),
        ({**FOLDER, **HERE}, {"phase": "Released", "policy": "Retain"}),
        ({**FOLDER, **HERE}, {"phase": "Available", "policy": "Retain", "provisioned": False}),
    ],
    ids=["local", "host-path", "by-field", "own-label", "last-of-two", "csi-per-node", "retained", "unclaimed"],
)
def test_volume_is_on_its_node(api, spec, settings):
    api.volume("orders", spec, **settings)
    assert holders(api) == [("work-1",)]


@pytest.mark.parametrize(
    ("spec", "settings"),
    [
        ({**csi("csi.hetzner.cloud"), **affinity("work-1", key="zone")}, {}),
        ({"nfs": {"server": "files", "path": "/data"}, **HERE}, {}),
        ({**FOLDER, **HERE}, {"phase": "Released"}),
    ],
    ids=["zonal", "nfs", "being-deleted"],
)
def test_volume_is_not_lost_with_a_node(api, spec, settings):
    api.volume("orders", spec, **settings)
    assert holders(api) == []


def test_ephemeral_claim_ends_with_its_pod_anyway(api):
    api.volume("web-scratch", {**FOLDER, **HERE})
    owner = {"apiVersion": "v1", "kind": "Pod", "name": "web", "uid": "1", "controller": True}
    api.create("PersistentVolumeClaim", "web-scratch", {}, ownerReferences=[owner])
    assert holders(api) == []


def test_host_path_without_affinity_is_where_its_pods_run(api):
    api.volume("orders", {"hostPath": {"path": "/data"}}, provisioned=False)
    assert holders(api) == [NODES]
    api.pod("shop", "orders", "work-2")
    assert holders(api) == [("work-2",)]


def test_longhorn_volume_is_where_its_complete_replicas_are(api):
    api.volume("orders", csi("driver.longhorn.io"))
    assert holders(api) == []
    names = {"plural": "replicas", "singular": "replica", "kind": "Replica"}
    versions = [{"name": "v1beta2", "served": True, "storage": True}]
    spec = {"group": "longhorn.io", "scope": "Namespaced", "names": names, "versions": versions}
    meta = {"name": "replicas.longhorn.io"}
    api.client.create(
        {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": meta, "spec": spec}
    )

    def replica(name, node, volume="pvc-1", healthy="2026-01-01T00:00:00Z", failed=""):
        spec = {"volumeName": volume, "nodeID": node, "healthyAt": healthy, "failedAt": failed}
        api.client.create({"apiVersion": "longhorn.io/v1beta2", "kind": "Replica", "metadata": {"name": name}, "spec": spec})

    replica("complete", "work-1")
    replica("failed", "work-2", failed="2026-01-02T00:00:00Z")
    replica("rebuilding", "work-3", healthy="")
    replica("on-a-removed-node", "work-9")
    replica("of-another-volume", "work-2", volume="pvc-2")
    assert holders(api) == [("work-1",)]
    replica("second", "work-3")
    assert holders(api) == [("work-1", "work-3")]
