"""Routes for the web UI's action buttons: list the permitted actions, plan an action, and approve the plan."""

from __future__ import annotations

import secrets
from asyncio import to_thread
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Annotated, Literal

from fastapi import APIRouter, Query
from pydantic import BaseModel, Field

from sloth.errors import ConnectError
from sloth.fleet.plans.actions import ACTIONS, read_selected_objects
from sloth.fleet.plans.allowed_operations import read_request
from sloth.fleet.plans.approve import approve, consume_operation_plan
from sloth.fleet.plans.plan_node_maintenance import BY_API
from sloth.fleet.plans.planned_change import refuse_change
from sloth.fleet.plans.pod_actions import name_debug_container
from sloth.fleet.plans.propose import find_plan
from sloth.kube import EVERYWHERE
from sloth.kube.audit.auditor import person
from sloth.model.change import ActOnObjects, Mend, ObjectName, RunOperation
from sloth.web.action_buttons import ButtonPlan, list_buttons, plan_button_action
from sloth.web.objects.resolve_requested_object import Kind, WarningClientDep
from sloth.web.route_dependencies import ScopeDep, ServerDep
from sloth.web.routes.review_assistant_plans import Approved, Digest
from sloth.web.routes.runs import LauncherDep

router = APIRouter(prefix="/clusters/{cluster}/actions", tags=["changes"])
MOST_OBJECTS = 500
if TYPE_CHECKING:
    ActionName = str
else:
    ActionName = Literal[(*ACTIONS, *BY_API, "nodes-reboot")]


class Chosen(BaseModel):
    """An object to act on."""

    name: str = Field(min_length=1, max_length=1024)
    namespace: str = Field(default="", max_length=253)
    uid: str = Field(default="", max_length=128, description="If set, an object with the same name but another UID is refused.")


class Press(BaseModel):
    """An action on objects of one kind."""

    action: ActionName
    kind: str = Field(min_length=1, max_length=512)
    objects: list[Chosen] = Field(min_length=1, max_length=MOST_OBJECTS)
    replicas: int | None = Field(default=None, ge=0, lt=2**31, description="Needed by `scale`.")
    to: int = Field(
        default=0, ge=0, lt=2**31, description="For `rollback`: the revision of the application, or else of the workload."
    )
    image: str = Field(default="busybox", min_length=1, max_length=512, description="For `debug`; needed by `deploy`.")
    container: str = Field(default="", max_length=63, description="For `debug`: the container whose processes are visible.")
    force_budgets: list[str] = Field(default=[], description="For drains: disruption budgets to overrule, as NAMESPACE/NAME.")


class Allowed(BaseModel):
    """The permitted actions, which can also include `edit`, `logs` and `shell`."""

    actions: list[str]


class TypedName(BaseModel):
    """The confirmation that the user has typed."""

    confirm: str = Field(default="", max_length=253, description="A restore is refused unless this is the plan's `confirm`.")


@router.get("/{kind}")
async def list_allowed_actions(
    server: ServerDep, scope: ScopeDep, kind: Kind, name: Annotated[str, Query(max_length=1024)] = ""
) -> Allowed:
    """List the actions that you may perform on objects of a kind, or on the object with the given name."""
    resource = await scope.client.resource(kind)
    actions = await list_buttons(scope, resource, scope.namespace or EVERYWHERE, name)
    return Allowed(actions=[action for action in actions if action == "logs" or not server.read_only])


@router.post("")
async def plan_action(scope: ScopeDep, press: Press) -> ButtonPlan:
    """Plan an action, and list the losses and risks. Nothing changes until you approve the plan.

    Objects that no longer exist are skipped. For a single workload of an application in the spec, `deploy`, `rollback` and
    `scale` act on the application's entry.
    """
    resource = await scope.client.resource(press.kind)
    names = [each.name for each in press.objects]
    default = scope.namespace or scope.client.namespace
    chosen = tuple(ObjectName(name=each.name, namespace=each.namespace or default, uid=each.uid) for each in press.objects)
    if press.action not in ACTIONS:
        if resource.full_name != "nodes":
            raise refuse_change(f"`{press.action}` does not apply to a {resource.kind}")
        with suppress(ConnectError):  # sloth's own nodes are operated over SSH
            await read_selected_objects(scope.client, resource, [each for each in chosen if each.uid])  # refuses a namesake
        operation = RunOperation(verb=press.action, values={"nodes": names, "force_budgets": press.force_budgets})
        return await plan_button_action(scope, Mend(title=read_request(operation).title, changes=(operation,)))
    if press.action == "scale" and press.replicas is None:
        raise refuse_change("`scale` needs `replicas`")
    if press.action == "deploy" and "image" not in press.model_fields_set:
        raise refuse_change("`deploy` needs `image`")
    change = ActOnObjects(
        action=press.action,
        kind=resource.full_name,
        objects=chosen,
        at=datetime.now(UTC),
        suffix=secrets.token_hex(3),
        replicas=press.replicas or 0,
        to=press.to,
        image=press.image,
        container=press.container,
    )
    subject = f"{resource.kind} {names[0]}" if len(names) == 1 else f"{len(names)} {resource.plural}"
    planned = await plan_button_action(scope, Mend(title=f"{ACTIONS[press.action].title} {subject}", changes=(change,)))
    if press.action == "debug":
        planned.container = name_debug_container(change)
    return planned


@router.post("/{digest}/approve")
async def approve_action(
    scope: ScopeDep, client: WarningClientDep, launcher: LauncherDep, digest: Digest, typed: TypedName | None = None
) -> Approved:
    """Perform a planned action once. The request is refused if a new dry run shows different changes or losses.

    For nodes that sloth created, and for applications in the spec, the action starts a run.
    """
    kept = await find_plan(scope, digest, "buttons")
    if kept.subjects:
        request, command = await consume_operation_plan(scope, kept.plan.digest, typed.confirm if typed else "")
        run = await to_thread(launcher.start, scope.cluster.name, request, scope.actor.name or person(), approved=command)
        return Approved(plan=kept.plan, healthy=None, text="Its run has started.", run=run.id)
    done = await approve(replace(scope, client=client), digest, wait=0, queue="buttons")
    return Approved(plan=done.plan, healthy=done.healthy, text=done.text)
