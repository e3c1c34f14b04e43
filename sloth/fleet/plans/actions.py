"""Plans one action of the web UI's buttons on one or more objects of a kind.

Data losses are assessed for all objects together.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import dataclass, replace
from functools import partial

from sloth.errors import SlothError, UsageError, raise_all
from sloth.fleet.changes.draft import Draft, Outcome, Step, add_losses_to_all, build_stale_plan_error
from sloth.fleet.changes.list_changed_fields import list_field_changes
from sloth.fleet.changes.parse_manifests import check_path_segments
from sloth.fleet.plans.build_rollout_patches import build_restart_patch, build_rollback_patch
from sloth.fleet.plans.dry_run_object_changes import describe_draft, dry_run_delete, dry_run_patch
from sloth.fleet.plans.planned_change import Part, refuse_change
from sloth.fleet.plans.pod_actions import dry_run_cron_job, dry_run_debug_container, dry_run_force_delete
from sloth.kube import AsyncClient, Resource
from sloth.kube.applying.plan_types import build_inventory_entry
from sloth.kube.losses.read_replica_counts import simulate_scaling
from sloth.kube.resource import format_object_title
from sloth.kube.selectors_patches_and_pages import resolve_single_namespace
from sloth.kube.tasks import outcomes
from sloth.kube.wire import Object
from sloth.model.change import ActOnObjects, ObjectName

_ROLLING = ("deployments.apps", "statefulsets.apps", "daemonsets.apps")
_SCALED = ("deployments.apps", "statefulsets.apps", "replicasets.apps", "replicationcontrollers")
_CRONJOBS = ("cronjobs.batch",)


@dataclass(frozen=True)
class Action:
    """An entry of `ACTIONS`. RBAC must allow `verb` and `subresource` on the object, or on the kind that the action `creates`."""

    title: str
    try_on: Callable[[AsyncClient, Object, ActOnObjects], Awaitable[Draft]]
    kinds: Collection[str] = ()  # none: all
    verb: str = "patch"
    subresource: str = ""
    creates: str = ""

    def fits(self, resource: Resource) -> bool:
        return not self.kinds or resource.full_name in self.kinds or self.subresource in resource.subresources


async def plan_action(client: AsyncClient, change: ActOnObjects) -> Part:
    """Dry-run an action on the selected objects, and return the resulting part of the plan. Raises SlothError or ManyErrors."""
    action = ACTIONS[change.action]
    resource = await client.resource(change.kind)
    if not action.fits(resource):
        raise refuse_change(f"`{change.action}` does not apply to a {resource.kind}")
    objects = await read_selected_objects(client, resource, change.objects)
    tried = await outcomes([partial(action.try_on, client, live, change) for live in objects], SlothError)
    _raise_failures(tried, "cannot be changed")
    drafts = [draft for draft in tried if isinstance(draft, Draft) and draft.steps[0].action != "same"]

    async def carry_out(client: AsyncClient, done: list[Outcome]) -> None:
        results = await outcomes([partial(draft.carry_out, client, done) for draft in drafts], SlothError)
        _raise_failures(results, "were not changed")

    steps = await add_losses_to_all(client, [step for draft in drafts for step in draft.steps])
    part = await describe_draft(client, Draft(steps, carry_out))
    if change.action == "run":  # every field of the Job would bury the one fact that matters
        return replace(part, lines=[f"{step.label}: create" for step in steps], marks=[*part.marks, *part.lines])
    risks = [*(draft.force_reason for draft in drafts if draft.force_reason), *part.risks]
    # What holds for all objects comes last, so that it does not bury what holds for one.
    counts = Counter(risk.partition(": ")[2] or risk for risk in risks)
    return replace(part, risks=sorted(risks, key=lambda risk: counts[risk.partition(": ")[2] or risk]))


def _raise_failures(results: Sequence[object], predicate: str) -> None:
    failures = [each for each in results if isinstance(each, SlothError)]
    raise_all(f"{len(failures)} of {len(results)} objects {predicate}", failures)


async def read_selected_objects(client: AsyncClient, resource: Resource, chosen: Sequence[ObjectName]) -> list[Object]:
    """Read the selected objects, omitting those that no longer exist.

    Pods can disappear while rows are selected, and an interrupted deletion has already removed some objects.
    """
    uids = {}
    for each in chosen:
        check_path_segments(each.name, each.namespace)
        uids[resource, resolve_single_namespace(client, resource, each.namespace), each.name] = each.uid
    found = await client.look_up(uids)
    for live, uid in zip(found, uids.values(), strict=True):
        if live and uid and live["metadata"]["uid"] != uid:
            raise build_stale_plan_error([f"{format_object_title(live)} was deleted and created again"])
    return [live for live in found if live]


async def _plan_scale(client: AsyncClient, live: Object, change: ActOnObjects) -> Draft:
    """Plan scaling through the `scale` subresource.

    A role may allow only that subresource, and custom kinds can store the replica count in any field.
    """
    entry = build_inventory_entry(live, live)
    await client.scale(entry.resource, entry.name, change.replicas, entry.namespace, dry_run=True)
    result = await client.run(simulate_scaling(live, change.replicas))
    if result is None:
        summary = f"the definition of {entry.kind} cannot be read, so what scaling changes is unknown"
        raise UsageError("kube/not-scalable", summary, hint="sloth kube scale --help")

    async def scale(client: AsyncClient, done: list[Outcome]) -> None:
        await client.scale(entry.resource, entry.name, change.replicas, entry.namespace)
        done.append((live, result))

    fields = list_field_changes(live, result, live=live, manager=client.manager)
    return Draft([Step("change" if fields else "same", entry, live, result, fields)], scale)


async def _plan_rollback(client: AsyncClient, live: Object, change: ActOnObjects) -> Draft:
    return await dry_run_patch(client, live, await build_rollback_patch(client, live, change.to), "merge")


async def _refuse_deploy(client: AsyncClient, live: Object, change: ActOnObjects) -> Draft:
    """Refuse to deploy to an object that is not an application.

    A deploy to an application was already converted to an operation.
    """
    raise refuse_change(f"{format_object_title(live)} does not stand for one application of the spec", "edit its image instead")


async def _plan_restart(client: AsyncClient, live: Object, change: ActOnObjects) -> Draft:
    return await dry_run_patch(client, live, build_restart_patch(change.at), "merge")


async def _plan_spec_patch(fields: Object, client: AsyncClient, live: Object, change: ActOnObjects) -> Draft:
    return await dry_run_patch(client, live, {"spec": fields}, "merge")


ACTIONS = {
    "delete": Action("Delete", lambda client, live, _: dry_run_delete(client, live), verb="delete"),
    "force-delete": Action("Force the deletion of", dry_run_force_delete, ("pods",), verb="delete"),
    "scale": Action("Scale", _plan_scale, _SCALED, subresource="scale"),
    "restart": Action("Restart", _plan_restart, _ROLLING),
    "rollback": Action("Roll back", _plan_rollback, _ROLLING),
    "deploy": Action("Deploy to", _refuse_deploy, ("deployments.apps", *_CRONJOBS)),
    "pause": Action("Pause", partial(_plan_spec_patch, {"paused": True}), ("deployments.apps",)),
    "resume": Action("Resume", partial(_plan_spec_patch, {"paused": None}), ("deployments.apps",)),
    "suspend": Action("Suspend", partial(_plan_spec_patch, {"suspend": True}), _CRONJOBS),
    "unsuspend": Action("Resume", partial(_plan_spec_patch, {"suspend": False}), _CRONJOBS),
    "run": Action("Run", dry_run_cron_job, _CRONJOBS, verb="create", creates="jobs.batch"),
    "debug": Action("Add a debug container to", dry_run_debug_container, ("pods",), subresource="ephemeralcontainers"),
}
