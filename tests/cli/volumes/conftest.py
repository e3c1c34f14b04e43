"""A toy cluster whose API is the fake server, with volumes as their provisioners write them."""

import json
import subprocess

import pytest

from sloth.kube import Client
from sloth.runtime import kube_transport_for_phases
from sloth.testing.kube import FakeKube
from tests.kube.addons.toy import Session
from tests.unit.commands import toy
from tests.unpacking import keep_off_this_machine

HOSTNAME = "kubernetes.io/hostname"


def affinity(*values, key=HOSTNAME, kind="matchExpressions"):
    term = {kind: [{"key": key, "operator": "In", "values": list(values)}]}
    return {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}


def phase_of(volume):
    return volume.get("status", {}).get("phase", "")


class Storage:
    """The cluster's objects; the disks of all nodes are `folder`."""

    def __init__(self, client, folder):
        self.client, self.folder = client, folder

    def create(self, kind, name, spec, **meta):
        return self.client.create({"apiVersion": "v1", "kind": kind, "metadata": {"name": name, **meta}, "spec": spec})

    def volume(self, claim, spec, *, phase="Bound", policy="Delete", provisioned=True):
        notes = {"pv.kubernetes.io/provisioned-by": "rancher.io/local-path"} if provisioned else {}
        owner = {} if phase == "Available" else {"claimRef": {"namespace": "default", "name": claim}}
        spec = {"capacity": {"storage": "1Gi"}, "persistentVolumeReclaimPolicy": policy, **owner, **spec}
        self.create("PersistentVolume", f"pv-{claim}", spec, annotations=notes)
        self.client.patch("pv", f"pv-{claim}", {"status": {"phase": phase}}, subresource="status")

    def local(self, claim, node, **settings):
        """A claim of local-path, with its volume and folder."""
        (self.folder / claim).mkdir()
        self.volume(claim, {"local": {"path": str(self.folder / claim)}, **affinity(node)}, **settings)
        if settings.get("phase", "Bound") == "Bound":
            notes = {"volume.kubernetes.io/selected-node": node, "pv.kubernetes.io/bind-completed": "yes", "team": "shop"}
            spec = {"volumeName": f"pv-{claim}", "storageClassName": "local-path"}
            self.create("PersistentVolumeClaim", claim, spec, annotations=notes, labels={"app": "shop"})

    def pod(self, name, claim, node, *, managed=True):
        owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "shop", "uid": "1", "controller": True}
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]
        spec = {"nodeName": node, "volumes": volumes, "containers": [{"name": "main", "image": "shop"}]}
        self.create("Pod", name, spec, ownerReferences=[owner] if managed else [])

    def names(self, kind):
        return [item["metadata"]["name"] for item in self.client.list(kind)]

    def as_kubectl(self, _host, _match):
        rows = []
        for item in self.client.list("pv"):
            meta = item["metadata"]
            notes = json.dumps(meta["annotations"]) if meta.get("annotations") else ""
            rows.append((meta["name"], "", phase_of(item), json.dumps(item["spec"]), notes, meta["creationTimestamp"]))
        for meta in (item["metadata"] for item in self.client.list("pvc", "*") if item["metadata"].get("labels")):
            rows.append((f"{meta['namespace']}/{meta['name']}", "", json.dumps(meta["labels"])))
        return "\n".join([*map("\t".join, rows), "end"])


def run_shell(host, match):
    command = keep_off_this_machine(match[0], host.directory)
    return subprocess.run(["sh", "-c", command], capture_output=True, text=True, check=True, cwd="/").stdout


@pytest.fixture
def storage(world, sloth, monkeypatch, tmp_path):
    """Nodes cp-1, work-1 and work-2 are up."""
    with FakeKube() as fake, Client(fake.connection) as client:

        class Transport:
            def open(self, _kubeconfig, _endpoints, dry_run=False, check=None):
                return Session(fake.connection, dry_run)

        made = Storage(client, tmp_path / "volumes")
        made.folder.mkdir()
        own = [
            (r"toy kubectl get persistentvolumes .*", made.as_kubectl),
            (r"sh -c '# Prints the state of each path .*", run_shell),
        ]
        monkeypatch.setattr(toy, "HANDLERS", [*own, *toy.HANDLERS])
        monkeypatch.setattr(kube_transport_for_phases, "KubeTransport", lambda *_, **__: Transport())
        assert sloth("up").exit_code == 0
        for name in world.living():
            made.create("Node", name, {}, labels={HOSTNAME: name, "topology.kubernetes.io/zone": name, "disk": name})
        yield made
