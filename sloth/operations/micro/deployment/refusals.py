"""Fails a deployment whose routes the gateway would not serve."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Any

from sloth.errors import ConfigError
from sloth.kube.wire import Object
from sloth.micro.gateway.claims import BLOCKED, Table
from sloth.micro.gateway.settings import GatewaySettings
from sloth.micro.gateway.sources import review_services
from sloth.micro.routes import PROJECT_LABEL, Refusal
from sloth.model.words import pluralize, printable
from sloth.operations.micro.deployment.gateway import Installed
from sloth.operations.micro.deployment.release import Release
from sloth.operations.micro.deployment.routes import review_cluster
from sloth.operations.micro.deployment.target import Target, unless_forbidden
from sloth.operations.micro.route_list import format_refusal

_NEWEST = "9999"  # sorts after every time of creation
_REPORT_SECONDS = 3  # for the gateway to see a change and write its Events
_EXPLAIN = "sloth explain micro/routes-refused"


def review_planned(target: Target, project: str, namespace: str, gateway: Installed, objects: Sequence[Object]) -> Table:
    """Return the route table that the gateway will derive once the project has these objects. Raises ApiError."""
    live = target.list_all("services") or []
    created = {_key(each): each["metadata"]["creationTimestamp"] for each in live}
    planned = [
        {**each, "metadata": {**each["metadata"], "creationTimestamp": created.get(_key(each), _NEWEST)}}
        for each in objects
        if each["kind"] == "Service"
    ]
    others = [each for each in live if not _is_own(project, namespace, each)]
    return review_cluster(target, gateway, [*others, *planned])


def can_serve(release: Release, target: Target, gateway: Installed | None, objects: Sequence[Object]) -> bool:
    """Tell whether the gateway, as it runs now, would give the new pods all their routes. Raises ApiError."""
    if not (gateway and gateway.settings) or gateway.is_outdated:
        return False
    table = review_planned(target, release.project.name, release.namespace, gateway, objects)
    return not list_refused(table, _list_keys(release))


def check_planned(release: Release, target: Target, gateway: Installed, objects: Sequence[Object]) -> None:
    """Check that the gateway will accept the project's routes after the deploy. Raises ConfigError or ApiError."""
    table = review_planned(target, release.project.name, release.namespace, gateway, objects)
    lacks_place = gateway.namespace != release.namespace and not release.prefix and not _list_accepted(release, table)
    mounted = f"add --prefix /{release.namespace}, or let the gateway's owner give the namespace a host name"
    require_accepted(release, table, mounted if lacks_place else _EXPLAIN)


def check_guest_limits(release: Release, target: Target, own: Installed | None) -> None:
    """Raise ConfigError if the gateway would stop seeing callers' addresses, which other projects' rate limits need.

    Also raises ApiError.
    """
    if not (release.settings.gateway and own and own.settings and own.settings.sees_addresses) or release.gateway.sees_addresses:
        return
    table = review_cluster(
        target,
        own,
        [each for each in target.list_all("services") or () if not _is_own(release.project.name, release.namespace, each)],
    )
    if lost := [each.route for each in table.accepted if each.route.limits_by_address]:
        raise ConfigError(
            "micro/routes-refused",
            "the gateway would refuse routes of others, which are limited by address: nothing was changed",
            detail="\n".join(printable(f"{each.service}: {each.method} {each.path}") for each in lost),
            hint="set `keep_addresses = true` in [tool.sloth.micro.gateway]",
        )


def check_alone(release: Release, settings: GatewaySettings, objects: Sequence[Object]) -> Table:
    """Check the project's routes as if the project had a gateway to itself, and return the route table. Raises ConfigError."""
    table = review_services([each for each in objects if each["kind"] == "Service"], settings, release.namespace, {})
    require_accepted(release, table, _EXPLAIN)
    return table


def list_refused(table: Table, services: set[str]) -> list[Refusal]:
    """Return the refused routes of `services`. A method that the gateway's owner blocks does not count as an error."""
    return [each for each in table.refused if each.route.service in services and each.route not in table.blocked]


def require_accepted(release: Release, table: Table, hint: str) -> None:
    """Raise ConfigError if the gateway would refuse a route of the project."""
    if refused := list_refused(table, _list_keys(release)):
        summary = f"the gateway would refuse {pluralize(len(refused), 'route')} of {release.project.name}: nothing was changed"
        raise ConfigError("micro/routes-refused", summary, detail="\n".join(map(format_refusal, refused)), hint=hint)


def list_reported(release: Release, target: Target) -> dict[str, str]:
    """Return the gateway's Events about refused routes, by uid.

    They are the only source for a user who may not read the gateway's settings.
    """
    events = unless_forbidden(lambda: list(target.client.list("events", release.namespace, fields="reason=RouteRefused")))
    names = {each.name for each in release.services}
    own = [each for each in events or () if each["involvedObject"].get("name") in names]
    return {each["metadata"]["uid"]: each["message"] for each in own if BLOCKED not in each.get("message", BLOCKED)}


def check_reported(release: Release, target: Target, before: dict[str, str], changes: Sequence[dict[str, Any]]) -> None:
    """Raise ConfigError if the gateway has reported a refused route that is not in `before`."""
    # A route that moves to another service of the project is refused there until the old pods have given it up.
    former = [each["name"] for each in changes if each["kind"] == "Service" and each["action"] != "create"]
    moved = tuple(f"an older claim of {release.namespace}/{name}" for name in former)
    if any(each["kind"] == "Service" for each in changes):  # the gateway learns of new routes only as the rollout ends
        time.sleep(_REPORT_SECONDS)
    reported = list_reported(release, target)
    if new := [printable(text) for uid, text in reported.items() if uid not in before and not text.endswith(moved)]:
        summary = f"{release.project.name} is deployed, but the gateway refuses routes"
        raise ConfigError("micro/routes-refused", summary, detail="\n".join(new), hint=_EXPLAIN)


def _list_keys(release: Release) -> set[str]:
    return {f"{release.namespace}/{each.name}" for each in release.services}


def _list_accepted(release: Release, table: Table) -> list[object]:
    own = _list_keys(release)
    return [each for each in table.accepted if each.route.service in own]


def _key(service: Object) -> tuple[str, str]:
    return service["metadata"]["namespace"], service["metadata"]["name"]


def _is_own(project: str, namespace: str, service: Object) -> bool:
    about = service["metadata"]
    return (about["namespace"], about.get("labels", {}).get(PROJECT_LABEL)) == (namespace, project)
