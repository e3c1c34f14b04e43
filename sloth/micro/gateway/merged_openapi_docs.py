"""Merges all accepted routes into one OpenAPI document, and builds the documentation page that shows the document."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from importlib.resources import files
from typing import Any

import msgspec

from sloth.micro.gateway.resolve_route_conflicts import DOCS_PATH, OPENAPI_PATH, Table
from sloth.micro.route_types_and_checks import OPENAPI_EXTENSION, Route
from sloth.micro.security_schemes import (
    BEARER_SCHEME,
    Schemes,
    combine_security,
    describe_security,
    import_app_security,
    read_guards,
)

_REFERENCE = re.compile(r"#/components/([^/]+)/([^/]+)(.*)", re.DOTALL)
_Components = dict[tuple[str, str], Any]  # by section and name
_MAX_DEPTH = 100


def build_docs_pages(table: Table) -> dict[str, tuple[str, str]]:
    """Map the paths of the documentation page and of the OpenAPI document to their media type and text."""
    page = files(__package__).joinpath("docs.html").read_text(encoding="utf-8")
    document = msgspec.json.encode(merge_openapi(table)).decode()
    return {DOCS_PATH: ("text/html; charset=utf-8", page), OPENAPI_PATH: ("application/json", document)}


def merge_openapi(table: Table) -> dict[str, Any]:
    """Merge the services' OpenAPI documents, publishing only what accepted routes refer to.

    If names clash, those of the later service are prefixed with that service's name.
    """
    by_service = defaultdict(list)
    for each in table.accepted:
        by_service[each.route.service].append(each.route)
    paths: dict[str, dict[str, Any]] = defaultdict(dict)
    components: _Components = {}
    schemes: Schemes = {"bearer": BEARER_SCHEME}
    ids: set[str] = set()
    for service, routes in by_service.items():
        operations: list[dict[str, Any]] = [{} for _ in routes]
        with suppress(TypeError, AttributeError, ValueError):  # a malformed document costs only its own details
            operations = _import_operations(service, routes, table.documents[service], components)
        for route, operation in zip(routes, operations, strict=True):
            methods = paths[route.prefix + route.documented_path]
            if not route.websocket or "get" not in methods:
                methods[route.method.lower()] = _describe_operation(
                    route, operation, table.documents.get(service, {}), ids, schemes
                )
    sections: dict[str, dict[str, Any]] = defaultdict(dict)
    for (section, name), component in components.items():
        sections[section][name] = component
    sections["securitySchemes"] |= schemes
    return {"openapi": "3.1.0", "info": {"title": "API", "version": "1"}, "paths": dict(paths), "components": dict(sections)}


def _describe_operation(
    route: Route, operation: dict[str, Any], document: dict[str, Any], ids: set[str], schemes: Schemes
) -> dict[str, Any]:
    """Describe a route with the rules that the gateway enforces, plus the guards and `security` of the service's document."""
    described = {name: value for name, value in operation.items() if name not in ("security", "servers", "operationId")}
    if isinstance(name := operation.get("operationId"), str):
        described["operationId"] = name = f"{_service_name_prefix(route.service)}{name}" if name in ids else name
        ids.add(name)
    rules = msgspec.to_builtins(route.rules) | ({"websocket": True} if route.websocket else {})
    security = describe_security(route.rules, read_guards(operation), schemes)
    with suppress(LookupError, TypeError, AttributeError, msgspec.ValidationError):
        security = combine_security(security, import_app_security(operation, document, route.prefix, schemes))
    return {
        "responses": {"default": {"description": ""}},
        **described,
        "tags": [route.service],
        OPENAPI_EXTENSION: rules,
        **({"security": security} if security else {}),
    }


def _service_name_prefix(service: str) -> str:
    return re.sub(r"[^\w-]", ".", service) + "."


def _import_operations(service: str, routes: list[Route], document: dict[str, Any], merged: _Components) -> list[dict[str, Any]]:
    operations = []
    for route in routes:
        item = document.get("paths", {}).get(route.documented_path, {})
        operation = {**item.get(route.method.lower(), {})}
        if shared := item.get("parameters"):
            operation["parameters"] = [*shared, *operation.get("parameters", ())]
        operations.append(operation)
    used = _used_components(operations, document.get("components", {}))
    renamed: dict[tuple[str, str], str] = {}

    def rename(section: str, name: str) -> str:
        return renamed.get((section, name), name)

    # A schema that looks the same differs once one that it refers to is renamed.
    while clashes := [
        key for key in used if key in merged and key not in renamed and merged[key] != _rename_references(used[key], rename)
    ]:
        renamed |= {key: _service_name_prefix(service) + key[1] for key in clashes}
    for key, component in used.items():
        merged.setdefault((key[0], rename(*key)), _rename_references(component, rename))
    return [_rename_references(operation, rename) for operation in operations]


def _used_components(operations: list[dict[str, Any]], components: dict[str, Any]) -> _Components:
    used: _Components = {}
    waiting: list[Any] = list(operations)

    def note(section: str, name: str) -> str:
        if (section, name) not in used:
            used[section, name] = components.get(section, {}).get(name, {})
            waiting.append(used[section, name])
        return name

    while waiting:
        _rename_references(waiting.pop(), note)
    return used


def _rename_references(value: Any, rename: Callable[[str, str], str], depth: int = 0) -> Any:
    """Return a copy of `value` with renamed references, including those in a discriminator's mapping."""
    if depth > _MAX_DEPTH:
        raise ValueError("nested too deeply")
    if isinstance(value, dict):
        return {name: _rename_references(each, rename, depth + 1) for name, each in value.items()}
    if isinstance(value, list):
        return [_rename_references(each, rename, depth + 1) for each in value]
    if isinstance(value, str) and (found := _REFERENCE.fullmatch(value)):
        return f"#/components/{found[1]}/{rename(found[1], found[2])}{found[3]}"
    return value
