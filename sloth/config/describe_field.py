"""Describes one field of the spec from the published schema, for `sloth explain`."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Any

from sloth import registry
from sloth.config.format_validation_errors import find_similar_word, suggest_choice
from sloth.config.generate_spec_reference import describe_field_type
from sloth.config.schema_assembly import Schema, assemble_schema, resolve_ref
from sloth.errors import UsageError


def describe_field(path: str) -> dict[str, Any]:
    """Return the path, type, description, default, example and child fields of a field such as `spec.pools.count`.

    Raises UsageError.
    """
    document = assemble_schema(registry.names("providers"), registry.names("distributions"))
    words = [word for word in re.split(r"[.\[\]]+", path) if word and not word.isdecimal()]
    if words and words[0] not in document["properties"]:
        words.insert(0, "spec")
    field: Mapping[str, Any] = document
    for at, word in enumerate(words):
        inner = _child_fields(document, field)
        if word not in inner:
            above, meant = words[:at], find_similar_word(word, inner)
            raise UsageError(
                "usage/not-explained",
                f"`{'.'.join(above) or 'the spec'}` has no field `{word}`",
                detail=suggest_choice(word, list(inner)) if inner else "",
                hint=f"sloth explain {'.'.join([*above, meant] if meant else above) or 'spec'}",
            )
        field = resolve_ref(document, inner[word])
    inner = {} if field.get("x-secret") else _child_fields(document, field)
    return {
        "path": ".".join(words) or "spec",
        "type": describe_field_type(field) or "map",
        "description": field.get("description", ""),
        "default": json.dumps(field["default"], ensure_ascii=False) if "default" in field else "",
        "example": json.dumps(field["examples"][0], ensure_ascii=False) if field.get("examples") else "",
        "fields": {name: resolve_ref(document, each).get("description", "") for name, each in inner.items()},
    }


def _child_fields(document: Schema, field: Mapping[str, Any]) -> dict[str, Any]:
    """Return the fields of a map, or of the maps in a list. For a pool, the fields of all providers are included."""
    items = resolve_ref(document, field.get("items") or {})
    found = {**field.get("properties", {}), **items.get("properties", {}), **items.get("x-common", {}).get("properties", {})}
    for branch in items.get("allOf", ()):
        found = {**branch.get("then", {}).get("properties", {}), **found}
    return found
