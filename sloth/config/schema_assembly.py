"""Builds the JSON Schema of a spec from `schema/cluster.json` and the plugins."""

from __future__ import annotations

import copy
import json
from collections.abc import Iterable, Mapping
from functools import cache
from importlib.resources import files
from typing import Any

from sloth import registry
from sloth.addon_manager.definition import APP, POSTGRES, TEMPLATES, load_addon, read_template
from sloth.versions.load_release_data import version_data

Schema = dict[str, Any]
DEFAULT_PROVIDER = "local"
_MERGED_KEYWORDS = {
    "type",
    "properties",
    "required",
    "additionalProperties",
    "title",
    "description",
    "$schema",
    "$defs",
    "default",
    "examples",
}


@cache
def _read_core_schema_text() -> str:
    return files("sloth.config").joinpath("schema/cluster.json").read_text("utf-8")


def load_core_schema() -> Schema:
    """A fresh copy of the schema without any plugin."""
    document: Schema = json.loads(_read_core_schema_text())
    version_schema(document)["default"] = version_data().default_minor
    return document


@cache
def read_kubernetes_fields() -> Mapping[str, Any]:
    """Return the fields of `spec.kubernetes` that every distribution has. The result is shared and must not be changed."""
    fields: Schema = json.loads(_read_core_schema_text())["properties"]["spec"]["properties"]["kubernetes"]["properties"]
    return fields


def version_schema(document: Schema) -> Schema:
    """Return the part of the schema that describes `spec.kubernetes.version`."""
    part: Schema = document["properties"]["spec"]["properties"]["kubernetes"]["properties"]["version"]
    return part


def assemble_schema(providers: Iterable[str], distributions: Iterable[str], addons: Iterable[str] = ()) -> Schema:
    """Build the spec's schema with the fields of these plugins. Other plugins appear only by name, and are not imported."""
    document = load_core_schema()
    _add_addon_schemas(document["$defs"]["addon"], addons)
    pool = document["$defs"]["pool"]
    spec = document["properties"]["spec"]["properties"]
    _set_enum(pool["properties"]["provider"], registry.names("providers"))
    _set_enum(spec["kubernetes"]["properties"]["distribution"], registry.names("distributions"))
    spec["providers"]["properties"] = {name: {"type": "object"} for name in registry.names("providers")}
    branches = []
    for name in providers:
        declared = registry.provider(name).options_schema()
        spec["providers"]["properties"][name] = _build_provider_schema(name, declared, document)
        branches.append(_build_provider_branch(name, _build_pool_schema(pool, declared, document)))
    document["$defs"]["pool"] = _build_pool_dispatch_schema(pool, branches)
    for name in distributions:
        _add_distribution_fields(spec["kubernetes"], registry.distribution(name).options_schema(), document)
    return document


def pool_schema(document: Schema, provider: str) -> Schema:
    """Return the schema of a pool that uses `provider`. For an unknown provider, the schema has only the common fields."""
    pool: Schema = document["$defs"]["pool"]
    for branch in pool["allOf"]:
        if provider in branch["x-provider"]:
            return dict(branch["then"])
    return dict(pool["x-common"])


def provider_pool_fields(document: Schema, provider: str) -> frozenset[str]:
    """Pool fields that only this provider has."""
    common = document["$defs"]["pool"]["x-common"]["properties"]
    return frozenset(pool_schema(document, provider)["properties"]) - frozenset(common)


def resolve_ref(document: Schema, node: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return `node` merged with the target of its `$ref`, which is always `#/$defs/NAME`. The node's own keywords win."""
    if "$ref" not in node:
        return node
    target = document["$defs"][node["$ref"].removeprefix("#/$defs/")]
    return {**resolve_ref(document, target), **{key: value for key, value in node.items() if key != "$ref"}}


def strip_internal_keywords(document: Schema) -> Schema:
    """The schema without keywords that only sloth uses."""
    if isinstance(document, dict):
        return {key: strip_internal_keywords(value) for key, value in document.items() if key not in ("x-provider", "x-common")}
    return [strip_internal_keywords(item) for item in document] if isinstance(document, list) else document


def _set_enum(node: Schema, names: Iterable[str]) -> None:
    node["enum"] = list(names)


def _add_addon_schemas(node: Schema, names: Iterable[str]) -> None:
    """Add the names of all known addons to the addon schema `node`, and the value schemas of the addons in `names`."""
    known = sorted((*registry.names("addons"), *TEMPLATES))
    _set_enum(node["then"], known)
    external = {"anyOf": [{"required": [field]} for field in ("chart", "path", "git", "oci", "use")]}
    own = {"properties": {"name": {**node["properties"]["name"], "enum": known}}}
    node["allOf"] = [{"if": {"not": {"type": "object", **external}}, "then": own}]
    for name in names:
        chosen: Schema = {"properties": {"name": {"const": name}}}
        if name in TEMPLATES:
            chosen = {"anyOf": [{**chosen, "not": external}, {"properties": {"use": {"const": name}}, "required": ["use"]}]}
        node["allOf"].append({"if": chosen, "then": {"properties": {"values": values_schema(name)}}})


def values_schema(name: str) -> Schema:
    """Return the schema of the values of an addon or template."""
    declared = read_template(name) if name in TEMPLATES else load_addon(name)
    fields = {
        key: {"$ref": "#/$defs/secret", "description": value["description"]} if key in declared.secrets() else value
        for key, value in declared.values.get("properties", {}).items()
    }
    if name == APP:
        fields["database"] = {**values_schema(POSTGRES), **fields["database"]}
    return {"description": f"Settings of `{name}`.", "type": "object", "additionalProperties": False, "properties": fields}


def _build_provider_schema(name: str, declared: Mapping[str, Any], document: Schema) -> Schema:
    options = _hoist_defs(declared.get("provider") or {}, document)
    return {
        "title": f"Provider {name}",
        "description": f"Options of provider `{name}`.",
        **options,
        "type": "object",
        "properties": options.get("properties", {}),
        "additionalProperties": False,
    }


def _build_pool_schema(common: Schema, declared: Mapping[str, Any], document: Schema) -> Schema:
    options = _hoist_defs(declared.get("pool") or {}, document)
    pool = copy.deepcopy(common)
    # A provider may describe a common field in its own words (`hosts`, `count`): the common definition stays in force.
    pool["properties"] = {**options.get("properties", {}), **pool["properties"]}
    pool["required"] = [*pool["required"], *(name for name in options.get("required", ()) if name not in pool["required"])]
    further = {key: value for key, value in options.items() if key not in _MERGED_KEYWORDS}
    if further:
        pool["allOf"] = [further]
    return pool


def _build_provider_branch(name: str, schema: Schema) -> Schema:
    chosen: Schema = {"properties": {"provider": {"const": name}}}
    if name != DEFAULT_PROVIDER:
        chosen["required"] = ["provider"]
    return {"x-provider": [name], "if": chosen, "then": schema}


def _build_pool_dispatch_schema(common: Schema, branches: list[Schema]) -> Schema:
    """Build the schema that checks each pool against its provider's schema, so that other providers' fields are rejected."""
    return {
        "type": "object",
        "title": common["title"],
        "description": common["description"],
        "properties": {"provider": common["properties"]["provider"]},
        "required": common["required"],
        "allOf": branches,
        "examples": common["examples"],
        "x-common": common,
    }


def _add_distribution_fields(kubernetes: Schema, options: Mapping[str, Any], document: Schema) -> None:
    hoisted = _hoist_defs(options, document)
    kubernetes["properties"] = {**hoisted.get("properties", {}), **kubernetes["properties"]}


def _hoist_defs(options: Mapping[str, Any], document: Schema) -> Schema:
    """Return a copy of a plugin's schema, moving its `$defs` to the root of `document`, where references are resolved."""
    own: Schema = copy.deepcopy(dict(options))
    for name, definition in own.pop("$defs", {}).items():
        document["$defs"].setdefault(name, definition)
    return own
