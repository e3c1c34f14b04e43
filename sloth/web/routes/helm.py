"""Routes for Helm releases: list, history, values and rollback.

Releases are Secrets, so all routes need permission to list Secrets.
"""

from __future__ import annotations

import asyncio
from typing import Annotated, Literal

from fastapi import APIRouter, Path, Query
from fastapi.responses import PlainTextResponse
from pydantic import BaseModel

from sloth.addon_manager.decode_helm_release_secrets import parse_manifest_objects
from sloth.files.go_safe_yaml_writer import format_editable_yaml
from sloth.fleet.helm.read_releases import HelmRevision, list_releases, mask_values, read_history, read_revision
from sloth.fleet.helm.rollback import Rollback
from sloth.kube import EVERYWHERE
from sloth.kube.applying.extract_and_encrypt_secrets import HIDDEN
from sloth.kube.applying.plan_types import build_inventory_entry
from sloth.web.plans import Plan
from sloth.web.route_dependencies import ClientDep, Page, PagingDep
from sloth.web.routes.apply_edit_undo import PlannerDep

router = APIRouter(prefix="/clusters/{cluster}/helm", tags=["objects"])
Name = Annotated[str, Path(pattern=r"^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$", max_length=63)]
Namespace = Annotated[str, Query(pattern=r"^[-a-z0-9]{0,63}$", description="Default: the namespace of the cluster's context.")]
Revision = Annotated[int, Path(ge=1, lt=2**31)]


class ReleaseObject(BaseModel):
    """An object in a revision's manifest. `namespace` is empty if the manifest names none."""

    group: str
    kind: str
    namespace: str
    name: str


@router.get("")
async def list_helm_releases(
    client: ClientDep,
    paging: PagingDep,
    namespace: Annotated[
        str, Query(pattern=r"^(\*|[-a-z0-9,]*)$", max_length=2048, description="Comma-separated namespaces. Default: all.")
    ] = "",
) -> Page[HelmRevision]:
    """List the newest revision of each Helm release."""
    namespaces = sorted(set(filter(None, namespace.split(",")))) or [EVERYWHERE]
    return paging.cut([release for each in namespaces for release in await list_releases(client, each)])


@router.get("/{name}")
async def list_helm_revisions(client: ClientDep, paging: PagingDep, name: Name, namespace: Namespace = "") -> Page[HelmRevision]:
    """List the revisions of a Helm release, newest first."""
    return paging.cut([each.summary for each in await read_history(client, namespace or client.namespace, name)])


@router.get("/{name}/{revision}/objects")
async def list_helm_objects(
    client: ClientDep, paging: PagingDep, name: Name, revision: Revision, namespace: Namespace = ""
) -> Page[ReleaseObject]:
    """List the objects of a revision, excluding hooks."""
    stored = await read_revision(client, namespace or client.namespace, name, revision)
    entries = await asyncio.to_thread(
        lambda: [build_inventory_entry(item) for item in parse_manifest_objects(stored.document.manifest)]
    )
    return paging.cut(
        [ReleaseObject(group=each.group, kind=each.kind, namespace=str(each.namespace), name=each.name) for each in entries]
    )


@router.get("/{name}/{revision}/text", response_class=PlainTextResponse)
async def get_helm_text(
    client: ClientDep,
    name: Name,
    revision: Revision,
    *,
    namespace: Namespace = "",
    part: Literal["values", "defaults", "manifest", "notes"] = "values",
    reveal: Annotated[
        bool, Query(description="Show the real text. Otherwise, each value, the manifest and the notes are `***`.")
    ] = False,
) -> str:
    """Return a revision's user-supplied values, chart defaults, manifest or notes."""
    document = (await read_revision(client, namespace or client.namespace, name, revision)).document
    if part in ("manifest", "notes"):
        text = document.manifest if part == "manifest" else document.info.notes
        return text if reveal or not text else HIDDEN
    values = (document.config if part == "values" else document.chart.values) or {}
    return await asyncio.to_thread(format_editable_yaml, values if reveal else mask_values(values))


@router.post("/{name}/{revision}/plans")
async def plan_helm_rollback(
    planner: PlannerDep, client: ClientDep, name: Name, revision: Revision, namespace: Namespace = ""
) -> Plan:
    """Plan a `helm rollback` to this revision, and list the changes and losses."""
    return await planner.plan(Rollback(namespace or client.namespace, name, revision))
