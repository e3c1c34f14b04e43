"""Fills in the defaults of a spec: the defaults in the schema, and a few that depend on other fields."""

from __future__ import annotations

import copy
from collections.abc import Mapping
from typing import Any

from sloth.config.schema_assembly import DEFAULT_PROVIDER, Schema, pool_schema, resolve_ref
from sloth.config.yaml_tree_with_positions import Path


def fill_spec_defaults(document: Schema, given: dict[str, Any]) -> frozenset[Path]:
    """Complete a valid spec in place. Returns the paths that were filled in."""
    filled: set[Path] = set()
    _fill_defaults(document, document, given, (), filled)
    spec = given["spec"]
    for index, pool in enumerate(spec["pools"]):
        path: Path = ("spec", "pools", index)
        _fill_defaults(document, pool_schema(document, str(pool.get("provider", DEFAULT_PROVIDER))), pool, path, filled)
        if "count" not in pool:
            pool["count"] = len(pool["hosts"]) if pool.get("hosts") else pool.get("autoscale", {}).get("min", 1)
            filled.add((*path, "count"))
        _add_provider_defaults(document, pool["provider"], spec["providers"], filled)
    return frozenset(filled)


def fill_schema_defaults(document: Schema, given: dict[str, Any]) -> None:
    """Fill in the defaults of the schema `document` in place, for valid data that is not a spec."""
    _fill_defaults(document, document, given, (), set())


def _add_provider_defaults(document: Schema, name: str, providers: dict[str, Any], filled: set[Path]) -> None:
    """Add an entry for every provider in use, so that plugins find their defaults there."""
    schema = document["properties"]["spec"]["properties"]["providers"]["properties"].get(name)
    if schema is not None and name not in providers:
        providers[name] = {}
        filled.add(("spec", "providers", name))
        _fill_defaults(document, schema, providers[name], ("spec", "providers", name), filled)


def _fill_defaults(document: Schema, schema: Mapping[str, Any], value: Any, path: Path, filled: set[Path]) -> None:
    schema = resolve_ref(document, schema)
    if isinstance(value, dict):
        for name, declared in schema.get("properties", {}).items():
            child = resolve_ref(document, declared)
            if name not in value and "default" in child:
                value[name] = copy.deepcopy(child["default"])
                filled.add((*path, name))
            if name in value:
                _fill_defaults(document, child, value[name], (*path, name), filled)
    elif isinstance(value, list) and "items" in schema:
        for index, item in enumerate(value):
            _fill_defaults(document, schema["items"], item, (*path, index), filled)
