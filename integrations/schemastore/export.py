"""Writes the spec's schema as SchemaStore takes it: `python integrations/schemastore/export.py FOLDER`.

SchemaStore's checks (its cli.js) want draft-07, compiled by Ajv in strict mode: no unknown keywords or formats, no union types,
a `type` for every keyword that depends on one, and every required property declared.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

from sloth.config.starter_specs import list_spec_templates, render_starter_spec
from sloth.config.validate_spec import build_published_schema

Schema = dict[str, Any]
NAME = "sloth-kubernetes"
URL = f"https://json.schemastore.org/{NAME}.json"
ENTRY = {"name": NAME, "description": "Cluster spec of sloth", "fileMatch": ["sloth.yaml", "*.sloth.yaml"], "url": URL}
KEYWORDS = {
    "object": ("properties", "required", "additionalProperties", "propertyNames", "minProperties", "maxProperties"),
    "array": ("items", "minItems", "maxItems", "uniqueItems"),
    "string": ("pattern", "minLength", "maxLength"),
    "number": ("minimum", "maximum"),
}


def editor_schema() -> Schema:
    source = build_published_schema()
    definitions = {name: convert(node) for name, node in source.pop("$defs").items()}
    return convert(source) | {"$schema": "http://json-schema.org/draft-07/schema#", "$id": URL, "definitions": definitions}


def convert(source: Any, outer: str = "") -> Any:
    """One subschema. `outer` is the type that an enclosing schema already demands of the same value."""
    if not isinstance(source, dict):
        return source
    node = {key: value for key, value in source.items() if not key.startswith("x-") and key != "format"}
    kind = node["type"] if isinstance(node.get("type"), str) else outer
    _convert_children(node, kind)
    if "$ref" in node:
        node["$ref"] = node["$ref"].replace("#/$defs/", "#/definitions/")
    if "description" in node:
        node["description"] = _reference(source)
    for name in node.get("required", ()):
        node.setdefault("properties", {}).setdefault(name, {})
    if not kind:
        _split_by_type(node)
    return node


def _convert_children(node: Schema, kind: str) -> None:
    contexts = {"items": "", "additionalProperties": "", "propertyNames": "string"}
    contexts |= dict.fromkeys(("if", "then", "else", "not"), kind)
    for key, value in node.items():
        if key == "properties":
            node[key] = {name: convert(child) for name, child in value.items()}
        elif key in ("allOf", "anyOf", "oneOf"):
            node[key] = [convert(child, kind) for child in value]
        elif key in contexts:
            node[key] = convert(value, contexts[key])


def _split_by_type(node: Schema) -> None:
    own = {kind: {key: node.pop(key) for key in keys if key in node} for kind, keys in KEYWORDS.items()}
    if "type" in node:
        parts = [{"anyOf": [{"type": kind, **own.get(kind.replace("integer", "number"), {})} for kind in node.pop("type")]}]
    else:
        parts = [{"if": {"type": kind}, "then": {"type": kind, **keys}} for kind, keys in own.items() if keys]
    if parts:
        node["allOf"] = [*parts, *node.get("allOf", ())]


def _reference(node: Schema) -> str:
    """Editors show little but the description, so it gets the other columns of the reference."""
    lines = [node["description"], *([f"Value: {node['x-rule']}"] if "x-rule" in node else [])]
    if node.get("default", {}) not in ({}, []):
        lines.append(f"Default: `{json.dumps(node['default'])}`")
    return "\n\n".join(lines)


def write(folder: Path) -> None:
    """The schema, its tests and its entry for the catalog, laid out as in SchemaStore's `src` folder."""
    pragma = f"# yaml-language-server: $schema=../../schemas/json/{NAME}.json\n"
    files = {
        "catalog-entry.json": json.dumps(ENTRY, indent=2) + "\n",
        f"schemas/json/{NAME}.json": json.dumps(editor_schema(), indent=2) + "\n",
        f"negative_test/{NAME}/unknown-field.yaml": pragma + render_starter_spec("demo").replace("count:", "cuont:"),
        f"negative_test/{NAME}/unknown-addon.yaml": pragma + render_starter_spec("demo") + "  addons: [{name: nothing}]\n",
        **{f"test/{NAME}/{name}.yaml": pragma + render_starter_spec("demo", name) for name in list_spec_templates()},
    }
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, "utf-8")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: export.py FOLDER")
    write(Path(sys.argv[1]))
