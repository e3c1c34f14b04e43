"""Stores the versions for `sloth micro rollback`, as copies of the services' objects in one ConfigMap.

ReplicaSets are not enough, because ReplicaSets lack removed services and do not record which revisions ran together.
"""

from __future__ import annotations

import base64
import gzip
import re
import zlib
from collections.abc import Iterable

import msgspec

from sloth.errors import KubernetesError
from sloth.kube.wire import Object
from sloth.kube.workloads.revisions import REVISION_ANNOTATION
from sloth.micro.gateway.group_pods_by_routes import has_per_pod_routes
from sloth.operations.micro.deployment.plan import manifest_set_name
from sloth.operations.micro.deployment.target_cluster import Target, unless_forbidden

_GZIP, _MAX_BYTES = 16 + zlib.MAX_WBITS, 32 * 2**20
_LABEL, _KEY = "micro.sloth.dev/history-of", "history.json.gz"
_KINDS = ("Deployment", "Service", "NetworkPolicy", "PodDisruptionBudget", "CronJob")


class History(msgspec.Struct, frozen=True):
    """The objects of a project's earlier versions, without Secrets."""

    previous: list[Object] = []  # before the last deploy that finished
    stable: list[Object] = []  # before a deploy that has not finished
    run: str = ""  # names the last command that began to change the services


def select_versioned_objects(objects: Iterable[Object]) -> list[Object]:
    """Return the objects that belong to a version. The gateway, domain, database, broker and keys are not versioned."""
    found = [each for each in objects if each["kind"] in _KINDS]
    names = {each["metadata"]["name"] for each in found if each["kind"] == "Service" and has_per_pod_routes(each)}
    return [each for each in found if each["metadata"]["name"] in names or each["kind"] == "CronJob"]


def to_restorable_manifest(live: Object) -> Object:
    """Return a manifest that restores the live object, even after the object is deleted."""
    about = {key: value for key, value in live["metadata"].items() if key in ("name", "namespace", "labels")}
    if notes := {key: value for key, value in live["metadata"].get("annotations", {}).items() if key != REVISION_ANNOTATION}:
        about["annotations"] = notes
    copy = {key: value for key, value in live.items() if key != "status"} | {"metadata": about}
    if live["kind"] == "Service":
        copy["spec"] = {key: value for key, value in live["spec"].items() if key not in ("clusterIP", "clusterIPs")}
    if live["kind"] == "CronJob":  # a pause is no part of a version
        copy["spec"] = {key: value for key, value in live["spec"].items() if key != "suspend"}
    return copy


def read_history(target: Target, project: str, namespace: str) -> History:
    """Return the project's history, which may be empty. Raises KubernetesError, ApiError."""
    found = target.find("configmaps", _history_configmap_name(project), namespace)
    if found and not _is_history(found):
        raise KubernetesError(
            "micro/taken",
            f"{project} would replace the ConfigMap {_history_configmap_name(project)}, which it did not create",
            hint=f"sloth kube describe configmap {_history_configmap_name(project)} --namespace {namespace}",
        )
    return _decode_history(found) if found else History()


def write_history(target: Target, project: str, namespace: str, history: History) -> None:
    """Store the project's history. Raises ApiError."""
    about = {"name": _history_configmap_name(project), "namespace": namespace, "labels": {_LABEL: project}}
    packed = base64.b64encode(gzip.compress(msgspec.json.encode(history), mtime=0)).decode()
    target.client.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": about, "binaryData": {_KEY: packed}}, force=True)


def delete_history(target: Target, project: str, namespace: str) -> None:
    """Delete the project's history, if it has one. Raises ApiError."""
    found = target.find("configmaps", _history_configmap_name(project), namespace)
    if found and _is_history(found):
        target.client.delete("configmaps", _history_configmap_name(project), namespace)


def list_rollback_images(target: Target) -> set[str] | None:
    """Return the images that a rollback of any project would need, or None if the user may not list them. Raises ApiError."""
    found = unless_forbidden(lambda: list(target.client.list("configmaps", "*", labels=_LABEL)))
    if found is None:
        return None
    # Any namespace may have written these objects, so they may have any shape.
    return {
        image for each in found for image in re.findall(r'"image":"([^"]+)"', msgspec.json.encode(_decode_history(each)).decode())
    }


def _history_configmap_name(project: str) -> str:
    return f"{manifest_set_name(project)}.history"


def _is_history(item: Object) -> bool:
    return _LABEL in item["metadata"].get("labels", {})


def _decode_history(item: Object) -> History:
    """Decode the history in a ConfigMap. A damaged history counts as empty, so that it blocks no deploy."""

    def select(objects: list[Object]) -> list[Object]:
        # Whoever may edit the ConfigMap must not lead this user's rights to other kinds or namespaces.
        return select_versioned_objects(
            each for each in objects if each["metadata"]["namespace"] == item["metadata"]["namespace"]
        )

    try:
        text = zlib.decompressobj(_GZIP).decompress(base64.b64decode(item["binaryData"][_KEY]), _MAX_BYTES)
        found = msgspec.json.decode(text, type=History)
        return History(select(found.previous), select(found.stable), found.run)
    except (KeyError, TypeError, ValueError, AttributeError, RecursionError, zlib.error, msgspec.MsgspecError):
        return History()
