"""Turns a rollback, a scaling, a new image or new settings of one workload into the operation on its whole application."""

from __future__ import annotations

import asyncio
from contextlib import suppress

from sloth.errors import UsageError
from sloth.fleet import authorize_sloth_operations
from sloth.fleet.changes.parse_manifests import check_path_segments
from sloth.fleet.plans.actions import read_selected_objects
from sloth.fleet.plans.allowed_operations import Request, read_request
from sloth.fleet.plans.app_settings import build_configure_operation, find_settings_change
from sloth.fleet.plans.identify_app_workloads import AppWorkload, identify_app_workload
from sloth.fleet.request_scope import Scope
from sloth.kube import ApiError
from sloth.kube.merge_patch import apply_merge_patch
from sloth.kube.strategic_merge import PatchError, strategic_merge
from sloth.kube.wire import Object
from sloth.kube.workloads.typed_view_base import Map, part, parts
from sloth.model.change import ActOnObjects, Change, Mend, ObjectName, PatchObject, RunOperation

_KINDS = ("deployments.apps", "cronjobs.batch")
_TERMINAL_ONLY_CODES = ("assistant/no-record", "web/forbidden", "web/spec-unknown")


async def widen_fix_to_application(scope: Scope, fix: Mend) -> Mend:
    """Convert a fix of one workload into the matching operation on its application. Other fixes are returned unchanged.

    Raises SlothError. If the spec or the permission is missing, the error's hint is the operation's command.
    """
    item = await _read_workload(scope, fix.changes[0]) if len(fix.changes) == 1 else None
    found = identify_app_workload(item) if item else None
    operation = _choose_operation(fix.changes[0], item, found) if item and found else None
    if not (item and operation) or (scope.cluster.is_demo and operation.verb == "app-scale"):  # the demo has no spec to edit
        return fix
    return await build_application_fix(scope, operation, item["metadata"]["namespace"]) or fix


async def build_application_fix(scope: Scope, operation: RunOperation, namespace: str) -> Mend | None:
    """Wrap the operation in a fix. Returns None if the workloads in `namespace` are a copy or left over from a spec entry.

    Raises SlothError. If the spec or the permission is missing, the error's hint is the operation's command.
    """
    request = read_request(operation)
    try:
        written = await _authorize_app_namespace(scope, request)
    except UsageError as error:
        if error.code not in _TERMINAL_ONLY_CODES:
            raise
        raise _add_command_hint(error, request) from None
    return Mend(title=request.title, changes=(operation,)) if written == namespace else None


async def require_workload_permission(scope: Scope, namespace: str) -> None:
    """Require permission to patch the Deployments in `namespace`. Raises SlothError.

    The permission for addons is not enough, because another image can read the application's secrets.
    """
    if not scope.actor.is_owner and not await scope.client.may("patch", "deployments.apps", namespace):
        hint = f"ask an administrator for the role edit in {namespace}"
        raise UsageError("web/forbidden", f"{scope.actor.name} may not change the Deployments in {namespace}", hint=hint)


async def require_app_permissions(scope: Scope, fix: Mend) -> None:
    """Check a member's permissions before `sloth approve` runs the plan with this machine's permissions. Raises SlothError."""
    for request in (read_request(each) for each in fix.changes if isinstance(each, RunOperation)):
        await require_operation_permission(scope, request)


async def require_operation_permission(scope: Scope, request: Request) -> None:
    """Refuse an operation on an application or database if the user lacks permission in its namespace. Raises SlothError."""
    if request.operation.on_application:
        await _authorize_app_namespace(scope, request)
    elif request.operation.right == "addons" and not scope.actor.is_owner:
        for namespace in await asyncio.to_thread(_list_entry_namespaces, scope, request.values.name):
            await require_workload_permission(scope, namespace)


def _list_entry_namespaces(scope: Scope, name: str) -> set[str]:
    """List the namespaces of the addon entry `name` in the spec and in the applied spec, which still has deleted entries."""
    from sloth.config.load import load_recorded_spec  # the spec's modules are slow to import
    from sloth.fleet.plans.operation_spec_edits import open_spec_source

    source = open_spec_source(scope.options, scope.cluster.name_in_source, "optional")
    specs = [source.loaded, load_recorded_spec(source.record.document) if source.record.document else None]
    return {entry.namespace for loaded in specs if loaded for entry in loaded.spec.addons if entry.use and entry.name == name}


async def _authorize_app_namespace(scope: Scope, request: Request) -> str:
    """Return the namespace of the application's spec entry, or "" without an entry. Refuses a user who lacks permission."""
    from sloth.fleet.plans.operation_spec_edits import (
        find_app_namespace,
        open_spec_source,
    )  # the spec's modules are slow to import

    if scope.cluster.is_demo:
        raise UsageError("assistant/no-record", "the demo does not simulate this", hint="sloth app")
    if scope.cluster.source != "record":
        summary = f"this machine does not have the state of {scope.cluster.name}"
        raise UsageError("assistant/no-record", summary, hint="sloth app")
    await authorize_sloth_operations.require_permission(scope.actor, scope.client, "create", request.operation.right or "addons")
    source = await asyncio.to_thread(open_spec_source, scope.options, scope.cluster.name_in_source, "needed")
    namespace = find_app_namespace(source, request.values.name)
    if namespace:
        await require_workload_permission(scope, namespace)
    return namespace


def _add_command_hint(error: UsageError, request: Request) -> UsageError:
    detail = f"{request.values.name} is an application of the spec: run the command in the spec's directory"
    return UsageError(error.code, error.summary, detail=detail, hint=request.command_line.replace(" --yes", "", 1))


async def _read_workload(scope: Scope, change: Change) -> Object | None:
    """Return the only Deployment or CronJob that the change concerns. Other failures are left to the change itself."""
    match change:
        case ActOnObjects(action="scale" | "rollback" | "deploy", objects=(chosen,)):
            kind = change.kind
        case PatchObject():
            kind, chosen = change.kind, ObjectName(name=change.name, namespace=change.namespace)
        case RunOperation(verb="rollout-undo"):
            values = read_request(change).values
            kind, chosen = values.kind, ObjectName(name=values.name, namespace=values.namespace)
        case _:
            return None
    check_path_segments(chosen.name, chosen.namespace)
    resource = await scope.client.resource(kind)
    if resource.full_name not in _KINDS:
        return None
    namespace = chosen.namespace or scope.namespace or scope.client.namespace
    try:
        found = await read_selected_objects(
            scope.client, resource, [ObjectName(name=chosen.name, namespace=namespace, uid=chosen.uid)]
        )
    except ApiError:
        return None
    return found[0] if found else None


def _choose_operation(change: Change, item: Object, found: AppWorkload) -> RunOperation | None:
    def build(verb: str, **values: object) -> RunOperation:
        return RunOperation(verb=verb, values={"name": found.application, **values})

    count: object = None
    field = f"workers.{found.key}.replicas" if found.role == "worker" else "replicas"
    match change:
        case RunOperation():
            return build("app-rollback", to=read_request(change).values.to or None)
        case ActOnObjects(action="rollback"):
            return build("app-rollback", to=change.to or None)
        case ActOnObjects(action="deploy"):
            return build("app-deploy", image=change.image)
        case ActOnObjects():
            count = change.replicas
        case PatchObject():
            image = _read_new_image(change.patch, item)
            if image:
                return build("app-deploy", image=image)
            with suppress(PatchError):  # the API server explains what is wrong with the patch
                after = (strategic_merge if change.how == "strategic" else apply_merge_patch)(item, change.patch)
                if settings := find_settings_change(found, item, after):
                    return build_configure_operation(found.application, settings)
            count = _read_sole_value(change.patch, "spec", "replicas")
    return None if count is None or found.role == "job" else build("app-scale", setting=f"{field}={count}")


def _read_new_image(patch: Map, item: Object) -> object:
    """Return the image, if the patch sets nothing else."""
    path = ("spec", "template", "spec")
    pod = ("spec", "jobTemplate", *path) if item["kind"] == "CronJob" else path
    live: Map = item
    for key in pod:
        live = part(live, key)
    old = parts(live, "containers")[0]
    match _read_sole_value(patch, *pod, "containers"):
        case [dict() as new] if {**old, **new} == {**old, "image": new.get("image")}:
            return new.get("image")
    return None


def _read_sole_value(patch: object, *path: str) -> object:
    """Return the value at `path` if the patch sets nothing else, and otherwise None."""
    for key in path:
        if not isinstance(patch, dict) or list(patch) != [key]:
            return None
        patch = patch[key]
    return patch
