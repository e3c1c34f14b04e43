"""A filled volume passes from its scratch claim to the real one, under the real controllers."""

import secrets
from dataclasses import replace

import pytest

from sloth.cluster.volume_restore.provision_new_volume import plan_new_volume
from sloth.cluster.volume_restore.request_and_result_types import RestoreRequest
from sloth.errors import SlothError
from sloth.kube import Client
from tests.search.objects.cluster import make, wait_until
from tests.unit.backup.test_mounted_claims import COPY

pytestmark = pytest.mark.kube
MODES = {"accessModes": ["ReadWriteOnce"]}


def provision(client, space, claim):
    meta = client.get("pvc", claim, space)["metadata"]
    name = f"pvc-{meta['uid']}"
    spec = {**MODES, "capacity": {"storage": "5Gi"}, "storageClassName": space, "persistentVolumeReclaimPolicy": "Delete"}
    spec["csi"] = {"driver": "disks.test", "volumeHandle": name}
    spec["claimRef"] = {"namespace": space, "name": claim, "uid": meta["uid"]}
    client.create({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec})
    wait_until(lambda: client.get("pvc", claim, space)["status"]["phase"] == "Bound", "the claim is not bound")
    return name


@pytest.fixture
def shop(cluster):
    space = f"disks-{secrets.token_hex(3)}"
    with Client(cluster.connection) as client:
        client.create(make("Namespace", space))
        kind = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass"}
        client.create({**kind, "metadata": {"name": space}, "provisioner": "disks.test"})
        spec = {**MODES, "resources": {"requests": {"storage": "5Gi"}}, "storageClassName": space}
        client.create(make("PersistentVolumeClaim", "data", space, spec=spec))
        yield client, space
        client.delete("namespaces", space)
        client.delete("storageclasses", space)
        for volume in client.list("pv"):
            if volume["spec"].get("storageClassName") == space:
                client.delete("pv", volume["metadata"]["name"])


def test_handover_that_ends_between_the_two_claims_goes_on_and_retains_the_former_volume(shop, monkeypatch):
    client, space = shop
    former, wanted = provision(client, space, "data"), RestoreRequest(f"{space}/data")
    new = plan_new_volume(wanted, COPY, client)
    new.create_scratch_claim(client)
    volume = provision(client, space, new.scratch)
    with monkeypatch.context() as patch, pytest.raises(ZeroDivisionError):
        patch.setattr(client, "create", lambda _: 1 / 0)
        new.hand_over(volume, COPY.file, {}, client)
    assert not client.list("pvc", space)

    again = plan_new_volume(wanted, COPY, client)
    again.hand_over(again.filled, COPY.file, {}, client)

    wait_until(lambda: client.get("pvc", "data", space)["status"]["phase"] == "Bound", "the claim is not bound")
    assert client.get("pvc", "data", space)["spec"]["volumeName"] == volume
    assert [client.get("pv", name)["spec"]["persistentVolumeReclaimPolicy"] for name in (former, volume)] == ["Retain", "Delete"]


def test_refusals(shop):
    client, space = shop
    claim = f"{space}/data"

    def refusal(wanted):
        with pytest.raises(SlothError) as caught:
            plan_new_volume(wanted, replace(COPY, claim=claim), client)
        return caught.value.code

    assert refusal(RestoreRequest(claim, source="a/b")) == refusal(RestoreRequest("absent/data")) == "volumes/claim-name"
    hand_made = make("PersistentVolumeClaim", "nfs", space, spec={"storageClassName": ""})
    assert refusal(RestoreRequest(f"{space}/nfs", manifest=hand_made)) == "volumes/no-class"
    provision(client, space, "data")
    pod = {
        "containers": [{"name": "a", "image": "i"}],
        "volumes": [{"name": "a", "persistentVolumeClaim": {"claimName": "data"}}],
    }
    client.create(make("Pod", "bare", space, spec=pod))
    assert refusal(RestoreRequest(claim)) == "volumes/unmanaged-pod"
