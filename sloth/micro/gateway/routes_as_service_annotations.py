"""Encodes routes as annotations of a Service, and decodes them.

A gateway rejects a route with an unknown field, and older gateways still serve during a rollout. Owned prefixes and size limits
therefore have separate annotations.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import msgspec
from msgspec.structs import replace

from sloth.micro.route_types_and_checks import MAX_BODY_ANNOTATION, OWNS_ANNOTATION, ROUTES_ANNOTATION, Route


def build_route_annotations(routes: Sequence[Route]) -> dict[str, str]:
    """Return the annotations that announce these routes."""
    single = [each for each in routes if not each.owns]
    values: dict[str, object] = {ROUTES_ANNOTATION: [replace(each, max_body=0) for each in single]}
    if owned := [each for each in routes if each.owns]:
        values[OWNS_ANNOTATION] = owned
    if limits := {_format_route_key(each): each.max_body for each in single if each.max_body}:
        values[MAX_BODY_ANNOTATION] = limits
    return {name: msgspec.json.encode(value).decode() for name, value in values.items()}


def apply_extra_annotations(routes: Sequence[Route], annotations: Mapping[str, str]) -> list[Route]:
    """Add size limits and owned prefixes to the routes of ROUTES_ANNOTATION. Raises MsgspecError."""
    limits = msgspec.json.decode(annotations.get(MAX_BODY_ANNOTATION, "{}"), type=dict[str, int])
    owned = msgspec.json.decode(annotations.get(OWNS_ANNOTATION, "[]"), type=list[Route])
    return [*(replace(each, max_body=limits.get(_format_route_key(each), 0)) for each in routes), *owned]


def _format_route_key(route: Route) -> str:
    return f"{route.method} {route.path}"
