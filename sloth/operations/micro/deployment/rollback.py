"""Implements `sloth micro rollback`. None of the project's code is imported, because that code may be what is broken."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from sloth.applications.rollback import read_database_name
from sloth.errors import UsageError
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.wire import Object
from sloth.model.common_command_options import Options, Outcome
from sloth.model.text_formatting import pluralize
from sloth.operations.micro.deployment import build_and_find_gateway, check_removed_event_handlers, plan, route_checks
from sloth.operations.micro.deployment.actions import require_secrets, show_and_confirm_plan
from sloth.operations.micro.deployment.field_ownership import strip_controller_fields
from sloth.operations.micro.deployment.read_project_for_deploy import choose_namespace
from sloth.operations.micro.deployment.rollout import Rollout
from sloth.operations.micro.deployment.store_rollback_versions import read_history, select_versioned_objects
from sloth.operations.micro.deployment.target_cluster import Target, TargetOptions, open_target
from sloth.operations.micro.format_gateway_routes import format_refusal
from sloth.operations.micro.load_project import load_project

_EXPLAIN = "sloth explain micro/no-rollback"
_LASTING = {"SLOTH_BROKER": "broker", "SLOTH_AUTH_ISSUER": "issuer of tokens", "SLOTH_AUTH_JWKS": "key for tokens"}


def roll_back(options: Options, where: TargetOptions, *, dry_run: bool, yes: bool, wait: float, lose_events: bool) -> Outcome:
    """Bring back the services as they were before the last deploy. Raises SlothError."""
    project = load_project(Path())
    name, namespace = project.name, choose_namespace(project, where)
    with open_target(options, where) as target:
        history = read_history(target, name, namespace)
        if not (objects := history.stable or history.previous):
            summary = f"{name} has no earlier version in the namespace {namespace} of {target.name}"
            raise UsageError("micro/no-rollback", summary, hint=_EXPLAIN)
        proposal = _plan_rollback(target, name, namespace, objects)
        obstacles = _list_refused_routes(target, name, namespace, objects)
        if not history.stable:  # a deploy that has not finished has deleted nothing
            obstacles += _list_changed_dependencies(objects, [each.live for each in proposal.changes if each.live])
        if obstacles:
            summary = f"the earlier version of {name} no longer fits the cluster: nothing was changed"
            raise UsageError("micro/no-rollback", summary, detail="\n".join(obstacles), hint=_EXPLAIN)
        require_secrets(target, namespace, objects)
        check_removed_event_handlers.check_rollback_subscriptions(
            options, target, name, namespace, objects, is_allowed=lose_events or dry_run
        )
        changes = plan.list_changes(proposal)
        data = {"cluster": target.name, "project": name, "namespace": namespace, "changes": changes}
        shown = f"{name} on {target.name}, namespace {namespace}:\n{plan.format_changes(changes) or 'nothing to change'}"
        if project.migrate:
            shown += "\nThe database keeps its migrations."
        if dry_run:
            return Outcome("ServicesPlan", data=data, text=shown)
        show_and_confirm_plan(options, target, shown, changes, None, yes=yes)
        Rollout(target, name, namespace, proposal, wait=wait, say=options.user.notify).run(is_rollback=True)
    counted = pluralize(len(changes), "change") if changes else "nothing to change"
    version = "the version before the unfinished deploy" if history.stable else "the previous version"
    return Outcome("ServicesRolledBack", data=data, text=f"{name}: back at {version}, {counted}")


def _plan_rollback(target: Target, project: str, namespace: str, objects: Sequence[Object]) -> Proposal:
    """Plan the changes that restore `objects`. Of the project's other objects, only newer services are deleted."""
    wanted = [
        strip_controller_fields(each, live) for each, live in zip(objects, plan.read_live_objects(target, objects), strict=True)
    ]
    proposal = plan.compute_plan(target, project, namespace, wanted)
    running = select_versioned_objects(each.live for each in proposal.changes if each.live)
    changes = tuple(each for each in proposal.changes if each.object or each.live in running)
    return replace(proposal, plan=replace(proposal.plan, changes=changes))


def _list_refused_routes(target: Target, project: str, namespace: str, objects: Sequence[Object]) -> list[str]:
    installed = build_and_find_gateway.find_gateway(target)
    if not (installed and installed.settings):
        return []
    table = route_checks.review_planned_routes(target, project, namespace, installed, objects)
    return list(
        map(format_refusal, route_checks.list_refused_routes(table, {f"{namespace}/{it['metadata']['name']}" for it in objects}))
    )


def _list_changed_dependencies(earlier: Sequence[Object], running: Sequence[Object]) -> list[str]:
    """List the dependencies of the earlier pods that the running pods no longer use.

    A broker may be deleted, and a key revoked.
    """
    replaced = [
        word for name, word in _LASTING.items() if _read_variable_values(earlier, name) - _read_variable_values(running, name)
    ]
    if _read_databases(earlier) - _read_databases(running):
        replaced.append("database")
    return [f"it has another {word}" for word in replaced]


def _read_databases(objects: Sequence[Object]) -> set[str]:
    return {read_database_name(item) for item in objects if item["kind"] == "Deployment"} - {""}


def _read_variable_values(objects: Sequence[Object], variable: str) -> set[str]:
    return {each.get("value", "") for each in _find_variables(objects, variable)}


def _find_variables(objects: Sequence[Object], variable: str) -> list[Object]:
    pods = [each["spec"]["template"]["spec"] for each in objects if each["kind"] == "Deployment"]
    variables = [each for pod in pods for container in pod["containers"] for each in container.get("env", ())]
    return [each for each in variables if each["name"] == variable]
