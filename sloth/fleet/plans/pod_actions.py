"""Dry-runs the actions that start or abandon containers: debugging, running a CronJob, and forced deletion."""

from __future__ import annotations

from sloth.fleet.changes.draft import Draft, Outcome, Step
from sloth.fleet.changes.list_changed_fields import FieldChange
from sloth.fleet.plans.planned_change import refuse_change
from sloth.kube import ApiError, AsyncClient
from sloth.kube.applying.plan_types import build_inventory_entry
from sloth.kube.resource import format_object_title
from sloth.kube.wire import Object
from sloth.kube.workloads.build_job_and_debug_container import RESTRICTED, build_debug_patch, build_job
from sloth.kube.workloads.object_relations import default_container
from sloth.kube.workloads.typed_view_base import part, parts
from sloth.model.change import ActOnObjects

_NOBODY = 65534
_LONGEST_JOB_NAME = 63  # it becomes a label's value


def name_debug_container(change: ActOnObjects) -> str:
    return f"debugger-{change.suffix}"


async def dry_run_force_delete(client: AsyncClient, live: Object, change: ActOnObjects) -> Draft:
    """Draft the forced deletion of a pod, like `kubectl delete --force`. Finalizers are not removed."""
    entry = build_inventory_entry(live, live)

    async def delete(client: AsyncClient, done: list[Outcome], *, dry_run: bool = False) -> None:
        await client.delete("pods", entry.name, entry.namespace, uid=entry.uid, grace=0, dry_run=dry_run)

    await delete(client, [], dry_run=True)
    risk = f"{format_object_title(live)}: its containers may keep running, and write to the same data as a replacement"
    if finalizers := live["metadata"].get("finalizers"):
        risk += f"; it stays until these finalizers are removed: {', '.join(finalizers)}"
    return Draft([Step("delete", entry, live, is_forced=True)], delete, risk)


async def dry_run_cron_job(client: AsyncClient, live: Object, change: ActOnObjects) -> Draft:
    """Draft a manual run of a CronJob, like `kubectl create job --from`."""
    ending = f"-manual-{change.suffix}"
    name = live["metadata"]["name"][: _LONGEST_JOB_NAME - len(ending)].rstrip(".") + ending
    job = build_job(live, name)
    job["metadata"]["namespace"] = live["metadata"]["namespace"]

    async def create(client: AsyncClient, done: list[Outcome]) -> None:
        done.append((None, await client.create(job)))

    try:
        result = await client.create(job, dry_run=True)
    except ApiError as error:
        if error.status != 409:
            raise
        return Draft([Step("same", build_inventory_entry(job))], create)  # an interrupted approval has created it
    note = "another Job of this CronJob is running, and this one starts beside it" if part(live, "status").get("active") else ""
    return Draft([Step("create", build_inventory_entry(job), result=result, given=job, note=note)], create)


async def dry_run_debug_container(client: AsyncClient, live: Object, change: ActOnObjects) -> Draft:
    """Draft a debug container, like `kubectl debug --profile=baseline`, or `restricted` if the pod or namespace forbids root."""
    entry = build_inventory_entry(live, live)
    if part(live, "status").get("phase") in ("Succeeded", "Failed"):
        raise refuse_change(f"{format_object_title(live)} has ended, so no container can start in it")
    name = name_debug_container(change)
    container: Object = {"name": name, "image": change.image, "stdin": True, "tty": True}
    target = change.container or default_container(live)
    statuses = parts(part(live, "status"), "containerStatuses")
    # The runtime cannot join the processes of a container that is not running.
    if any(each["name"] == target and "running" in part(each, "state") for each in statuses):
        container["targetContainerName"] = target

    async def add(client: AsyncClient, done: list[Outcome], *, dry_run: bool = False) -> None:
        patch = {**build_debug_patch(live, container), "metadata": {"uid": entry.uid}}
        await client.patch(
            "pods", entry.name, patch, entry.namespace, how="strategic", subresource="ephemeralcontainers", dry_run=dry_run
        )

    if any(each["name"] == name for each in parts(live["spec"], "ephemeralContainers")):
        return Draft([Step("same", entry, live)], add)
    security = part(live["spec"], "securityContext")
    without_root = {**RESTRICTED, "runAsUser": security.get("runAsUser") or _NOBODY}
    if security.get("runAsNonRoot"):
        container["securityContext"] = without_root
    try:
        await add(client, [], dry_run=True)
    except ApiError as error:
        if "violates PodSecurity" not in error.detail + error.summary:
            raise
        container["securityContext"] = without_root
        await add(client, [], dry_run=True)
    note = "a debug container cannot be removed; it stays as long as the pod"
    return Draft([Step("change", entry, live, live, [_describe_debugger(container)], note)], add)


def _describe_debugger(container: Object) -> FieldChange:
    facts = [container["image"]]
    if "targetContainerName" in container:
        facts.append(f"sees the processes of {container['targetContainerName']}")
    if "securityContext" in container:
        facts.append(f"runs as user {container['securityContext']['runAsUser']}")
    path = f"spec.ephemeralContainers[{container['name']}]"
    return FieldChange(path=path, before="", after=", ".join(facts), owners=[], changed_since=False)
