"""Parses label selectors (`app=web,tier!=db,env in (a,b),!old`) and evaluates them locally, without a server.

The grammar is that of apimachinery, pkg/labels/selector.go.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from sloth.errors import UsageError
from sloth.kube.workloads.object_relations import selects

_TERM = re.compile(r"\s*(!?)\s*([\w./-]+)\s*(?:(==?|!=|\s(?:not)?in(?=[\s(]))\s*(?:\(([^()]*)\)|([\w.-]*)))?\s*")


def matches_selector(labels: Mapping[str, str], selector: str) -> bool:
    """Return whether the labels match the selector. An empty selector matches everything. Raises UsageError."""
    return selects({"matchExpressions": [_parse_requirement(term)[0] for term in _split_terms(selector)]}, dict(labels))


def parse_selector(selector: str) -> dict[str, Any]:
    """The selector as a LabelSelector of the API. Raises UsageError."""
    found: dict[str, Any] = {}
    for requirement, is_equality in map(_parse_requirement, _split_terms(selector)):
        if is_equality:
            found.setdefault("matchLabels", {})[requirement["key"]] = requirement["values"][0]
        else:
            found.setdefault("matchExpressions", []).append(requirement)
    return found


def _split_terms(selector: str) -> list[str]:
    return re.split(r",(?![^(]*\))", selector) if selector.strip() else []


def _parse_requirement(term: str) -> tuple[dict[str, Any], bool]:
    """The term as an item of `matchExpressions`, and whether it is KEY=VALUE."""
    found = _TERM.fullmatch(term)
    absent, key, operator, several, value = found.groups() if found else ("", "", "", None, None)
    operator = (operator or "").strip()
    if not found or (absent and operator) or (several is not None) != (operator in ("in", "notin")):
        raise UsageError("kube/selector", f"`{term.strip()}` is not a valid label selector", hint="-l 'app=web,tier!=db'")
    if not operator:
        return {"key": key, "operator": "DoesNotExist" if absent else "Exists"}, False
    values = sorted({each.strip() for each in (several or value or "").split(",")})
    return {"key": key, "operator": "NotIn" if operator in ("!=", "notin") else "In", "values": values}, operator in ("=", "==")
