"""Label selectors as people write them (`app=web,tier!=db,env in (a,b),!old`), for objects that no server selects.

The grammar is that of apimachinery, pkg/labels/selector.go.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

from sloth.errors import UsageError

_TERM = re.compile(r"\s*(!?)\s*([\w./-]+)\s*(?:(==?|!=|\s(?:not)?in(?=[\s(]))\s*(?:\(([^()]*)\)|([\w.-]*)))?\s*")


def selected(labels: Mapping[str, str], selector: str) -> bool:
    """Whether the selector takes these labels; an empty one takes all. Raises UsageError."""
    return all(_takes(term, labels) for term in re.split(r",(?![^(]*\))", selector) if term.strip() or selector.strip())


def _takes(term: str, labels: Mapping[str, str]) -> bool:
    found = _TERM.fullmatch(term)
    absent, key, operator, several, value = found.groups() if found else ("", "", "", None, None)
    operator = (operator or "").strip()
    if not found or (absent and operator) or (several is not None) != (operator in ("in", "notin")):
        raise UsageError("kube/selector", f"`{term.strip()}` is not a valid label selector", hint="-l 'app=web,tier!=db'")
    if not operator:
        return (key in labels) != bool(absent)
    values = [each.strip() for each in (several or value or "").split(",")]
    return (labels.get(key) in values) != (operator in ("!=", "notin"))
