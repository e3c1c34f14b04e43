"""Finds the pods that belong to an object."""

from __future__ import annotations

from sloth.addon_manager.render_manifest_templates import DATABASE
from sloth.applications.render import COMPONENT, build_pod_selector
from sloth.applications.rollback import read_database_name
from sloth.errors import KubernetesError
from sloth.fleet.plans.identify_app_workloads import identify_app_workload
from sloth.kube import AsyncClient
from sloth.kube.selectors_patches_and_pages import Select, format_label_selector
from sloth.kube.streams.pod_requests import selector
from sloth.kube.wire import Object
from sloth.kube.workloads.find_pod_workload import is_controlled_by
from sloth.kube.workloads.object_relations import controller

MAX_PODS = 500
WORKLOADS = {
    ("", "ReplicationController"),
    ("apps", "DaemonSet"),
    ("apps", "Deployment"),
    ("apps", "ReplicaSet"),
    ("apps", "StatefulSet"),
    ("batch", "Job"),
}
POD, SERVICE = ("", "Pod"), ("", "Service")


def get_group_kind(item: Object) -> tuple[str, str]:
    """Return the object's API group and kind. The group is needed because a custom kind may have the name of a built-in kind."""
    return item["apiVersion"].rpartition("/")[0], item["kind"]


def has_pods(item: Object) -> bool:
    """Return whether the object is a pod or selects pods."""
    kind = get_group_kind(item)
    return kind == POD or (kind in {*WORKLOADS, SERVICE} and bool(selector(item)))


async def list_pods(client: AsyncClient, item: Object, *, whole: bool = False) -> list[Object]:
    """List the pod itself, or the pods of a workload or Service. The number is limited unless `whole` is set. Raises ApiError."""
    if get_group_kind(item) == POD:
        return [item]
    if not has_pods(item):
        return []
    if whole:
        pods = await client.list("pods", item["metadata"]["namespace"], labels=selector(item))
    else:
        pods = (await client.page("pods", item["metadata"]["namespace"], select=Select(selector(item)), limit=MAX_PODS)).items
    return drop_foreign_pods(item, pods)


async def list_application_pods(client: AsyncClient, item: Object, process: str) -> list[Object]:
    """List the pods of one process of this workload's application, or of all processes for `*`. Raises SlothError."""
    found, namespace = identify_app_workload(item), item["metadata"]["namespace"]
    if found is None:
        raise KubernetesError("kube/no-pods", f"this {item['kind']} is not a part of an application", hint="sloth app")
    pods = await client.list(
        "pods", namespace, labels=format_label_selector({"matchLabels": build_pod_selector(found.application)})
    )
    if process != "*":
        components = (process, f"worker-{process}", f"job-{process}")
        pods = [pod for pod in pods if pod["metadata"]["labels"].get(COMPONENT) in components]
    database = read_database_name(item) if process in ("*", "db") else ""
    return pods + (await client.list("pods", namespace, labels=f"{DATABASE}={database}") if database else [])


def drop_foreign_pods(item: Object, pods: list[Object]) -> list[Object]:
    """Leave out the pods that match the workload's selector but belong to another controller."""
    if get_group_kind(item) not in WORKLOADS:
        return pods
    return [pod for pod in pods if not controller(pod) or is_controlled_by(pod, item)]


def escape_field_selector(value: str) -> str:
    """Escape a value for a field selector (apimachinery, pkg/fields/selector.go). Role names may contain any character."""
    return value.replace("\\", "\\\\").replace(",", "\\,").replace("=", "\\=")
