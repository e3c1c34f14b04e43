"""The objects of a replicated database as CloudNativePG 1.31 writes them, and those of a replicated StatefulSet."""

from types import SimpleNamespace

from sloth.model.replicated_volumes import COPY_OF

DATABASES = "postgresql.cnpg.io/v1/Cluster"
HOSTNAME = "kubernetes.io/hostname"
DEFINITION = {
    "apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition",
    "metadata": {"name": "clusters.postgresql.cnpg.io"},
    "spec": {
        "group": "postgresql.cnpg.io",
        "scope": "Namespaced",
        "names": {"plural": "clusters", "singular": "cluster", "kind": "Cluster"},
        "versions": [{"name": "v1", "served": True, "storage": True, "subresources": {"status": {}}}],
    },
}


def ready(is_ready=True):
    return {"conditions": [{"type": "Ready", "status": str(is_ready)}]}


class Copies:
    """Copies in the namespace `default`. `folder` stands for the disks of all nodes."""

    def __init__(self, client, folder):
        self.client, self.folder = client, folder
        self.streams = ["db-1", "db-2", "db-3"]  # the primary's answer, or None if it gives none
        self.queries = []

    def run_psql(self, _pod, command, *_, **__):
        self.queries.append(command[-1])
        return SimpleNamespace(code=int(self.streams is None), stdout="\n".join(self.streams or ()).encode())

    def add_database(self, nodes, spool_node):
        """`db-1` is the primary."""
        self.client.create(DEFINITION)
        self._create("postgresql.cnpg.io/v1", "Cluster", "db", {"instances": 3}, labels={"sloth.dev/postgres": "db"})
        self.set_primary("db-1")
        for number, node in enumerate(nodes, 1):
            self.add_instance(f"db-{number}", node)
        labels = {COPY_OF: "db", "sloth.dev/postgres": "db"}
        self._add_claim("db", spool_node, {**labels, "sloth.dev/backup": "postgres"})
        self._add_pod("db-0", "db", spool_node, labels)

    def add_instance(self, name, node):
        labels = {COPY_OF: "db", "cnpg.io/cluster": "db", "cnpg.io/instanceName": name}
        self._add_claim(name, node, {**labels, "cnpg.io/pvcRole": "PG_DATA"})
        role = "primary" if self.read_status()["currentPrimary"] == name else "replica"
        self._add_pod(name, name, node, {**labels, "cnpg.io/podRole": "instance", "cnpg.io/instanceRole": role})

    def add_store(self, nodes):
        labels = {COPY_OF: "store"}
        template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": "store"}]}}
        self._create(
            "apps/v1", "StatefulSet", "store", {"replicas": len(nodes), "selector": {"matchLabels": labels}, "template": template}
        )
        for number, node in enumerate(nodes):
            self._add_claim(f"data-store-{number}", node, labels)
            self._add_pod(f"store-{number}", f"data-store-{number}", node, labels)

    def set_primary(self, current, target=None):
        status = {"currentPrimary": current, "targetPrimary": target or current}
        self.client.patch(DATABASES, "db", {"status": status}, how="merge", subresource="status")

    def read_status(self):
        return self.client.get(DATABASES, "db")["status"]

    def set_ready(self, kind, name, is_ready):
        status = ready(is_ready) | ({"phase": "Running"} if kind == "pods" else {})
        self.client.patch(kind, name, {"status": status}, how="strategic", subresource="status")

    def list_claims(self):
        """Map each PVC to its volume, or to None."""
        return {item["metadata"]["name"]: item["spec"].get("volumeName") for item in self.client.list("pvc")}

    def _create(self, api, kind, name, spec, **meta):
        return self.client.create({"apiVersion": api, "kind": kind, "metadata": {"name": name, **meta}, "spec": spec})

    def _add_claim(self, name, node, labels):
        folder = self.folder / name
        folder.mkdir(exist_ok=True)
        (folder / "data").touch()
        term = {"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [node]}]}
        spec = {
            "capacity": {"storage": "1Gi"},
            "persistentVolumeReclaimPolicy": "Delete",
            "claimRef": {"namespace": "default", "name": name},
            "hostPath": {"path": str(folder), "type": "DirectoryOrCreate"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
        }
        notes = {"pv.kubernetes.io/provisioned-by": "rancher.io/local-path"}
        self._create("v1", "PersistentVolume", f"pv-{name}", spec, annotations=notes)
        self.client.patch("pv", f"pv-{name}", {"status": {"phase": "Bound"}}, subresource="status")
        notes = {"volume.kubernetes.io/selected-node": node}
        self._create("v1", "PersistentVolumeClaim", name, {"volumeName": f"pv-{name}"}, labels=labels, annotations=notes)

    def _add_pod(self, name, claim, node, labels):
        owner = {"apiVersion": "postgresql.cnpg.io/v1", "kind": "Cluster", "name": "db", "uid": "1", "controller": True}
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]
        spec = {"nodeName": node, "volumes": volumes, "containers": [{"name": "main", "image": "main"}]}
        self._create("v1", "Pod", name, {**spec, "terminationGracePeriodSeconds": 0}, labels=labels, ownerReferences=[owner])
        self.set_ready("pods", name, True)
