"""Routes for apply, edit and undo. Each operation returns a plan first, which is then applied by its digest."""

from __future__ import annotations

import asyncio
from typing import Annotated

from fastapi import APIRouter, Depends, Query, Request
from pydantic import Base64Bytes, BaseModel, Field

from sloth.fleet.changes.apply_uploaded_manifests import Upload
from sloth.fleet.changes.edit import Edit
from sloth.fleet.changes.parse_manifests import check_path_segments
from sloth.fleet.changes.undo import Undo
from sloth.fleet.changes.undo_history import AppliedChange, ChangeHistory
from sloth.fleet.request_scope import Scope
from sloth.runtime.load_spec_and_state import data_root
from sloth.web.objects.resolve_requested_object import MANIFEST_BODY, DryRun, TargetDep
from sloth.web.plans import Plan, Planner
from sloth.web.route_dependencies import CallerDep, ClientDep, ClusterDep, Page, PagingDep, ServerDep

router = APIRouter(prefix="/clusters/{cluster}", tags=["changes"])
Force = Annotated[bool, Query(description="Apply the change even if the plan has a `force_reason`, such as a field conflict.")]
DefaultNamespace = Annotated[str, Query(max_length=253, description="The namespace for objects that do not specify a namespace.")]


async def _open_change_history(server: ServerDep, cluster: ClusterDep, caller: CallerDep) -> ChangeHistory:
    return ChangeHistory(data_root(server.clusters.options), cluster.name, caller.name)


HistoryDep = Annotated[ChangeHistory, Depends(_open_change_history)]


async def _make_planner(
    server: ServerDep, cluster: ClusterDep, caller: CallerDep, history: HistoryDep, client: ClientDep
) -> Planner:
    return Planner(Scope(cluster=cluster, client=client, options=server.clusters.options, actor=caller.actor), history)


PlannerDep = Annotated[Planner, Depends(_make_planner)]


class ManifestFile(BaseModel):
    """A YAML or JSON file, as `text` or as `base64` of UTF-8 or UTF-16. `name` appears in error messages."""

    name: str = Field(default="manifest", min_length=1, max_length=255)
    text: str = ""
    base64: Base64Bytes = b""


class ManifestFiles(BaseModel):
    """Files that are applied together."""

    files: list[ManifestFile] = Field(min_length=1, max_length=1000)


class EditedText(BaseModel):
    """An object's YAML before and after an edit. Only the difference is sent to the cluster."""

    original: str
    edited: str


def _encode_manifest_text(text: str) -> bytes:
    return text.encode(errors="surrogatepass")  # the reader then names the place


@router.post("/apply", openapi_extra=MANIFEST_BODY)
async def apply_manifests(
    planner: PlannerDep, request: Request, namespace: DefaultNamespace = "", force: Force = False, dry_run: DryRun = False
) -> Plan:
    """Apply the objects in a YAML or JSON document, server-side. If any object fails the dry run, nothing is applied."""
    check_path_segments(namespace)
    return await planner.apply_at_once(Upload([("body", await request.body())], namespace), force=force, dry_run=dry_run)


@router.post("/plans")
async def plan_manifests(planner: PlannerDep, body: ManifestFiles, namespace: DefaultNamespace = "") -> Plan:
    """Plan a server-side apply of these files."""
    check_path_segments(namespace)
    return await planner.plan(
        Upload([(each.name, each.base64 or _encode_manifest_text(each.text)) for each in body.files], namespace)
    )


@router.post("/objects/{kind}/{name}/plans")
async def plan_edit(planner: PlannerDep, target: TargetDep, body: EditedText) -> Plan:
    """Plan an edit. As with `kubectl edit`, deleting a field from the text removes the field, whoever set it."""
    return await planner.plan(
        Edit(
            target.resource,
            target.name,
            target.namespace,
            _encode_manifest_text(body.original),
            _encode_manifest_text(body.edited),
        )
    )


@router.post("/plans/{digest}/apply")
async def apply_plan(planner: PlannerDep, digest: str, force: Force = False) -> Plan:
    """Apply one of your plans. The request is refused if a new dry run differs in anything but the objects' status."""
    return await planner.apply(digest, force=force)


@router.get("/changes")
async def list_changes(
    history: HistoryDep,
    paging: PagingDep,
    uid: Annotated[str, Query(max_length=128, description="Only changes of the object with this uid.")] = "",
) -> Page[AppliedChange]:
    """List your recent changes, newest first."""
    changes = await asyncio.to_thread(history.list_changes)
    return paging.cut([change for change in changes if not uid or any(each.uid == uid for each in change.objects)])


@router.post("/changes/{change}/plans")
async def plan_undo(planner: PlannerDep, change: str) -> Plan:
    """Plan to undo one of your changes, by restoring the changed fields and deleting the created objects."""
    return await planner.plan(Undo(planner.history, change))
