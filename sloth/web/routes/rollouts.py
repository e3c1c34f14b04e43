"""Rollouts of Deployments, StatefulSets and DaemonSets."""

from __future__ import annotations

from typing import Annotated

from fastapi import APIRouter, Query, Response
from pydantic import BaseModel, Field

from sloth.errors import UsageError
from sloth.fleet.changes.list_changed_fields import FieldChange, list_field_changes
from sloth.kube.wire import Object
from sloth.kube.workloads import revisions
from sloth.kube.workloads.rollout_status import Progress, progress
from sloth.kube.workloads.typed_view_base import images, part
from sloth.web.objects.loss_warnings import warn_of_losses
from sloth.web.objects.resolve_requested_object import DryRun, TargetDep
from sloth.web.route_dependencies import Page, PagingDep

router = APIRouter(prefix="/clusters/{cluster}/objects/{kind}/{name}/rollout", tags=["rollouts"])


class Rollout(BaseModel):
    """The progress of a rollout. `failed` means that the rollout will not finish without intervention."""

    done: bool
    failed: bool
    paused: bool
    text: str


class Revision(BaseModel):
    """A pod template that the cluster keeps. Paths are below `spec.template`."""

    number: int
    current: bool
    created: str
    cause: str = Field(description="The annotation `kubernetes.io/change-cause`.")
    images: list[str]
    changes: list[FieldChange] = Field(description="Compared with the revision before it.")
    rollback: list[FieldChange] = Field(description="What a rollback to this revision would change now.")
    annotations: list[FieldChange] = Field(description="How a rollback would change the workload's own annotations.")


class RolloutChange(BaseModel):
    """The result of a rollout command. `changed` is false if there was nothing to change."""

    changed: bool


@router.get("")
async def get_rollout(target: TargetDep) -> Rollout:
    """Return the status of a rollout."""
    _, item = await target.client.rollout.workload(target.resource, target.name, target.namespace)
    try:
        state = progress(item)
    except UsageError:
        state = Progress(True, "its strategy is OnDelete: a pod is updated when you delete it")
    return Rollout(done=state.done, failed=state.failed, paused=bool(item["spec"].get("paused")), text=state.text)


@router.get("/history")
async def list_revisions(target: TargetDep, paging: PagingDep) -> Page[Revision]:
    """List a workload's revisions with the changes in each, newest first."""
    found = await target.client.rollout.history(target.resource, target.name, target.namespace)
    item = await target.read()
    page = paging.cut(list(reversed(range(len(found)))))
    return Page(items=[_describe_revision(found[at], found[max(at - 1, 0)], item) for at in page.items], token=page.token)


def _describe_revision(revision: revisions.Revision, before: revisions.Revision, item: Object) -> Revision:
    annotations = item["metadata"].get("annotations"), revisions.restore_annotations(revision, item)
    return Revision(
        number=revision.number,
        current=revision.current,
        created=revision.kept_in["metadata"].get("creationTimestamp", ""),
        cause=revision.cause,
        images=images(part(revision.template, "spec")),
        changes=_compare_templates(before.template, revision.template),
        rollback=_compare_templates(item["spec"]["template"], revision.template),
        annotations=_compare_templates(*({"metadata": {"annotations": each}} for each in annotations)),
    )


def _compare_templates(before: Object, after: Object) -> list[FieldChange]:
    old, new = ({**each, "metadata": each.get("metadata") or {}} for each in (before, after))
    return list_field_changes(old, new, live=old, manager="")


@router.post("/restart")
async def restart_rollout(target: TargetDep, response: Response, dry_run: DryRun = False) -> RolloutChange:
    """Replace all pods, following the workload's update strategy."""
    with warn_of_losses(target.client, response) as client:
        await client.rollout.restart(target.resource, target.name, target.namespace, dry_run=dry_run)
    return RolloutChange(changed=True)


@router.post("/rollback")
async def roll_back(
    target: TargetDep,
    response: Response,
    to: Annotated[int, Query(ge=0, description="The target revision. 0 selects the previous revision.")] = 0,
    dry_run: DryRun = False,
) -> RolloutChange:
    """Roll back to an earlier pod template."""
    with warn_of_losses(target.client, response) as client:
        _, changed = await client.rollout.undo(target.resource, target.name, target.namespace, to=to, dry_run=dry_run)
    return RolloutChange(changed=changed)


@router.post("/pause")
async def pause_rollout(target: TargetDep, dry_run: DryRun = False) -> RolloutChange:
    """Pause a Deployment's rollouts. Kubernetes cannot pause other kinds."""
    return RolloutChange(
        changed=await target.client.rollout.pause(target.resource, target.name, target.namespace, dry_run=dry_run)
    )


@router.post("/resume")
async def resume_rollout(target: TargetDep, response: Response, dry_run: DryRun = False) -> RolloutChange:
    """Resume a Deployment's rollouts."""
    with warn_of_losses(target.client, response) as client:
        changed = await client.rollout.resume(target.resource, target.name, target.namespace, dry_run=dry_run)
    return RolloutChange(changed=changed)
