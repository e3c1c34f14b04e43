"""Formats the routes that the gateway accepts and refuses, as text and as data."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import msgspec
from msgspec.structs import replace

from sloth.kube.plain_table import align_columns
from sloth.micro.gateway.jwt_keys_and_signing import create_key, public_jwks
from sloth.micro.gateway.resolve_route_conflicts import Claimant, Table, decide_claims
from sloth.micro.gateway.settings import GatewaySettings, Jwt, read_settings
from sloth.micro.route_types_and_checks import ANY_SIZE, Refusal, Route
from sloth.micro.security_schemes import read_guards
from sloth.model.common_command_options import Outcome
from sloth.model.text_formatting import make_printable
from sloth.operations.micro.load_project import Described, describe_project, load_project
from sloth.operations.micro.read_local_env_variables import read_local_variables

_MAX_NAMED = 20


@dataclass(frozen=True)
class RouteList:
    """Routes by status. The gateway serves `routes`; the `internal` routes are available only to other services."""

    routes: Sequence[Route]
    internal: Sequence[Route]
    refused: Sequence[Refusal]
    documents: Mapping[str, Any] = field(default_factory=dict)  # OpenAPI, by service

    @staticmethod
    def from_table(table: Table, namespace: str = "") -> RouteList:
        def is_wanted(route: Route) -> bool:
            return not namespace or route.service.startswith(f"{namespace}/")

        routes = [each.route for each in (*table.accepted, *table.owned) if is_wanted(each.route)]
        return RouteList(
            routes,
            list(filter(is_wanted, table.internal)),
            [each for each in table.refused if is_wanted(each.route)],
            table.documents,
        )

    def _list_guards(self, route: Route) -> list[str]:
        with suppress(LookupError, TypeError):
            return list(read_guards(self.documents[route.service]["paths"][route.documented_path][route.method.lower()]))
        return []

    def as_data(self) -> dict[str, Any]:
        def describe(route: Route) -> dict[str, Any]:
            data = {name: getattr(route, name) for name in ("service", "method", "path", "websocket", "source")}
            rare: dict[str, Any] = {"prefix": route.prefix, "hosts": list(route.hosts), "guards": self._list_guards(route)}
            rare |= {"owns": route.owns, "maxBody": 0 if route.max_body == ANY_SIZE else route.max_body}
            return {**data, "rules": msgspec.to_builtins(route.rules), **{name: value for name, value in rare.items() if value}}

        refused = [{**describe(each.route), "reason": each.reason} for each in self.refused]
        return {"routes": list(map(describe, self.routes)), "internal": list(map(describe, self.internal)), "refused": refused}

    def format(self) -> str:
        rows = [
            (each.service, _format_method(each), each.path, _format_rules(each, self._list_guards(each)), each.source)
            for each in (*self.routes, *self.internal)
        ]
        table = align_columns([("SERVICE", "METHOD", "PATH", "RULES", "SOURCE"), *rows], gap=2) if rows else "no route is served"
        return "\n".join([table, *map(format_refusal, self.refused)])


def _format_method(route: Route) -> str:
    return "WS" if route.websocket else route.method


def _format_rules(route: Route, guards: Sequence[str]) -> str:
    rules: dict[str, Any] = msgspec.to_builtins(route.rules)
    login = rules.pop("login", {})
    if route.rules.reads_token:
        rules |= {f"login.{name}": value for name, value in login.items()}
    rules |= {name: value for name, value in (("guards", guards), ("hosts", route.hosts)) if value}
    if route.owns:
        rules["owns"] = True
    if route.max_body:
        rules |= {"uploads": True} if route.max_body == ANY_SIZE else {"max_body": route.max_body}
    words = [
        name if value is True else f"{name}={','.join(value) if isinstance(value, (list, tuple)) else value}"
        for name, value in rules.items()
    ]
    return " ".join(words) or "-"


def format_refusal(refusal: Refusal) -> str:
    route = refusal.route
    source = f" ({route.source})" if route.source else ""
    return make_printable(f"refused: {route.service} {_format_method(route)} {route.path}{source}: {refusal.reason}")


def explain_omissions(services: Sequence[Described], settings: GatewaySettings | None) -> Iterator[str]:
    """Yield a warning for each path or body size that the gateway does not forward, with the setting that allows it."""
    for service in services:
        if paths := service.left_out:
            more = f" and {len(paths) - _MAX_NAMED} more" if paths[_MAX_NAMED:] else ""
            yield make_printable(
                f"{service.name}: not served: {', '.join(paths[:_MAX_NAMED])}{more}. "
                f'To make all of the app public, set owns = {{ "{service.target}" = ["/"] }} in [tool.sloth.micro]'
            )
        for route in service.routes:
            if settings and settings.largest_body < route.max_body < ANY_SIZE and not route.rules.internal:
                yield make_printable(
                    f"{service.name}: {route.method} {route.path} takes {route.max_body} bytes, "
                    f"but `max_upload` in [tool.sloth.micro.gateway] is {settings.max_upload}"
                )


def show_project_routes() -> Outcome:
    """List the routes of the project in the current directory, as the gateway would serve them. Raises SlothError."""
    project = load_project(Path())
    settings = read_settings(project.gateway)
    if not settings.jwt:  # `run` and `deploy` bring a key of their own
        settings = replace(settings, jwt=Jwt(issuer=project.name, audience=project.name, jwks=public_jwks(create_key())))
    if settings.tls:
        settings = replace(settings, tls=replace(settings.tls, client_ca=settings.tls.client_ca or settings.tls.client_ca_secret))
    described = describe_project(project, read_local_variables(project))
    claimants = [Claimant(name=each.name, routes=each.routes, openapi=each.openapi) for each in described]
    listed = RouteList.from_table(decide_claims(claimants, settings))
    omissions = tuple(explain_omissions(described, settings))
    return Outcome("Routes", data={"project": project.name, **listed.as_data()}, text=listed.format(), warnings=omissions)
