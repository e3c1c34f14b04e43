"""Builds the objects that both `sloth kube` and the web UI create: a Job from a CronJob, and a debug container."""

from __future__ import annotations

from sloth.kube.wire import Object

# What the level `restricted` of Pod Security asks of a container.
RESTRICTED: Object = {
    "runAsNonRoot": True,
    "capabilities": {"drop": ["ALL"]},
    "allowPrivilegeEscalation": False,
    "seccompProfile": {"type": "RuntimeDefault"},
}


def build_job(cronjob: Object, name: str) -> Object:
    """Return a Job like those that the CronJob creates."""
    template, meta = cronjob["spec"]["jobTemplate"], cronjob["metadata"]
    inner = template.get("metadata") or {}
    owner = {"apiVersion": "batch/v1", "kind": "CronJob", "name": meta["name"], "uid": meta["uid"], "controller": True}
    notes = {**(inner.get("annotations") or {}), "cronjob.kubernetes.io/instantiate": "manual"}
    metadata = {"name": name, "annotations": notes, "labels": inner.get("labels") or {}, "ownerReferences": [owner]}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": template["spec"]}


def build_debug_patch(pod: Object, container: Object) -> Object:
    """Return the strategic patch that appends an ephemeral container."""
    order = [{"name": each["name"]} for each in (*pod["spec"].get("ephemeralContainers", ()), container)]
    return {"spec": {"ephemeralContainers": [container], "$setElementOrder/ephemeralContainers": order}}
