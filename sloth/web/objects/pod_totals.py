"""Finds the pods that belong to an object, and computes their totals: readiness, restarts, images, CPU and memory."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Literal

from pydantic import BaseModel, Field

from sloth.kube import EVERYWHERE, ApiError, AsyncClient, Resource
from sloth.kube.describing.other_kinds import list_claims
from sloth.kube.object_readiness import has_ready_condition
from sloth.kube.selectors_patches_and_pages import Select
from sloth.kube.streams.pod_requests import selector
from sloth.kube.wire import Object
from sloth.kube.workloads.cpu_memory_usage_tables import Usage, node_usage, pod_usage
from sloth.kube.workloads.pod_resources import has_resource_limit, list_long_running_containers, sum_resource
from sloth.kube.workloads.quantity import parse_quantity
from sloth.kube.workloads.typed_view_base import part, parts, text
from sloth.model.text_formatting import format_short_list
from sloth.web.objects.find_owned_pods import POD, drop_foreign_pods, escape_field_selector, get_group_kind, has_pods
from sloth.web.tables.column_definitions import count_restarts
from sloth.web.tables.pod_usage import POD_METRICS

MOST_SUMMED = 2000
_NODE, _CLAIM, _CRON_JOB = ("", "Node"), ("", "PersistentVolumeClaim"), ("batch", "CronJob")
_NODE_METRICS = Resource("metrics.k8s.io", "v1beta1", "nodes", "NodeMetrics", False)


class PodChoice(BaseModel):
    """Selects an object's pods, with the parameters of the feed `rows`."""

    namespace: str
    labels: str = ""
    fields: str = ""
    names: list[str] | None = Field(default=None, description="The pods' names, if no selector can select the pods.")


class Consumption(BaseModel):
    """The cores or bytes of the pods that have not terminated."""

    used: float | None = Field(description="Null if the usage is not measured, or you may not read the usage.")
    requested: float
    limit: float | None = Field(description="Null if a container has no limit. For a node, the allocatable amount.")


class Totals(BaseModel):
    """Sums over the pods of an object."""

    choice: PodChoice | None = Field(description="Null if the object cannot have pods, or you may not list pods.")
    left_out: str = Field(description="Says what the totals omit. Empty if the totals are complete.")
    pods: int = Field(description="The number of pods that have not terminated.")
    ready: int
    restarts: int
    last_end: Object | None = Field(description="The newest `lastState.terminated` of a container.")
    images: dict[str, int] = Field(description="The number of pods that use each image.")
    cpu: Consumption
    memory: Consumption


async def compute_pod_totals(client: AsyncClient, item: Object) -> Totals:
    """Compute the totals for those of the object's pods that the caller may read. Raises SlothError."""
    choice = _choose_pods(item)
    pods: list[Object] = []
    left_out = ""
    try:
        if choice:
            pods, choice.names, left_out = await _read_pods(client, item, choice)
    except ApiError as error:
        if error.status != 403:
            raise
        choice, left_out = None, "You may not list its pods."
    active = [pod for pod in pods if part(pod, "status").get("phase") not in ("Succeeded", "Failed")]
    usage = await _read_usage(client, item, active, choice.labels if choice else "")
    kinds = ("initContainerStatuses", "containerStatuses")
    statuses = [status for pod in pods for kind in kinds for status in parts(part(pod, "status"), kind)]
    ends = [dict(part(part(status, "lastState"), "terminated")) for status in statuses]
    return Totals(
        choice=choice,
        left_out=left_out or _describe_unmeasured_pods(item, active, usage),
        pods=len(active),
        ready=sum(map(has_ready_condition, active)),
        restarts=sum(map(count_restarts, pods)),
        last_end=max(filter(None, ends), key=lambda end: text(end, "finishedAt"), default=None),
        images=Counter(
            image
            for pod in active
            for image in sorted({text(each, "image") for each in list_long_running_containers(pod["spec"])})
        ),
        cpu=_sum_consumption(item, active, usage, "cpu"),
        memory=_sum_consumption(item, active, usage, "memory"),
    )


def _choose_pods(item: Object) -> PodChoice | None:
    kind, meta = get_group_kind(item), item["metadata"]
    if kind == _NODE:
        return PodChoice(namespace=EVERYWHERE, fields=f"spec.nodeName={escape_field_selector(meta['name'])}")
    if kind == POD:
        return PodChoice(namespace=meta["namespace"], fields=f"metadata.name={meta['name']}")
    if kind in (_CLAIM, _CRON_JOB):
        return PodChoice(namespace=meta["namespace"])
    return PodChoice(namespace=meta["namespace"], labels=selector(item)) if has_pods(item) else None


async def _read_pods(client: AsyncClient, item: Object, choice: PodChoice) -> tuple[list[Object], list[str] | None, str]:
    """Return the pods, their names if the selectors also match other pods, and a note if the list may be incomplete."""
    kind, meta = get_group_kind(item), item["metadata"]
    if kind == POD:
        return [item], None, ""
    page = await client.page("pods", choice.namespace, select=Select(choice.labels, choice.fields), limit=MOST_SUMMED)
    pods = drop_foreign_pods(item, page.items)
    if kind == _CLAIM:
        pods = [pod for pod in pods if meta["name"] in list_claims(pod)]
    elif kind == _CRON_JOB:
        jobs = await client.list("jobs.batch", choice.namespace)
        own_jobs = {job["metadata"]["uid"] for job in jobs if meta["uid"] in _list_owner_uids(job)}
        pods = [pod for pod in pods if own_jobs & _list_owner_uids(pod)]
    needs_names = kind in (_CLAIM, _CRON_JOB) or len(pods) < len(page.items)
    names = [pod["metadata"]["name"] for pod in pods] if needs_names else None
    return pods, names, f"Only the first {MOST_SUMMED:,} pods were read." if page.token else ""


async def _read_usage(client: AsyncClient, item: Object, pods: Sequence[Object], labels: str) -> list[Usage]:
    kind, meta = get_group_kind(item), item["metadata"]
    names = {pod["metadata"]["name"] for pod in pods}
    try:
        if kind == _NODE:
            return node_usage([await client.get(_NODE_METRICS, meta["name"])], [item])
        if not names:
            return []
        if kind == POD:
            measured = [await client.get(POD_METRICS, meta["name"], meta["namespace"])]
        else:
            measured = await client.list(POD_METRICS, meta["namespace"], labels=labels)
    except ApiError:  # no metrics-server, no right, or no sample yet
        return []
    return [each for each in pod_usage(measured, containers=False) if each.name in names]


def _describe_unmeasured_pods(item: Object, pods: Sequence[Object], usage: Sequence[Usage]) -> str:
    """Return a sentence if the usage covers only some of the running pods."""
    if not usage or get_group_kind(item) == _NODE:
        return ""
    running = {pod["metadata"]["name"] for pod in pods if part(pod, "status").get("phase") == "Running"}
    missing = sorted(running - {each.name for each in usage})
    return f"The usage is incomplete: metrics-server has no figures for {format_short_list(missing, 'pods')}." if missing else ""


def _sum_consumption(item: Object, pods: Sequence[Object], usage: Sequence[Usage], name: Literal["cpu", "memory"]) -> Consumption:
    def add_up(side: str) -> float:
        return float(sum(sum_resource(pod["spec"], side, name) for pod in pods))

    if get_group_kind(item) == _NODE:
        limit = float(parse_quantity(part(part(item, "status"), "allocatable").get(name)))
    else:
        limit = add_up("limits") if all(has_resource_limit(pod["spec"], name) for pod in pods) else 0
    used = float(sum(getattr(each, name) for each in usage)) if usage else None
    return Consumption(used=used, requested=add_up("requests"), limit=limit or None)


def _list_owner_uids(item: Object) -> set[str]:
    return {text(owner, "uid") for owner in parts(item["metadata"], "ownerReferences")}
