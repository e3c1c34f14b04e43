"""The real controller binds a released volume after the assistant's fix."""

import pytest

from sloth.assistant.diagnosis.released_volumes import explain_released_volume
from sloth.kube import Client
from tests.search.objects.cluster import make, wait_until

pytestmark = pytest.mark.kube


def test_fix_gives_the_new_claim_its_old_volume(cluster):
    name = "rebound"
    shared = {"accessModes": ["ReadWriteOnce"], "storageClassName": name}
    disk = {"capacity": {"storage": "1Gi"}, "hostPath": {"path": "/srv/a"}}
    with Client(cluster.connection) as client:
        client.create(make("Namespace", name))
        former = {"namespace": name, "name": "data", "uid": "1"}
        volume = client.create(make("PersistentVolume", name, spec={**shared, **disk, "claimRef": former}))
        wait_until(lambda: client.get("pv", name)["status"]["phase"] == "Released", "the volume is not released")
        wanted = {**shared, "resources": {"requests": {"storage": "1Gi"}}}
        claim = client.create(make("PersistentVolumeClaim", "data", name, spec=wanted))
        [fix] = explain_released_volume(claim, [volume]).fix.changes
        client.patch(fix.kind, fix.name, fix.patch, how=fix.how)
        client.patch("pvc", "data", {"metadata": {"labels": {"look": "now"}}}, name)  # spares the controller's period of 15 s
        assert wait_until(lambda: client.get("pvc", "data", name)["spec"].get("volumeName"), "the claim is not bound") == name
        client.delete("pvc", "data", name)
        client.delete("pv", name)
