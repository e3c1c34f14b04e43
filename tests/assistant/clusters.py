"""Nodes and pods for analytics, as the API has them."""

from sloth.analytics.node_and_pod_model import PRICE_ANNOTATION, build_snapshot

READY = [{"type": "Ready", "status": "True"}]
HOST, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
CONTROL = "node-role.kubernetes.io/control-plane"


def node(name, cpu="4", memory="8Gi", *, price="", zone="a", pods="110", labels=None, **spec):
    pool = name.partition("-")[0]
    labels = {HOST: name, ZONE: zone, "sloth.dev/pool": pool, **({CONTROL: ""} if pool == "cp" else {}), **(labels or {})}
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": name, "labels": labels, "annotations": {PRICE_ANNOTATION: price}},
        "spec": {"taints": [{"key": CONTROL, "effect": "NoSchedule"}] if pool == "cp" else [], **spec},
        "status": {"allocatable": {"cpu": cpu, "memory": memory, "pods": pods}, "conditions": READY},
    }


def container(cpu="1", memory="1Gi", name="main", **more):
    return {"name": name, "image": "example/app", "resources": {"requests": {"cpu": cpu, "memory": memory}}, **more}


def pod(path, on="", cpu="1", memory="1Gi", *, owner="Deployment", **spec):
    """`path` is NAMESPACE/WORKLOAD-NUMBER."""
    namespace, name = path.split("/")
    app = name.rpartition("-")[0]
    kind, owner_name = ("ReplicaSet", f"{app}-bcdf") if owner == "Deployment" else (owner, app)
    owners = [{"apiVersion": "apps/v1", "kind": kind, "name": owner_name, "uid": "1", "controller": True}] if owner else []
    meta = {"name": name, "namespace": namespace, "labels": {"app": app, "pod-template-hash": "bcdf"}, "ownerReferences": owners}
    spec = {"nodeName": on, "containers": [container(cpu, memory)], **spec}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": meta,
        "spec": spec,
        "status": {"phase": "Running", "conditions": READY},
    }


def snapshot(*objects):
    kinds = {f"{each['kind'].lower()}s" for each in objects}
    return build_snapshot({kind: [each for each in objects if f"{each['kind'].lower()}s" == kind] for kind in kinds}, {})
