"""Formats Kubernetes objects as JSON or YAML, with pure functions."""

from __future__ import annotations

import json
from collections.abc import Sequence

from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.kube.wire import Object


def format_documents(items: Sequence[Object], form: str, *, single: bool) -> str:
    """Format one object, or a List of several objects, as `json` or `yaml`."""
    if form == "json":
        return json.dumps(as_document(items, single=single), indent=4, ensure_ascii=False)
    return yaml_text(as_document(items, single=single), width=1000)


def as_document(items: Sequence[Object], *, single: bool) -> Object:
    """Return the object itself if a single object was named, or else a List of all objects."""
    if single and len(items) == 1:
        return items[0]
    return {"apiVersion": "v1", "kind": "List", "items": list(items), "metadata": {"resourceVersion": ""}}


def without_managed_fields(item: Object) -> Object:
    """Return the object without `managedFields`, which the user did not ask for."""
    meta = {key: value for key, value in (item.get("metadata") or {}).items() if key != "managedFields"}
    head: Object = {key: item[key] for key in ("apiVersion", "kind") if key in item}  # items of a list get them last
    return {**head, **item, "metadata": meta}
