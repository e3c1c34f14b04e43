"""Decodes the objects of a list page on demand, because raw JSON needs a fifth of the memory that dicts need."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import msgspec

from sloth.kube.api import members, name_kinds
from sloth.kube.wire import Answer, Object, loads


class _List(msgspec.Struct):
    apiVersion: str = ""
    kind: str = ""
    metadata: dict[str, Any] | None = None
    items: list[msgspec.Raw] | None = None


_DECODER = msgspec.json.Decoder(_List)


def lazy_list(answer: Answer) -> tuple[str, Iterator[Object]]:
    """Return the list's continue token and a single-use iterator over the page's objects, each with its apiVersion and kind.

    Raises KubernetesError here, or where an object is taken that has not the form of the API.
    """
    found = loads(answer.body, _DECODER)
    return str((found.metadata or {}).get("continue") or ""), _each(found)


def _each(found: _List) -> Iterator[Object]:
    what = {"apiVersion": found.apiVersion, "kind": found.kind}
    for raw in found.items or ():
        item = loads(raw)
        members({"items": [item]})
        name_kinds(what, [item])
        yield item
