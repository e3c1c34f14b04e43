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


def build_object(api_version: str, kind: str, path: str, **body: Any) -> Object:
    """Build a Kubernetes object. `path` is `namespace/name` or `name`."""
    namespace, _, name = path.rpartition("/")
    meta = {"name": name, **({"namespace": namespace} if namespace else {}), **body.pop("metadata", {})}
    return {"apiVersion": api_version, "kind": kind, "metadata": meta, **body}


def build_node(machine: Machine, stamp: str) -> Object:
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
    return build_object("v1", "Node", machine.name, metadata=meta, spec=spec, status=status)


def build_workload(
    kind: str, path: str, image: str, port: int, *, pod: Object | None = None, container: Object | None = None, **spec: Any
) -> Object:
    """Build a workload with one container that is named after the workload. `pod`, `container` and `spec` add fields."""
    name = path.rpartition("/")[2]
    resources = {"requests": {"cpu": "150m", "memory": "256Mi"}, "limits": {"memory": "512Mi"}}
    main = {"name": name, "image": image, "ports": [{"containerPort": port, "protocol": "TCP"}], "resources": resources}
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [main | (container or {})], **(pod or {})}}
    spec |= {"selector": {"matchLabels": {"app": name}}, "template": template}
    return build_object("apps/v1", kind, path, metadata={"labels": {"app": name}}, spec=spec)


def build_shop_deployment(name: str, version: str, replicas: int, cause: str) -> Object:
    """Build the Deployment for one of the shop's own programs."""
    settings = {"envFrom": [{"configMapRef": {"name": "settings"}}, {"secretRef": {"name": "database"}}]}
    found = build_workload(
        "Deployment", f"shop/{name}", f"{REGISTRY}/{name}:{version}", 8080, container=settings, replicas=replicas
    )
    found["metadata"]["annotations"] = {"kubernetes.io/change-cause": cause}
    return found


def _build_service(path: str, port: int, target: int) -> Object:
    ports = [{"port": port, "targetPort": target, "protocol": "TCP"}]
    return build_object("v1", "Service", path, spec={"selector": {"app": path.rpartition("/")[2]}, "ports": ports})


def build_platform_objects() -> list[Object]:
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
        *(build_object("v1", "Namespace", name) for name in ("data", "ingress", "operators", "shop")),
        build_object(
            "storage.k8s.io/v1", "StorageClass", "local-path", provisioner="rancher.io/local-path", reclaimPolicy="Delete"
        ),
        build_workload("DaemonSet", "kube-system/kube-proxy", f"registry.k8s.io/kube-proxy:{VERSION}", 10249, pod=anywhere),
        build_workload("Deployment", "kube-system/coredns", "registry.k8s.io/coredns:v1.13.1", 53, pod=anywhere, replicas=2),
        build_workload("Deployment", "kube-system/metrics-server", "registry.k8s.io/metrics-server:v0.8.0", 10250),
        build_workload("DaemonSet", "ingress/traefik", "traefik:v3.6.2", 8000),
        _build_service("ingress/traefik", 80, 8000),
        build_object("networking.k8s.io/v1", "IngressClass", "traefik", spec={"controller": "traefik.io/ingress-controller"}),
        build_object(
            "apiextensions.k8s.io/v1", "CustomResourceDefinition", "caches.shop.example", metadata=managed, spec=definition
        ),
        build_object("v1", "ServiceAccount", "operators/cache-operator"),
        build_object(f"{rbac}/v1", "ClusterRole", "cache-operator", rules=rules),
        build_object(f"{rbac}/v1", "ClusterRoleBinding", "cache-operator", **binding),
        build_workload("Deployment", "operators/cache-operator", f"{REGISTRY}/cache-operator:0.9.1", 8080, pod=account),
    ]


def build_shop_objects() -> list[Object]:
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
        build_object(
            "v1", "ConfigMap", "shop/settings", data={"CURRENCY": "EUR", "FREE_SHIPPING_FROM": "50", "LOG_LEVEL": "info"}
        ),
        build_object(
            "v1", "ConfigMap", "data/postgres", data={"postgresql.conf": "max_connections = 200\nshared_buffers = 256MB\n"}
        ),
        build_object(
            "v1", "Secret", "shop/database", type="Opaque", stringData={"DB_USER": "shop", "DB_PASSWORD": "only-a-demo"}
        ),
        build_workload(
            "StatefulSet", "data/postgres", "postgres:18.1", 5432, container=mount, replicas=2, volumeClaimTemplates=[claim]
        ),
        _build_service("data/postgres", 5432, 5432),
        build_object("shop.example/v1", "Cache", "data/sessions", spec={"replicas": 1, "version": "9.0.1"}),
        build_shop_deployment("storefront", "2.3.0", 3, "first release"),
        build_shop_deployment("catalog", "1.8.2", 2, "first release"),
        build_shop_deployment("checkout", "3.1.0", 2, "first release"),
        *(_build_service(f"shop/{name}", 80, 8080) for name in ("storefront", "catalog", "checkout")),
        build_object("networking.k8s.io/v1", "Ingress", "shop/shop", spec=routes),
        build_object("policy/v1", "PodDisruptionBudget", "shop/storefront", spec=budget),
    ]


def build_mailer_cron_job() -> Object:
    """Build the mailer CronJob, so that the demo shows activity without any user action."""
    pod = {"restartPolicy": "Never", "containers": [{"name": "mailer", "image": f"{REGISTRY}/mailer:1.2.0"}]}
    spec = {"schedule": "*/2 * * * *", "concurrencyPolicy": "Forbid", "jobTemplate": {"spec": {"template": {"spec": pod}}}}
    return build_object("batch/v1", "CronJob", "shop/send-receipts", spec=spec)
