"""Compares a project's objects, as one manifest set, with the cluster. Objects of other owners are never replaced."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from sloth.errors import KubernetesError
from sloth.kube.applying.apply_set_members import PART_OF, compute_apply_set_id, members
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.applying.plan_types import build_inventory_entry
from sloth.kube.wire import Object
from sloth.micro.gateway.group_pods_by_routes import has_per_pod_routes, read_declaration
from sloth.micro.route_types_and_checks import EARLIER_ANNOTATION
from sloth.operations.micro.deployment.common_workload_objects import GATEWAY
from sloth.operations.micro.deployment.field_ownership import preserve_autoscaled_replicas
from sloth.operations.micro.deployment.target_cluster import Target, unless_forbidden

_SIGNS = {"create": "+", "change": "~", "recreate": "~", "delete": "-"}
_MAX_FIELDS_SHOWN = 4  # named for each changed object


def manifest_set_name(project: str) -> str:
    return f"sloth-micro-{project}"


def compute_plan(target: Target, project: str, namespace: str, objects: Sequence[Object]) -> Proposal:
    """Return the planned changes, including the deletion of objects that the project no longer has.

    Raises KubernetesError or ApiError.
    """
    pairs = list(zip(objects, read_live_objects(target, objects), strict=True))
    _refuse_foreign_objects(target, project, namespace, [live for _, live in pairs if live])
    wanted = [_keep_earlier_routes(target, preserve_autoscaled_replicas(target, each, live), live) for each, live in pairs]
    proposal = target.client.manifests.plan(
        *wanted, set_name=manifest_set_name(project), namespace=namespace, prune=True, force=True
    )
    changes = tuple(each for each in proposal.changes if not (each.action == "delete" and each.live and _has_owner(each.live)))
    return replace(proposal, plan=replace(proposal.plan, changes=changes))


def read_live_objects(target: Target, objects: Sequence[Object]) -> list[Object | None]:
    """Return the live version of each object, or None for an object that is not found. Raises ApiError."""
    client = target.client
    return client.look_up(
        [(client.resource(each.resource), each.namespace, each.name) for each in map(build_inventory_entry, objects)]
    )


def is_labelled_member(live: Object, project: str, namespace: str) -> bool:
    """Tell whether an object has the label of the project's set."""
    return bool(
        (live["metadata"].get("labels") or {}).get(PART_OF) == compute_apply_set_id(manifest_set_name(project), namespace)
    )


def _has_owner(live: Object) -> bool:
    return bool(live["metadata"].get("ownerReferences"))


def _refuse_foreign_objects(target: Target, project: str, namespace: str, objects: Sequence[Object]) -> None:
    # Controllers copy labels to what they create, so the set's label alone proves nothing.
    listed = {each.key for each in members(target.find("configmaps", manifest_set_name(project), namespace))}
    foreign = [
        each
        for each in objects
        if not is_labelled_member(each, project, namespace)
        or (_has_owner(each) and build_inventory_entry(each).key not in listed)
    ]
    if taken := [f"{each['kind']} {each['metadata']['name']}" for each in foreign]:
        raise KubernetesError(
            "micro/taken",
            f"{project} would replace objects that it did not create: nothing was changed",
            detail="\n".join(taken),
            hint=f"sloth kube describe {taken[0].lower()} --namespace {namespace}",
        )


def _keep_earlier_routes(target: Target, item: Object, live: Object | None) -> Object:
    """Keep a Service's routes for pods deployed by an older sloth, while such pods run or `rollout undo` can restore them."""
    if item["kind"] != "Service" or not live or not has_per_pod_routes(live):
        return item
    about, selector = live["metadata"], live["spec"]["selector"]
    workloads = [
        *target.client.list("deployments", about["namespace"], labels=selector),
        *(unless_forbidden(lambda: list(target.client.list("replicasets", about["namespace"], labels=selector))) or ()),
    ]
    if all(read_declaration(each["spec"]["template"]) for each in workloads):
        return item
    earlier = about["annotations"].get(EARLIER_ANNOTATION) or json.dumps(read_declaration(live))
    notes = {**item["metadata"].get("annotations", {}), EARLIER_ANNOTATION: earlier}
    return {**item, "metadata": {**item["metadata"], "annotations": notes}}


def changes_gateway_settings(plan: Proposal) -> bool:
    """Return whether the plan changes the settings of a running gateway."""
    configs = [each for each in plan.changes if (each.entry.kind, each.entry.name) == ("ConfigMap", GATEWAY)]
    return any(each.live and each.object and each.live.get("data") != each.object["data"] for each in configs)


def list_changes(plan: Proposal) -> list[dict[str, Any]]:
    """List the plan's changes. Unchanged objects are omitted, and so are all values, because variables may hold secrets."""
    return [
        {
            "action": each.action,
            "kind": each.entry.kind,
            "name": each.entry.name,
            "fields": [field.path for field in each.fields] if each.action == "change" else [],
            "losses": [loss.as_data() for loss in each.losses],
        }
        for each in plan.changes
        if each.action in _SIGNS
    ]


def format_changes(changes: Sequence[dict[str, Any]]) -> str:
    def format_fields(paths: Sequence[str]) -> str:
        more = f" and {len(paths) - _MAX_FIELDS_SHOWN} more" if len(paths) > _MAX_FIELDS_SHOWN else ""
        return f": {', '.join(paths[:_MAX_FIELDS_SHOWN])}{more}" if paths else ""

    lines = []
    for change in changes:
        lines.append(f"{_SIGNS[change['action']]} {change['kind']} {change['name']}{format_fields(change['fields'])}")
        lines += [f"    {loss['text']}" for loss in change["losses"]]
    return "\n".join(lines)
