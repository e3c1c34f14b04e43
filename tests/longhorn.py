"""Longhorn's objects as its manager writes them, and the refusals of its webhook (longhorn-manager v1.12.1)."""

from sloth.errors import KubernetesError
from sloth.kube import Client

SPACE = "longhorn-system"
API = "longhorn.io/v1beta2"
KINDS = ("Node", "Replica", "Volume")
PAST, FUTURE = "2020-01-01T00:00:00Z", "2100-01-01T00:00:00Z"


def define_kind(kind):
    """A definition without a schema, for the fake server."""
    names = {"plural": f"{kind.lower()}s", "singular": kind.lower(), "kind": kind}
    versions = [{"name": "v1beta2", "served": True, "storage": True, "subresources": {"status": {}}}]
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{names['plural']}.longhorn.io"},
        "spec": {"group": "longhorn.io", "scope": "Namespaced", "names": names, "versions": versions},
    }


def ready(reason=""):
    return {"conditions": [{"type": "Ready", "status": "False" if reason else "True", "reason": reason}]}


class Longhorn:
    def __init__(self, client, nodes):
        self.client = client
        for name in nodes:
            client.patch("nodes", name, {"status": ready()}, subresource="status")
            self.create("Node", name, {"allowScheduling": True})
            self.set_disk(name)
            self.set_status("Node", name, ready())

    @classmethod
    def on_fake(cls, client, nodes):
        client.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": SPACE}})
        for kind in KINDS:
            client.create(define_kind(kind))
        return cls(client, nodes)

    def create(self, kind, name, spec):
        self.client.create({"apiVersion": API, "kind": kind, "metadata": {"name": name}, "spec": spec}, SPACE)

    def set_status(self, kind, name, status):
        self.client.patch(f"{API}/{kind}", name, {"status": status}, SPACE, how="merge", subresource="status")

    def set_disk(self, node, fault=""):
        self.set_status("Node", node, {"diskStatus": {"default": {"diskUUID": f"disk-{node}", **ready(fault)}}})

    def add_volume(self, name, nodes, *, wanted=None, state="attached"):
        self.create("Volume", name, {"numberOfReplicas": wanted or len(nodes)})
        self.set_status("Volume", name, {"state": state, "kubernetesStatus": {"namespace": "default", "pvcName": name}})
        for node in nodes:
            self.add_replica(name, node)

    def add_replica(self, volume, node, **fields):
        spec = {"volumeName": volume, "nodeID": node, "diskID": f"disk-{node}", "healthyAt": PAST, **fields}
        self.create("Replica", f"{volume}-{node}", spec)

    def change_replica(self, name, **fields):
        self.client.patch(f"{API}/Replica", name, {"spec": fields}, SPACE)

    def names(self, kind):
        return sorted(item["metadata"]["name"] for item in self.client.list(f"{API}/{kind}", SPACE))

    def guard_nodes(self, monkeypatch, *, is_down=False):
        """Refuse the deletion of a Node as webhook/resources/node/validator.go does."""
        delete = Client.delete

        def validate(client, kind, name, *args, **kwargs):
            if is_down and str(kind).startswith(API):
                raise KubernetesError("kube/server", "failed calling webhook", hint="sloth status")
            if kind == f"{API}/Node":
                has_replicas = any(item["spec"]["nodeID"] == name for item in client.list(f"{API}/Replica", SPACE))
                is_member = client.list("nodes", fields=f"metadata.name={name}")
                if has_replicas or is_member or client.get(kind, name, SPACE)["spec"]["allowScheduling"]:
                    raise KubernetesError("kube/invalid", f"could not delete node {name}", hint="sloth status")
            return delete(client, kind, name, *args, **kwargs)

        monkeypatch.setattr(Client, "delete", validate)
