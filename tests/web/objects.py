"""Objects for the tests of the objects API and its pages."""

import base64

from sloth.kube.workloads.revisions import CAUSE, REVISION_ANNOTATION

C = "/clusters/test"


def config_map(name="app", **data):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data}


def secret(name="login", **data):
    encoded = {key: base64.b64encode(value.encode()).decode() for key, value in data.items()}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "data": encoded}


def template(image="web:1", **container):
    return {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "app", "image": image, **container}]}}


def workload(kind="Deployment", image="web:1", **container):
    spec = {"selector": {"matchLabels": {"app": "web"}}, "template": template(image, **container)}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "web"}, "spec": spec}


def owned_by(owner):
    meta = owner["metadata"]
    reference = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": meta["name"], "uid": meta["uid"]}
    return {"ownerReferences": [{**reference, "controller": True}]}


def revision(owner, number, image):
    """What the workload's controller would keep of a revision."""
    meta = {"name": f"web-{number}", "labels": {"app": "web"}, "annotations": {CAUSE: f"to {image}"}, **owned_by(owner)}
    kept = {**owner["spec"]["template"]}
    kept["spec"] = {**kept["spec"], "containers": [{**kept["spec"]["containers"][0], "image": image}]}
    if owner["kind"] == "Deployment":
        meta["annotations"][REVISION_ANNOTATION] = str(number)
        spec = {"selector": owner["spec"]["selector"], "template": kept, "replicas": 1}
        return {"apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": meta, "spec": spec}
    data = {"spec": {"template": {**kept, "$patch": "replace"}}}
    return {"apiVersion": "apps/v1", "kind": "ControllerRevision", "metadata": meta, "revision": number, "data": data}


def pod(name="web-0", owner=None, **container):
    made = template(**container)
    meta = {"name": name, **made["metadata"], **(owned_by(owner) if owner else {})}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": made["spec"]}


def container_status(state, phase="Running", *, ready=False, **more):
    """The status of a pod with the one container `app`, as a kubelet writes it."""
    container = {"name": "app", "image": "web:1", "imageID": "", "ready": ready, "restartCount": 0, "state": state, **more}
    return {"phase": phase, "containerStatuses": [container], "conditions": [{"type": "Ready", "status": str(ready)}]}


RUNNING = container_status({"running": {}}, ready=True)
CRASHING = container_status(
    {"waiting": {"reason": "CrashLoopBackOff"}}, restartCount=4, lastState={"terminated": {"exitCode": 3, "reason": "Error"}}
)


def set_status(client, item, status):
    meta = item["metadata"]
    return client.patch(item["kind"], meta["name"], {"status": status}, meta.get("namespace"), how="merge", subresource="status")


def event(about, reason, message):
    meta = about["metadata"]
    subject = {"kind": about["kind"], "name": meta["name"], "namespace": meta["namespace"], "uid": meta["uid"]}
    own = {"name": f"{meta['name']}.{reason.lower()}", "namespace": meta["namespace"]}
    facts = {"type": "Warning", "reason": reason, "message": message}
    return {"apiVersion": "v1", "kind": "Event", "metadata": own, "involvedObject": subject, **facts}


def initializing_pod(client, name):
    """Create a pod whose second init container, `migrate`, is running."""
    made, inits = pod(name), {"fetch": {"terminated": {"exitCode": 0}}, "migrate": {"running": {}}}
    made["spec"]["initContainers"] = [{"name": each, "image": "web:1"} for each in inits]
    status = container_status({"waiting": {"reason": "PodInitializing"}}, "Pending")
    status["initContainerStatuses"] = [{"name": each, "state": state} for each, state in inits.items()]
    return set_status(client, client.create(made), status)
