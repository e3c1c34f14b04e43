"""`python -m sloth.micro.describe module:Name ...` prints the services as JSON, or all their mistakes (exit code 10).

`module:app=/a,/b` names the prefixes that an app owns. `module:app=` says that it is meant to own none.
"""

from __future__ import annotations

import asyncio
import os
import sys
from typing import Any

import msgspec

from sloth.errors import ConfigError
from sloth.micro.app_loader import DOCUMENT_PATHS, Target
from sloth.micro.claim_and_guard_path_prefixes import (
    EMPTY_DOCUMENT,
    claim_prefixes,
    lift_body_size_limit,
    list_unrouted_paths,
    may_have_hidden_openapi,
)
from sloth.micro.events import check_events, list_handlers, subscribed_events
from sloth.micro.inspect_framework_routing import review_fastapi_routes
from sloth.micro.issuer import Issuer
from sloth.micro.read_and_validate_routes import build_mistakes_error
from sloth.micro.route_types_and_checks import Route, find_routes_missing_login, routes_from_openapi


def describe_service(text: str) -> dict[str, Any]:
    """Describe the routes, OpenAPI document and events of the service `module:Name`. Raises ConfigError."""
    text, has_chosen, owned = text.partition("=")
    target, prefixes = Target(text), owned.split(",") if owned else []
    if prefixes and target.service:
        raise build_mistakes_error(text, [(text, "is a Service, whose routes are all declared: `owns` is for other ASGI apps")])
    try:
        openapi = asyncio.run(target.find_openapi())
    except Exception as error:
        raise target.explain(error) from None
    if openapi is None and (not prefixes or may_have_hidden_openapi(target.value)):
        reason = "so its rules are unknown" if prefixes else "and no prefix in `owns`"
        raise build_mistakes_error(text, [(text, f"has no OpenAPI document at {' or '.join(DOCUMENT_PATHS)}, {reason}")])
    openapi = EMPTY_DOCUMENT if openapi is None else openapi
    routes = target.service.routes() if target.service else _find_asgi_app_routes(target, openapi, prefixes)
    left_out = [] if target.service or (has_chosen and not prefixes) else list_unrouted_paths(target.value, routes)
    events = subscribed_events(target.service) if target.service else []
    issues = bool(target.service and issubclass(target.service, Issuer))
    return {
        "name": target.name,
        "target": text,
        "routes": routes,
        "openapi": openapi,
        "events": events,
        "handlers": list_handlers(target.service) if target.service else [],
        "issues_tokens": issues,
        "is_guest": not target.service,
        "left_out": left_out,
    }


def _find_asgi_app_routes(target: Target, openapi: dict[str, Any], prefixes: list[str]) -> list[Route]:
    try:
        routes, refusals = routes_from_openapi(target.name, openapi, target.text)
    except ValueError as error:
        raise target.explain(error) from None
    routes, overtaken = review_fastapi_routes(target.value, routes)
    if prefixes and not refusals:
        claims = [Route(service=target.name, method="*", path=each, source=target.text, owns=True) for each in prefixes]
        claims, refusals = claim_prefixes(target.value, openapi, claims)
        routes = [lift_body_size_limit(each, openapi, prefixes) for each in (*routes, *claims)]
    if refusals := refusals + overtaken:
        raise build_mistakes_error(
            target.text, [(target.text, f"{it.route.method} {it.route.path}: {it.reason}") for it in refusals]
        )
    return routes


def main(texts: list[str]) -> int:
    """Print the descriptions of the services as JSON, or all their mistakes. Return the exit code."""
    # What the user's code prints while it is imported must not get into the JSON.
    with os.fdopen(os.dup(1), "wb") as out:
        os.dup2(2, 1)
        described: dict[str, dict[str, Any]] = {}
        mistakes = []
        for text in texts:
            try:
                service = describe_service(text)
            except ConfigError as error:
                mistakes.append(error.detail)
                continue
            if (first := described.setdefault(service["name"], service)) is not service:
                mistakes.append(f"{text}: its name `{service['name']}` is also that of {first['target']}")
        classes = [Target(service["target"]).service for service in described.values()]
        mistakes += [f"{source}: {text}" for source, text in check_events(filter(None, classes))]
        mistakes += find_routes_missing_login([route for each in described.values() for route in each["routes"]])
        if mistakes:
            sys.stderr.write("\n".join(dict.fromkeys(mistakes)) + "\n")
            return ConfigError.exit
        out.write(msgspec.json.encode(list(described.values())) + b"\n")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
