"""Routes that read and change objects of any kind. Objects are passed through as Kubernetes sends them."""

from __future__ import annotations

import asyncio
from typing import Annotated, Any, Literal

import msgspec
from fastapi import APIRouter, Query, Request, Response
from fastapi.responses import PlainTextResponse
from pydantic import BaseModel, Field

from sloth.files.compose_limited_yaml import Budget, Mark, TooLarge
from sloth.files.go_safe_yaml_writer import format_editable_yaml
from sloth.fleet.changes.parse_manifests import check_path_segments, read_manifest, strip_managed_fields
from sloth.kube.applying.extract_and_encrypt_secrets import mask_secret_values
from sloth.kube.losses import Loss, find_losses
from sloth.kube.losses.read_replica_counts import simulate_scaling
from sloth.kube.selectors_patches_and_pages import PATCHES, PatchKind, Propagation, Select
from sloth.kube.well_known_annotations_kinds import LAST_APPLIED
from sloth.kube.wire import JSON, Object, dumps
from sloth.web.failures import Refusal
from sloth.web.objects.loss_warnings import warn_of_losses
from sloth.web.objects.resolve_requested_object import MANIFEST_BODY, DryRun, Kind, Namespace, TargetDep, WarningClientDep
from sloth.web.route_dependencies import Page, PagingDep

router = APIRouter(prefix="/clusters/{cluster}/objects/{kind}", tags=["objects"])
_PATCH_KINDS: tuple[PatchKind, ...] = ("strategic", "merge", "json")
_PATCH_BODY = {
    "requestBody": {
        "required": True,
        "content": {PATCHES[how]: {"schema": {"type": "array" if how == "json" else "object"}} for how in _PATCH_KINDS},
    }
}
_LARGEST_INT32 = 2**31 - 1
Cascade = Annotated[Propagation, Query(description="How to treat the object's dependents.")]


class Scale(BaseModel):
    """The desired number of replicas."""

    replicas: int = Field(ge=0, le=_LARGEST_INT32)
    current: int | None = Field(
        default=None, ge=0, le=_LARGEST_INT32, description="Scale only if this is the current number of replicas."
    )


class Losses(BaseModel):
    """What a change would destroy."""

    losses: list[Loss]


def _build_json_response(value: object, response: Response, status: int = 200) -> Response:
    """Build a JSON response without pydantic, which would walk through every field. `response` supplies the warning headers."""
    answer = Response(dumps(value), status, media_type=JSON)
    answer.raw_headers += response.raw_headers
    return answer


@router.get("", response_model=Page[Object])
async def list_objects(
    client: WarningClientDep,
    response: Response,
    *,
    kind: Kind,
    paging: PagingDep,
    namespace: Annotated[
        str, Query(max_length=253, description="`*` for all namespaces. Default: the context's namespace.")
    ] = "",
    labels: Annotated[str, Query(max_length=4096, description="A label selector: `app=web,tier!=db`.")] = "",
    fields: Annotated[str, Query(max_length=4096, description="A field selector: `status.phase=Running`.")] = "",
) -> Response:
    """List the objects of a kind. All pages come from one snapshot, and status 410 means that the snapshot has expired."""
    check_path_segments(namespace)
    page = await client.page(kind, namespace, select=Select(labels, fields), limit=paging.limit, token=paging.token)
    return _build_json_response({"items": page.items, "continue": page.token}, response)


@router.post("", status_code=201, response_model=Object, openapi_extra=MANIFEST_BODY)
async def create_object(
    client: WarningClientDep,
    request: Request,
    response: Response,
    *,
    kind: Kind,
    namespace: Namespace = "",
    dry_run: DryRun = False,
) -> Response:
    """Create one object from YAML or JSON. `generateName` is supported."""
    check_path_segments(namespace)
    manifest = await read_manifest("body", await request.body(), need_name=False)
    with warn_of_losses(client, response) as watched:
        item = await watched.create(manifest.object, namespace, kind=kind, dry_run=dry_run)
    return _build_json_response(item, response, 201)


@router.get("/{name}", response_model=Object)
async def get_object(target: TargetDep, response: Response) -> Response:
    """Return one object. For a Secret, the response includes the values."""
    return _build_json_response(await target.read(), response)


@router.get("/{name}/yaml", response_class=PlainTextResponse)
async def get_object_yaml(
    target: TargetDep,
    reveal: Annotated[bool, Query(description="Show a Secret's values in place of `***`.")] = False,
    status: Annotated[bool, Query(description="Include the status.")] = True,
    last_applied: Annotated[
        bool, Query(description="Include kubectl's last-applied annotation, which an edit always preserves.")
    ] = True,
) -> str:
    """Return one object as YAML, without `managedFields`."""
    item = strip_managed_fields(await target.read())
    if not last_applied and LAST_APPLIED in (annotations := item["metadata"].get("annotations") or {}):
        del annotations[LAST_APPLIED]
        if not annotations:
            del item["metadata"]["annotations"]
    shown = {
        "apiVersion": item["apiVersion"],
        "kind": item["kind"],
        "metadata": {},
        **(item if reveal else mask_secret_values(item)),
    }
    if not status:
        shown.pop("status", None)
    return await asyncio.to_thread(format_editable_yaml, shown)


@router.get("/{name}/losses")
async def get_object_losses(
    target: TargetDep,
    action: Literal["delete", "scale"] = "delete",
    replicas: Annotated[int, Query(ge=0, le=_LARGEST_INT32, description="The count to scale to.")] = 0,
    propagation: Cascade = "Background",
) -> Losses:
    """List what deleting or scaling an object would destroy. Anything that you may not read has the code `unknown`."""
    live = await target.read()
    if action == "scale":
        scaled = await target.client.run(simulate_scaling(live, replicas))
        search = find_losses("change", live, scaled)
    else:
        search = find_losses("delete", live, propagation=propagation)
    return Losses(losses=list(await target.client.run(search)))


@router.patch("/{name}", response_model=Object, openapi_extra=_PATCH_BODY)
async def patch_object(target: TargetDep, request: Request, response: Response, dry_run: DryRun = False) -> Response:
    """Patch an object. The Content-Type selects a strategic merge patch, a JSON merge patch or a JSON patch."""
    media_type = request.headers.get("content-type", "").partition(";")[0].strip().lower()
    how = next((each for each in _PATCH_KINDS if PATCHES[each] == media_type), None)
    if how is None:
        hint = f"set Content-Type to one of: {', '.join(PATCHES.values())}"
        raise Refusal(415, "web/invalid-request", "the Content-Type names no kind of patch", hint=hint)
    patch = await asyncio.to_thread(_decode_patch, await request.body(), how)
    with warn_of_losses(target.client, response) as client:
        item = await client.patch(target.resource, target.name, patch, target.namespace, how=how, dry_run=dry_run)
    return _build_json_response(item, response)


def _decode_patch(body: bytes, how: PatchKind) -> Any:
    try:
        patch = msgspec.json.decode(body.removeprefix(b"\xef\xbb\xbf"), type=list[Object] if how == "json" else Object)
        Budget().spend_on_value(patch, Mark(0, 0))
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError, TooLarge) as error:
        hint = "send a JSON array of operations" if how == "json" else "send a JSON object"
        raise Refusal(422, "web/invalid-request", "the patch is not valid", detail=str(error), hint=hint) from None
    return patch


@router.delete("/{name}", response_model=Object)
async def delete_object(
    target: TargetDep,
    response: Response,
    *,
    uid: Annotated[str, Query(max_length=128, description="Delete the object only if it has this UID.")] = "",
    propagation: Cascade = "Background",
    grace: Annotated[int | None, Query(ge=0, le=_LARGEST_INT32, description="The pod's grace period, in seconds.")] = None,
    dry_run: DryRun = False,
) -> Response:
    """Delete an object, and return a Status or the object. The values of a Secret are omitted."""
    with warn_of_losses(target.client, response) as client:
        answer = await client.delete(
            target.resource, target.name, target.namespace, propagation=propagation, uid=uid, grace=grace, dry_run=dry_run
        )
    return _build_json_response(mask_secret_values(answer), response)


@router.put("/{name}/scale")
async def scale_object(target: TargetDep, scale: Scale, response: Response, dry_run: DryRun = False) -> Object:
    """Set the replicas of any kind that has the subresource `scale`. Returns the Scale object."""
    with warn_of_losses(target.client, response) as client:
        return await client.scale(
            target.resource, target.name, scale.replicas, target.namespace, current=scale.current, dry_run=dry_run
        )
