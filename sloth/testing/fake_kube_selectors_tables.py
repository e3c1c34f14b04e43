"""Selectors and tables of the fake API server."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import Any

from sloth.kube.workloads import jsonpath_template_renderer
from sloth.kube.workloads.times import format_age

_TERM = re.compile(r"^(!?)([\w./-]+)\s*(?:(=|==|!=|\s+in\s+|\s+notin\s+)\s*(?:\(([^)]*)\)|([\w.-]*)))?$")


_PARTIAL = {"kind": "PartialObjectMetadata", "apiVersion": "meta.k8s.io/v1"}


def matches_selectors(item: Mapping[str, Any], query: Mapping[str, str]) -> bool:
    """Return whether the object matches the label and field selectors of the query."""
    labels = item["metadata"].get("labels") or {}
    return all(_matches_label_term(term, labels) for term in _split_selector(query.get("labelSelector", ""))) and all(
        _matches_field_term(item, term) for term in _split_selector(query.get("fieldSelector", ""))
    )


def _split_selector(text: str) -> list[str]:
    return [term.strip() for term in re.split(r",(?![^(]*\))", text) if term.strip()]


def _matches_label_term(term: str, labels: Mapping[str, str]) -> bool:
    found = _TERM.match(term)
    if not found:
        return False
    absent, key, operator, several, value = found.groups()
    if not operator:
        return (key in labels) != bool(absent)
    values = {each.strip() for each in (several if several is not None else value).split(",")}
    inside = labels.get(key) in values
    return not inside if operator.strip() in ("!=", "notin") else inside


def _matches_field_term(item: Mapping[str, Any], term: str) -> bool:
    key, operator, value = re.split(r"(!=|==?)", term, maxsplit=1)
    found: Any = item
    for part in key.split("."):
        found = found.get(part, "") if isinstance(found, Mapping) else ""
    return (str(found) == value) == (operator != "!=")


def build_table(
    printed: Sequence[Mapping[str, Any]], items: Sequence[Mapping[str, Any]], include: str = "Metadata", *, head: bool = True
) -> dict[str, Any]:
    """Build the Table for `items`, with the name and either a custom kind's `printed` columns or the creation time.

    `include`: what of the objects comes with the rows. Source: apiextensions-apiserver, customresource/tableconvertor.
    """
    own = [{"name": each["name"], "type": each["type"], "priority": each.get("priority", 0)} for each in printed]
    columns = [
        {"name": "Name", "type": "string", "format": "name", "priority": 0},
        *(own or [{"name": "Created At", "type": "date", "priority": 0}]),
    ]

    def fill(item: Mapping[str, Any]) -> list[Any]:
        return [
            item["metadata"]["name"],
            *([_read_cell(each, item) for each in printed] or [item["metadata"]["creationTimestamp"]]),
        ]

    return {
        "kind": "Table",
        "apiVersion": "meta.k8s.io/v1",
        "metadata": {},
        "columnDefinitions": columns if head else None,
        "rows": [{"cells": fill(item), **_build_row_object(item, include)} for item in items],
    }


def _read_cell(column: Mapping[str, Any], item: Mapping[str, Any]) -> Any:
    found = next(
        iter(
            json.loads(
                jsonpath_template_renderer.render(
                    jsonpath_template_renderer.parse_relaxed_path(column["jsonPath"]), item, as_json=True
                )
            )
        ),
        None,
    )
    return format_age(found, datetime.now(UTC)) if found and column["type"] == "date" else found


def _build_row_object(item: Mapping[str, Any], include: str) -> dict[str, Any]:
    if include == "None":
        return {}
    return {"object": item if include == "Object" else {**_PARTIAL, "metadata": item["metadata"]}}
