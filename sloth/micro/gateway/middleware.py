"""Merges a route's chain of middleware into a single set of changes."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from sloth.micro.gateway.settings import GatewaySettings
from sloth.micro.route_types_and_checks import Route, parse_size


@dataclass(frozen=True)
class Chain:
    """The combined effect of a route's middleware. Headers map to new values, and fields to new names; "" means removal."""

    request_headers: dict[str, str]
    response_headers: dict[str, str]
    fields: dict[str, str]
    max_body: int


def merge_chain(route: Route, settings: GatewaySettings) -> Chain:
    """Merge a route's middleware in order, so that each middleware works on the result of the previous ones."""
    links = [settings.middleware[name] for name in route.rules.middleware]
    fields: dict[str, str] = {}
    for link in links:
        step = link.rename_fields | dict.fromkeys(link.remove_fields, "")
        fields = step | {name: step.get(now, now) for name, now in fields.items()}
    sizes = [parse_size(link.max_body) for link in links if link.max_body]
    own_size = min(route.max_body, settings.largest_body) or parse_size(settings.max_body)
    return Chain(
        request_headers=_merge_headers((link.remove_request_headers, link.request_headers) for link in links),
        response_headers=_merge_headers((link.remove_response_headers, link.response_headers) for link in links),
        fields=fields,
        max_body=sizes[-1] if sizes else own_size,
    )


def _merge_headers(steps: Iterable[tuple[Iterable[str], Mapping[str, str]]]) -> dict[str, str]:
    merged: dict[str, str] = {}
    for removed, values in steps:
        merged |= {name.lower(): "" for name in removed} | {name.lower(): value for name, value in values.items()}
    return merged
