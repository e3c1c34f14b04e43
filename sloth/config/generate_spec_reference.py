"""Generates docs/reference/spec.md from the published schema."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any

from sloth import registry
from sloth.config.format_validation_errors import format_choices
from sloth.config.schema_assembly import Schema, assemble_schema, pool_schema, provider_pool_fields, resolve_ref

_INTRODUCTION = """# The cluster spec

<!-- Generated from the schema by `make docs`: change the schema, not this page. -->

One YAML file describes one cluster. Only `metadata.name` and one pool with the role `control-plane` are required. Unknown fields
are errors; `null` means the default. `sloth config show` prints the spec with defaults, `sloth config schema` its JSON Schema.

`sloth up -f sloth.yaml -f prod.yaml` merges an overlay into the first file: maps by key, pools and a map of addons by name.
Other lists are replaced, and `null` removes a field.

Secrets are references, never values: `{env: NAME}`, `{file: PATH}`, `{command: [PROGRAM, ARGUMENT]}`,
`{vault: PATH#KEY}` or `{sops: FILE#KEY}` ([how](secret-references.md)).
"""
_KINDS = {"string": "text", "integer": "whole number", "boolean": "true or false", "object": "map", "array": "list"}


def render_spec_reference() -> str:
    """The whole page, with the fields of every plugin."""
    providers = registry.names("providers")
    document = assemble_schema(providers, registry.names("distributions"))
    return "\n".join([_INTRODUCTION, *_render_sections(document, providers)]) + "\n"


def _render_sections(document: Schema, providers: tuple[str, ...]) -> Iterator[str]:
    top = document["properties"]
    spec = top["spec"]["properties"]
    common: Mapping[str, Any] = document["$defs"]["pool"]["x-common"]
    yield from _render_section(document, "Top level", {name: top[name] for name in ("apiVersion", "kind")}, "", ())
    yield from _render_section(document, "`metadata`", top["metadata"]["properties"], "metadata.", ("name",))
    maps = [name for name, field in spec.items() if "properties" in field]
    plain = {name: field for name, field in spec.items() if name not in maps and name != "pools"}
    yield from _render_section(document, "`spec`", plain, "spec.", ())
    yield from _render_section(
        document, "`spec.pools[]`", common["properties"], "", tuple(common["required"]), text=common["description"]
    )
    hosts = document["$defs"]["host"]
    yield from _render_section(
        document, "`spec.pools[].hosts[]`", hosts["properties"], "", tuple(hosts["required"]), text=hosts["description"]
    )
    addon = document["$defs"]["addon"]
    yield from _render_section(
        document, "`spec.addons[]`", addon["properties"], "", tuple(addon["required"]), text=addon["description"]
    )
    for name in (name for name in maps if name != "providers"):
        yield from _render_section(document, f"`spec.{name}`", spec[name]["properties"], "", (), text=spec[name]["description"])
    for name in providers:
        yield from _render_provider_sections(document, name, spec["providers"]["properties"][name])


def _render_provider_sections(document: Schema, name: str, options: Mapping[str, Any]) -> Iterator[str]:
    required = tuple(options.get("required", ()))
    yield from _render_section(
        document, f"`spec.providers.{name}`", options["properties"], "", required, text=options["description"]
    )
    pool = pool_schema(document, name)
    own = {field: pool["properties"][field] for field in pool["properties"] if field in provider_pool_fields(document, name)}
    if own:
        title = f"`spec.pools[]` of provider `{name}`"
        yield from _render_section(
            document, title, own, "", tuple(pool["required"]), text="Additional fields of pools with this provider."
        )


def _render_section(
    document: Schema, title: str, fields: Mapping[str, Any], prefix: str, required: tuple[str, ...], *, text: str = ""
) -> Iterator[str]:
    yield f"\n## {title}\n"
    if text:
        yield f"{text}\n"
    if not fields:
        yield "No fields."
        return
    yield "| field | description | type | default | example |"
    yield "|---|---|---|---|---|"
    yield from _render_field_rows(document, fields, prefix, required)


def _render_field_rows(document: Schema, fields: Mapping[str, Any], prefix: str, required: tuple[str, ...]) -> Iterator[str]:
    for name, declared in fields.items():
        field = resolve_ref(document, declared)
        nested = field.get("properties") if not field.get("x-secret") else None
        if nested:
            yield from _render_field_rows(document, nested, f"{prefix}{name}.", tuple(field.get("required", ())))
            continue
        default = "required" if name in required else _format_as_code(field["default"]) if "default" in field else ""
        example = _format_as_code(field["examples"][0]) if field.get("examples") else ""
        cells = (f"`{prefix}{name}`", field.get("description", ""), describe_field_type(field), default, example)
        yield "| " + " | ".join(str(cell).replace("|", "\\|") for cell in cells) + " |"


def describe_field_type(field: Mapping[str, Any]) -> str:
    """The type of a field, in words."""
    if field.get("x-rule"):
        return str(field["x-rule"])
    if "enum" in field:
        return format_choices(field["enum"])
    kind = field.get("type", "")
    return _KINDS.get(kind, "") if isinstance(kind, str) else " or ".join(_KINDS[item] for item in kind)


def _format_as_code(value: Any) -> str:
    return f"`{json.dumps(value, ensure_ascii=False)}`"
