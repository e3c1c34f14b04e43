"""Fails a deployment whose routes the gateway would not serve."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Any

from sloth.errors import ConfigError
from sloth.kube.wire import Object
from sloth.micro.gateway.resolve_route_conflicts import BLOCKED, Table
from sloth.micro.gateway.service_discovery import build_route_table
from sloth.micro.gateway.settings import GatewaySettings
from sloth.micro.route_types_and_checks import PROJECT_LABEL, Refusal
from sloth.model.text_formatting import make_printable, pluralize
from sloth.operations.micro.deployment.build_and_find_gateway import InstalledGateway
from sloth.operations.micro.deployment.list_accepted_gateway_routes import review_cluster_routes
from sloth.operations.micro.deployment.read_project_for_deploy import Release
from sloth.operations.micro.deployment.target_cluster import Target, unless_forbidden
from sloth.operations.micro.format_gateway_routes import format_refusal

_NEWEST = "9999"  # sorts after every time of creation
_REPORT_SECONDS = 3  # for the gateway to see a change and write its Events
_EXPLAIN = "sloth explain micro/routes-refused"


def review_planned_routes(
    target: Target, project: str, namespace: str, gateway: InstalledGateway, objects: Sequence[Object]
) -> Table:
    """Return the route table that the gateway will derive once the project has these objects. Raises ApiError."""
    live = target.list_all("services") or []
    created = {_namespace_and_name(each): each["metadata"]["creationTimestamp"] for each in live}
    planned = [
        {**each, "metadata": {**each["metadata"], "creationTimestamp": created.get(_namespace_and_name(each), _NEWEST)}}
        for each in objects
        if each["kind"] == "Service"
    ]
    others = [each for each in live if not _is_project_service(project, namespace, each)]
    return review_cluster_routes(target, gateway, [*others, *planned])


def can_serve_new_routes(release: Release, target: Target, gateway: InstalledGateway | None, objects: Sequence[Object]) -> bool:
    """Tell whether the gateway, as it runs now, would give the new pods all their routes. Raises ApiError."""
    if not (gateway and gateway.settings) or gateway.is_outdated:
        return False
    table = review_planned_routes(target, release.project.name, release.namespace, gateway, objects)
    return not list_refused_routes(table, _list_service_keys(release))


def check_planned_routes(release: Release, target: Target, gateway: InstalledGateway, objects: Sequence[Object]) -> None:
    """Check that the gateway will accept the project's routes after the deploy. Raises ConfigError or ApiError."""
    table = review_planned_routes(target, release.project.name, release.namespace, gateway, objects)
    lacks_place = gateway.namespace != release.namespace and not release.prefix and not _list_accepted_routes(release, table)
    mounted = f"add --prefix /{release.namespace}, or let the gateway's owner give the namespace a host name"
    require_routes_accepted(release, table, mounted if lacks_place else _EXPLAIN)


def check_others_rate_limits(release: Release, target: Target, own: InstalledGateway | None) -> None:
    """Raise ConfigError if the gateway would stop seeing callers' addresses, which other projects' rate limits need.

    Also raises ApiError.
    """
    if (
        not (release.settings.gateway and own and own.settings and own.settings.can_see_caller_addresses)
        or release.gateway.can_see_caller_addresses
    ):
        return
    table = review_cluster_routes(
        target,
        own,
        [
            each
            for each in target.list_all("services") or ()
            if not _is_project_service(release.project.name, release.namespace, each)
        ],
    )
    if lost := [each.route for each in table.accepted if each.route.limits_by_address]:
        raise ConfigError(
            "micro/routes-refused",
            "the gateway would refuse routes of others, which are limited by address: nothing was changed",
            detail="\n".join(make_printable(f"{each.service}: {each.method} {each.path}") for each in lost),
            hint="set `keep_addresses = true` in [tool.sloth.micro.gateway]",
        )


def check_with_own_gateway(release: Release, settings: GatewaySettings, objects: Sequence[Object]) -> Table:
    """Check the project's routes as if the project had a gateway to itself, and return the route table. Raises ConfigError."""
    table = build_route_table([each for each in objects if each["kind"] == "Service"], settings, release.namespace, {})
    require_routes_accepted(release, table, _EXPLAIN)
    return table


def list_refused_routes(table: Table, services: set[str]) -> list[Refusal]:
    """Return the refused routes of `services`. A method that the gateway's owner blocks does not count as an error."""
    return [each for each in table.refused if each.route.service in services and each.route not in table.blocked]


def require_routes_accepted(release: Release, table: Table, hint: str) -> None:
    """Raise ConfigError if the gateway would refuse a route of the project."""
    if refused := list_refused_routes(table, _list_service_keys(release)):
        summary = f"the gateway would refuse {pluralize(len(refused), 'route')} of {release.project.name}: nothing was changed"
        raise ConfigError("micro/routes-refused", summary, detail="\n".join(map(format_refusal, refused)), hint=hint)


def list_refusal_events(release: Release, target: Target) -> dict[str, str]:
    """Return the gateway's Events about refused routes, by uid.

    They are the only source for a user who may not read the gateway's settings.
    """
    events = unless_forbidden(lambda: list(target.client.list("events", release.namespace, fields="reason=RouteRefused")))
    names = {each.name for each in release.services}
    own = [each for each in events or () if each["involvedObject"].get("name") in names]
    return {each["metadata"]["uid"]: each["message"] for each in own if BLOCKED not in each.get("message", BLOCKED)}


def check_refusal_events(release: Release, target: Target, before: dict[str, str], changes: Sequence[dict[str, Any]]) -> None:
    """Raise ConfigError if the gateway has reported a refused route that is not in `before`."""
    # A route that moves to another service of the project is refused there until the old pods have given it up.
    former = [each["name"] for each in changes if each["kind"] == "Service" and each["action"] != "create"]
    moved = tuple(f"an older claim of {release.namespace}/{name}" for name in former)
    if any(each["kind"] == "Service" for each in changes):  # the gateway learns of new routes only as the rollout ends
        time.sleep(_REPORT_SECONDS)
    reported = list_refusal_events(release, target)
    if new := [make_printable(text) for uid, text in reported.items() if uid not in before and not text.endswith(moved)]:
        summary = f"{release.project.name} is deployed, but the gateway refuses routes"
        raise ConfigError("micro/routes-refused", summary, detail="\n".join(new), hint=_EXPLAIN)


def _list_service_keys(release: Release) -> set[str]:
    return {f"{release.namespace}/{each.name}" for each in release.services}


def _list_accepted_routes(release: Release, table: Table) -> list[object]:
    own = _list_service_keys(release)
    return [each for each in table.accepted if each.route.service in own]


def _namespace_and_name(service: Object) -> tuple[str, str]:
    return service["metadata"]["namespace"], service["metadata"]["name"]


def _is_project_service(project: str, namespace: str, service: Object) -> bool:
    about = service["metadata"]
    return (about["namespace"], about.get("labels", {}).get(PROJECT_LABEL)) == (namespace, project)
