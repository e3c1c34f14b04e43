"""Keeps a deploy from changing the fields that other controllers own in a project's objects."""

from __future__ import annotations

from sloth.errors import UsageError
from sloth.kube.applying.field_takeover import left, list_manager_entries
from sloth.kube.losses.normalize_custom_workloads import read_autoscaling
from sloth.kube.wire import Object
from sloth.operations.micro.deployment.target_cluster import Target, unless_forbidden

_USER_MANAGER_PREFIXES = ("sloth", "kubectl")  # how the names of their field managers start


def preserve_autoscaled_replicas(target: Target, item: Object, live: Object | None) -> Object:
    """Return the object so that applying it keeps the number of pods that an autoscaler has chosen. Raises ApiError."""
    if item["kind"] != "Deployment" or not live or item["spec"].get("replicas") is None:
        return item
    scalers = [
        each["manager"]
        for each in live["metadata"].get("managedFields", ())
        if "f:replicas" in each.get("fieldsV1", {}).get("f:spec", {}) and not each["manager"].startswith(_USER_MANAGER_PREFIXES)
    ]
    if not scalers and item["spec"]["replicas"] == live["spec"]["replicas"]:
        return item
    if not _is_autoscaled(target, live, if_unknown=bool(scalers)):
        return item
    spec = {key: value for key, value in item["spec"].items() if key != "replicas"}
    # Until the autoscaler has written the field, leaving it out would reset it to 1.
    return {**item, "spec": spec if scalers else {**spec, "replicas": live["spec"]["replicas"]}}


def _is_autoscaled(target: Target, deployment: Object, *, if_unknown: bool) -> bool:
    about = deployment["metadata"]
    for kind in ("horizontalpodautoscalers.autoscaling", "scaledobjects.keda.sh"):  # a paused ScaledObject has no HPA
        found = _list_autoscalers(target, kind, about["namespace"])
        if found is None and if_unknown:
            return True
        scaled = [read_autoscaling(each).get("scaleTargetRef", {}) for each in found or ()]
        if any((each.get("kind"), each.get("name")) == ("Deployment", about["name"]) for each in scaled):
            return True
    return False


def _list_autoscalers(target: Target, kind: str, namespace: str) -> list[Object] | None:
    try:
        return unless_forbidden(lambda: list(target.client.list(kind, namespace)))
    except UsageError:  # the cluster has no such kind
        return []


def strip_controller_fields(copy: Object, live: Object | None) -> Object:
    """Return an earlier copy of an object without the fields that only controllers own now."""
    if not live:
        return copy
    foreign = [each for each in list_manager_entries(live) if not each["manager"].startswith(_USER_MANAGER_PREFIXES)]
    owners = live["metadata"].get("managedFields", [])
    found = left(live, {**copy, "metadata": {**copy["metadata"], "managedFields": owners}}, foreign)
    return {**found, "metadata": {key: value for key, value in found["metadata"].items() if key != "managedFields"}}
