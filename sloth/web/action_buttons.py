"""Plans the action behind a button in the web UI, and decides which buttons a user gets."""

from __future__ import annotations

import asyncio
from dataclasses import replace

from pydantic import BaseModel, Field

from sloth.fleet import authorize_sloth_operations
from sloth.fleet.plans.actions import ACTIONS
from sloth.fleet.plans.plan import Plan
from sloth.fleet.plans.plan_node_maintenance import BY_API
from sloth.fleet.plans.propose import make_plan, sanitize_line
from sloth.fleet.request_scope import Scope
from sloth.kube import Resource
from sloth.kube.losses import Loss
from sloth.model.change import Mend

_WITH_LOGS = ("pods", "deployments.apps", "statefulsets.apps", "daemonsets.apps", "replicasets.apps", "jobs.batch", "services")


class ButtonPlan(BaseModel):
    """The plan for an action in the web UI."""

    plan: Plan
    losses: list[Loss] = Field(description="The plan's risks that destroy something.")
    warnings: list[str] = Field(description="The API server's warnings from the dry run.")
    confirm: str = Field(description="The name that the user must type to confirm. Empty for ordinary changes.")
    container: str = Field(default="", description="The name of the debug container that the action adds.")


async def plan_button_action(scope: Scope, fix: Mend) -> ButtonPlan:
    """Plan the action of a button, and store the plan for the scope's user. Raises SlothError or ManyErrors."""
    warnings: list[str] = []
    listening = replace(scope, client=scope.client.with_warnings(warnings.append))
    plan, parts = await make_plan(listening, fix, via="page", queue="buttons")
    steps = [step for part in parts for step in part.steps]
    losses = dict.fromkeys(replace(loss, text=sanitize_line(loss.text)) for step in steps for loss in step.losses)
    return ButtonPlan(plan=plan, losses=list(losses), warnings=list(map(sanitize_line, warnings)), confirm=plan.confirm)


async def list_buttons(scope: Scope, resource: Resource, namespace: str, name: str) -> list[str]:
    """Return the actions that this kind has and RBAC allows. Raises SlothError."""
    may = scope.client.may
    asked = {
        key: may(action.verb, action.creates or resource, namespace, name=name, subresource=action.subresource)
        for key, action in ACTIONS.items()
        if action.fits(resource) and key != "deploy"  # it is for applications, whose page offers it
    }
    asked["edit"] = may("patch", resource, namespace, name=name)
    if resource.full_name in _WITH_LOGS:
        asked["logs"] = may("get", "pods", namespace, subresource="log")
    if resource.full_name == "pods":
        asked["shell"] = may("create", resource, namespace, name=name, subresource="exec")
    answers = await asyncio.gather(*asked.values())
    allowed = [key for key, answer in zip(asked, answers, strict=True) if answer]
    if resource.full_name == "nodes":
        is_own = scope.cluster.source == "record"
        may_operate = (
            await authorize_sloth_operations.is_allowed(scope.actor, scope.client, "create", "nodes")
            if is_own
            else "edit" in allowed
        )
        allowed += BY_API if may_operate else ()
    return allowed
