"""`sloth down` has the controllers delete load balancers and disks, keeps what a policy keeps, and names what is left."""

import threading
from functools import partial

import pytest

from sloth.cluster.controller_resources import delete_cloud_resources, find_cloud_resources
from sloth.kube import ApiError, Client
from tests.kube.addons.test_bundled import definition
from tests.kube.real import RealKube

COVERS = ("sloth/cluster/controller_resources.py",)

DRIVERS = ("csi.hetzner.cloud",)
CLEANUP = "service.kubernetes.io/load-balancer-cleanup"


class Controllers:
    """What happens in a cluster to objects that are being deleted. `dead` controllers do nothing."""

    def __init__(self, connection, space, *, dead=()):
        self.space, self.dead = space, dead
        self.done = threading.Event()
        self.connection = connection
        self.thread = threading.Thread(target=self.run)

    def __enter__(self):
        self.thread.start()

    def __exit__(self, *_):
        self.done.set()
        self.thread.join()

    def run(self):
        with Client(self.connection) as client:
            while not self.done.wait(0.05):
                for kind, act in (("services", self.service), ("pods", self.pod), ("persistentvolumeclaims", self.claim)):
                    for item in client.list(kind, self.space):
                        if item["metadata"].get("deletionTimestamp") and kind not in self.dead:
                            act(client, item["metadata"]["name"])
                self.volumes(client)

    def service(self, client, name):
        """Source: kubernetes/cloud-provider, controllers/service/controller.go: deletes the balancer, then its finalizer."""
        release_finalizers(client, "services", name, self.space)

    def pod(self, client, name):
        """Source: pkg/kubelet/status/status_manager.go: a pod that has ended is deleted for good."""
        try:
            client.delete("pods", name, self.space, grace=0)
        except ApiError as error:
            if error.status != 404:  # the server marks a pod without a node just before it deletes it
                raise

    def claim(self, client, name):
        """Source: pkg/controller/volume/pvcprotection: a claim goes when no pod on a node uses it."""
        used = [volume for pod in client.list("pods", self.space) for volume in pod["spec"]["volumes"]]
        if name not in [volume.get("persistentVolumeClaim", {}).get("claimName") for volume in used]:
            release_finalizers(client, "persistentvolumeclaims", name, self.space)

    def volumes(self, client):
        """Source: kubernetes-csi/external-provisioner: deletes the disk of a released volume whose policy says so."""
        claims = [item["metadata"]["name"] for item in client.list("persistentvolumeclaims", self.space)]
        for item in client.list("persistentvolumes"):
            spec, name = item["spec"], item["metadata"]["name"]
            ours = spec["claimRef"]["namespace"] == self.space and spec["claimRef"]["name"] not in claims
            if ours and spec["persistentVolumeReclaimPolicy"] == "Delete":
                client.delete("persistentvolumes", name)
                release_finalizers(client, "persistentvolumes", name, None)


def release_finalizers(client, kind, name, space):
    try:
        client.patch(kind, name, {"metadata": {"finalizers": None}}, space)
    except ApiError as error:
        assert error.status == 404


def volume(space, name, policy, driver=DRIVERS[0]):
    return {
        "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"{space}-{name}"},
        "spec": {
            "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "10Gi"}, "persistentVolumeReclaimPolicy": policy,
            "csi": {"driver": driver, "volumeHandle": f"{space}-{name}-disk"}, "storageClassName": "",
            "claimRef": {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "namespace": space, "name": name},
        },
    }  # fmt: skip


@pytest.fixture
def used(client, space):
    """A namespace with a balanced Service, one without a balancer, and pods with three volumes."""
    for name, finalizers in (("web", [CLEANUP]), ("inner", [])):
        meta = {"name": name, "namespace": space, "finalizers": finalizers}
        client.create({"apiVersion": "v1", "kind": "Service", "metadata": meta, "spec": {"ports": [{"port": 80}]}})
    for name, policy, driver in (
        ("data", "Delete", DRIVERS[0]),
        ("kept", "Retain", DRIVERS[0]),
        ("nfs", "Delete", "nfs.csi.k8s.io"),
    ):
        client.create(volume(space, name, policy, driver))
        spec = {
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "10Gi"}}, "storageClassName": "",
            "volumeName": f"{space}-{name}",
        }  # fmt: skip
        meta = {"name": name, "namespace": space, "finalizers": ["kubernetes.io/pvc-protection"]}
        client.create({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": meta, "spec": spec})
        disk = {"name": "disk", "persistentVolumeClaim": {"claimName": name}}
        pod = {"containers": [{"name": "main", "image": "example.com/db:1"}], "volumes": [disk]}
        client.create({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": space}, "spec": pod})
    yield space
    for kind, place in (("services", space), ("pods", space), ("persistentvolumeclaims", space), ("persistentvolumes", None)):
        for item in client.list(kind, place):
            if kind != "persistentvolumes" or item["spec"]["claimRef"]["namespace"] == space:
                release_finalizers(client, kind, item["metadata"]["name"], place)
                try:
                    client.delete(kind, item["metadata"]["name"], place, grace=0)
                except ApiError as error:
                    assert error.status == 404


def names(client, kind, space):
    return sorted(item["metadata"]["name"] for item in client.list(kind, space))


def test_controllers_delete_what_they_made_and_nothing_else_goes(client, server, used):
    made = find_cloud_resources(DRIVERS, client)
    assert made.services == ((used, "web"),)
    assert [(disk.claim[1], disk.stays) for disk in made.disks] == [("data", False), ("kept", True)]
    assert made.knows(f"volume pvc-1 (hcloud, {used}-kept-disk)") and not made.knows("volume shop-work-1-data (hcloud, 7)")
    with Controllers(server.connection, used):
        left = delete_cloud_resources(made, client)
    assert (left.going, len(left.staying)) == ([], 1)
    assert names(client, "services", used) == ["inner"]
    assert names(client, "pods", used) == names(client, "persistentvolumeclaims", used) == ["kept", "nfs"]


@pytest.fixture
def own_client(tmp_path):
    """Of a server of its own: other tests install the real definition of Gateways."""
    server = RealKube(tmp_path)
    with Client(server.connection) as client:
        yield client
    server.stop()


@pytest.mark.kube
def test_balancers_of_ingresses_and_gateways_go_and_those_left_are_named(own_client):
    """Finalizers: aws-load-balancer-controller, pkg/ingress/finalizer.go; GKE's Gateway controller."""
    client, space = own_client, "default"
    gateways = client.create(definition("gateway.networking.k8s.io", "v1", "Gateway", namespaced=True))
    client.wait("customresourcedefinitions", gateways["metadata"]["name"], until="condition=Established")
    backend = {"defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}}
    for name, finalizers in (("shop", ["ingress.k8s.aws/resources"]), ("inner", [])):
        client.create({"metadata": {"name": name, "finalizers": finalizers}, "spec": backend}, space, kind="ingresses")
    held = {"name": "edge", "finalizers": ["gateway.finalizer.networking.gke.io"]}
    client.create({"apiVersion": "gateway.networking.k8s.io/v1", "kind": "Gateway", "metadata": held}, space)
    made = find_cloud_resources(DRIVERS, client)
    assert made.going == ["load balancer of ingress default/shop", "load balancer of gateway default/edge"]
    assert delete_cloud_resources(made, client, seconds=0.1).going == made.going
    release_finalizers(client, "ingresses", "shop", space)
    release_finalizers(client, "gateways", "edge", space)
    assert (names(client, "gateways", space), names(client, "ingresses", space)) == ([], ["inner"])


def test_what_no_controller_deletes_is_left_and_named(client, server, used):
    work = partial(delete_cloud_resources, find_cloud_resources(DRIVERS, client), client, seconds=0.3)
    with Controllers(server.connection, used, dead=("services", "persistentvolumeclaims")):
        left = work()
    assert left.going == [
        f"load balancer of service {used}/web", f"volume {used}-data-disk (csi.hetzner.cloud, 10Gi, PVC {used}/data)",
    ]  # fmt: skip
