"""Defines the contents of the demo cluster: five nodes in three regions, and a small online shop."""

from __future__ import annotations

from typing import Any, NamedTuple

Object = dict[str, Any]
VERSION = "v1.36.0"
NEXT_VERSION = "v1.37.0"
REGISTRY = "registry.example/shop"


class Machine(NamedTuple):
    """The machine of a demo node. `address` is the mesh address."""

    name: str
    role: str
    provider: str
    region: str
    address: str
    cpus: int
    memory_gib: int
    price: str  # made up


MACHINES = (
    Machine("control-1", "control-plane", "Hetzner", "fsn1", "10.88.0.1", 2, 4, "5.00 EUR"),
    Machine("control-2", "control-plane", "AWS", "eu-west-1", "10.88.0.2", 2, 4, "30.00 EUR"),
    Machine("control-3", "control-plane", "Google Cloud", "europe-north1", "10.88.0.3", 2, 4, "25.00 EUR"),
    Machine("worker-1", "worker", "Hetzner", "fsn1", "10.88.0.4", 4, 8, "8.00 EUR"),
    Machine("worker-2", "worker", "AWS", "eu-west-1", "10.88.0.5", 4, 8, "60.00 EUR"),
)


def describe(api_version: str, kind: str, path: str, **body: Any) -> Object:
    """Build a Kubernetes object. `path` is `namespace/name` or `name`."""
    namespace, _, name = path.rpartition("/")
    meta = {"name": name, **({"namespace": namespace} if namespace else {}), **body.pop("metadata", {})}
    return {"apiVersion": api_version, "kind": kind, "metadata": meta, **body}


def describe_node(machine: Machine, stamp: str) -> Object:
    """Build the Node object that the machine's kubelet would register."""
    role = f"node-role.kubernetes.io/{machine.role}"
    labels = {role: "", "kubernetes.io/hostname": machine.name, "kubernetes.io/os": "linux"}
    labels["topology.kubernetes.io/region"] = machine.region
    size = {"cpu": str(machine.cpus), "memory": f"{machine.memory_gib * 2**20}Ki", "pods": "110"}
    conditions = (
        ("MemoryPressure", "False", "KubeletHasSufficientMemory", "kubelet has sufficient memory available"),
        ("DiskPressure", "False", "KubeletHasNoDiskPressure", "kubelet has no disk pressure"),
        ("Ready", "True", "KubeletReady", "kubelet is posting ready status"),
    )
    fields = ("type", "status", "reason", "message")
    status = {
        "capacity": size, "allocatable": size,
        "addresses": [{"type": "InternalIP", "address": machine.address}, {"type": "Hostname", "address": machine.name}],
        "conditions": [{**dict(zip(fields, each, strict=True)), "lastTransitionTime": stamp} for each in conditions],
        "nodeInfo": {
            "kubeletVersion": VERSION, "osImage": "Ubuntu 24.04 LTS", "kernelVersion": "6.8.0", "architecture": "amd64",
            "operatingSystem": "linux", "containerRuntimeVersion": "containerd://2.2.0",
        },
    }  # fmt: skip
    spec: Object = {"podCIDR": f"10.244.{MACHINES.index(machine)}.0/24"}
    if machine.role == "control-plane":
        spec["taints"] = [{"key": role, "effect": "NoSchedule"}]
    meta = {"labels": labels, "annotations": {"sloth.dev/monthly-price": machine.price}}
    return describe("v1", "Node", machine.name, metadata=meta, spec=spec, status=status)


def describe_workload(
    kind: str, path: str, image: str, port: int, *, pod: Object | None = None, container: Object | None = None, **spec: Any
) -> Object:
    """Build a workload with one container that is named after the workload. `pod`, `container` and `spec` add fields."""
    name = path.rpartition("/")[2]
    resources = {"requests": {"cpu": "150m", "memory": "256Mi"}, "limits": {"memory": "512Mi"}}
    main = {"name": name, "image": image, "ports": [{"containerPort": port, "protocol": "TCP"}], "resources": resources}
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [main | (container or {})], **(pod or {})}}
    spec |= {"selector": {"matchLabels": {"app": name}}, "template": template}
    return describe("apps/v1", kind, path, metadata={"labels": {"app": name}}, spec=spec)


def describe_app(name: str, version: str, replicas: int, cause: str) -> Object:
    """Build the Deployment for one of the shop's own programs."""
    settings = {"envFrom": [{"configMapRef": {"name": "settings"}}, {"secretRef": {"name": "database"}}]}
    found = describe_workload(
        "Deployment", f"shop/{name}", f"{REGISTRY}/{name}:{version}", 8080, container=settings, replicas=replicas
    )
    found["metadata"]["annotations"] = {"kubernetes.io/change-cause": cause}
    return found


def _describe_service(path: str, port: int, target: int) -> Object:
    ports = [{"port": port, "targetPort": target, "protocol": "TCP"}]
    return describe("v1", "Service", path, spec={"selector": {"app": path.rpartition("/")[2]}, "ports": ports})


def describe_platform() -> list[Object]:
    """Build the objects that the shop depends on, such as namespaces, system workloads, ingress and the operator."""
    anywhere = {"tolerations": [{"operator": "Exists"}]}
    managed = {"labels": {"app.kubernetes.io/name": "cache-operator"}}
    fields = {"replicas": {"type": "integer"}, "version": {"type": "string"}}
    parts = {
        "spec": {"type": "object", "properties": fields},
        "status": {"type": "object", "x-kubernetes-preserve-unknown-fields": True},
    }
    columns = (
        ("Version", "string", ".spec.version"), ("Replicas", "integer", ".spec.replicas"),
        ("Ready", "integer", ".status.readyReplicas"), ("Age", "date", ".metadata.creationTimestamp"),
    )  # fmt: skip
    version = {
        "name": "v1", "served": True, "storage": True, "subresources": {"status": {}},
        "schema": {"openAPIV3Schema": {"type": "object", "properties": parts}},
        "additionalPrinterColumns": [{"name": name, "type": kind, "jsonPath": path} for name, kind, path in columns],
    }  # fmt: skip
    names = {"kind": "Cache", "plural": "caches", "singular": "cache"}
    definition = {"group": "shop.example", "scope": "Namespaced", "names": names, "versions": [version]}
    rbac = "rbac.authorization.k8s.io"
    rules = [
        {"apiGroups": ["shop.example"], "resources": ["caches", "caches/status"], "verbs": ["get", "list", "watch", "update"]}
    ]
    binding = {
        "roleRef": {"apiGroup": rbac, "kind": "ClusterRole", "name": "cache-operator"},
        "subjects": [{"kind": "ServiceAccount", "name": "cache-operator", "namespace": "operators"}],
    }
    account = {"serviceAccountName": "cache-operator"}
    return [
        *(describe("v1", "Namespace", name) for name in ("data", "ingress", "operators", "shop")),
        describe("storage.k8s.io/v1", "StorageClass", "local-path", provisioner="rancher.io/local-path", reclaimPolicy="Delete"),
        describe_workload("DaemonSet", "kube-system/kube-proxy", f"registry.k8s.io/kube-proxy:{VERSION}", 10249, pod=anywhere),
        describe_workload("Deployment", "kube-system/coredns", "registry.k8s.io/coredns:v1.13.1", 53, pod=anywhere, replicas=2),
        describe_workload("Deployment", "kube-system/metrics-server", "registry.k8s.io/metrics-server:v0.8.0", 10250),
        describe_workload("DaemonSet", "ingress/traefik", "traefik:v3.6.2", 8000),
        _describe_service("ingress/traefik", 80, 8000),
        describe("networking.k8s.io/v1", "IngressClass", "traefik", spec={"controller": "traefik.io/ingress-controller"}),
        describe("apiextensions.k8s.io/v1", "CustomResourceDefinition", "caches.shop.example", metadata=managed, spec=definition),
        describe("v1", "ServiceAccount", "operators/cache-operator"),
        describe(f"{rbac}/v1", "ClusterRole", "cache-operator", rules=rules),
        describe(f"{rbac}/v1", "ClusterRoleBinding", "cache-operator", **binding),
        describe_workload("Deployment", "operators/cache-operator", f"{REGISTRY}/cache-operator:0.9.1", 8080, pod=account),
    ]


def describe_shop() -> list[Object]:
    """Build the objects of the shop's first release."""
    claim = {
        "metadata": {"name": "data"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "20Gi"}}},
    }
    mount = {"volumeMounts": [{"name": "data", "mountPath": "/var/lib/postgresql"}]}
    paths = [
        {"path": path, "pathType": "Prefix", "backend": {"service": {"name": name, "port": {"number": 80}}}}
        for path, name in (("/", "storefront"), ("/api/orders", "checkout"))
    ]
    routes = {"ingressClassName": "traefik", "rules": [{"host": "shop.example", "http": {"paths": paths}}]}
    budget = {"minAvailable": 2, "selector": {"matchLabels": {"app": "storefront"}}}
    return [
        describe("v1", "ConfigMap", "shop/settings", data={"CURRENCY": "EUR", "FREE_SHIPPING_FROM": "50", "LOG_LEVEL": "info"}),
        describe("v1", "ConfigMap", "data/postgres", data={"postgresql.conf": "max_connections = 200\nshared_buffers = 256MB\n"}),
        describe("v1", "Secret", "shop/database", type="Opaque", stringData={"DB_USER": "shop", "DB_PASSWORD": "only-a-demo"}),
        describe_workload(
            "StatefulSet", "data/postgres", "postgres:18.1", 5432, container=mount, replicas=2, volumeClaimTemplates=[claim]
        ),
        _describe_service("data/postgres", 5432, 5432),
        describe("shop.example/v1", "Cache", "data/sessions", spec={"replicas": 1, "version": "9.0.1"}),
        describe_app("storefront", "2.3.0", 3, "first release"),
        describe_app("catalog", "1.8.2", 2, "first release"),
        describe_app("checkout", "3.1.0", 2, "first release"),
        *(_describe_service(f"shop/{name}", 80, 8080) for name in ("storefront", "catalog", "checkout")),
        describe("networking.k8s.io/v1", "Ingress", "shop/shop", spec=routes),
        describe("policy/v1", "PodDisruptionBudget", "shop/storefront", spec=budget),
    ]


def describe_mailer() -> Object:
    """Build the mailer CronJob, so that the demo shows activity without any user action."""
    pod = {"restartPolicy": "Never", "containers": [{"name": "mailer", "image": f"{REGISTRY}/mailer:1.2.0"}]}
    spec = {"schedule": "*/2 * * * *", "concurrencyPolicy": "Forbid", "jobTemplate": {"spec": {"template": {"spec": pod}}}}
    return describe("batch/v1", "CronJob", "shop/send-receipts", spec=spec)
