"""Whole objects as text: names, JSON and YAML. Pure functions."""

from __future__ import annotations

import json
from collections.abc import Iterable, Sequence

from sloth.files.yaml_text import yaml_text
from sloth.kube.plain_table import cell
from sloth.kube.resource import Resource
from sloth.kube.wire import Object


def names(resource: Resource, items: Iterable[Object]) -> str:
    """`pod/web`, one a line."""
    word = (resource.singular or resource.kind.lower()) + (f".{resource.group}" if resource.group else "")
    return "\n".join(f"{word}/{cell(item['metadata']['name'])}" for item in items)


def documents(items: Sequence[Object], form: str, *, single: bool) -> str:
    """One object, or a List of several, as `json` or `yaml`."""
    whole: Object = items[0] if single and len(items) == 1 else {"apiVersion": "v1", "kind": "List", "items": list(items)}
    if form == "json":
        return json.dumps(whole, indent=2, ensure_ascii=False)
    return yaml_text(whole, width=1000)


def without_managers(item: Object) -> Object:
    """The object without `managedFields`, which no person asked for."""
    meta = {key: value for key, value in (item.get("metadata") or {}).items() if key != "managedFields"}
    return {**item, "metadata": meta}
