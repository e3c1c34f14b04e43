"""Decodes the objects of a list page on demand, because raw JSON needs a fifth of the memory that dicts need."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import msgspec

from sloth.kube.selectors_patches_and_pages import set_item_kinds, split_list_response
from sloth.kube.wire import Answer, Object, loads


class _List(msgspec.Struct):
    apiVersion: str = ""
    kind: str = ""
    metadata: dict[str, Any] | None = None
    items: list[msgspec.Raw] | None = None


_DECODER = msgspec.json.Decoder(_List)


def decode_page_lazily(answer: Answer) -> tuple[str, Iterator[Object]]:
    """Return the list's continue token and a single-use iterator over the page's objects, each with its apiVersion and kind.

    Raises KubernetesError here, or where an object is taken that has not the form of the API.
    """
    found = loads(answer.body, _DECODER)
    return str((found.metadata or {}).get("continue") or ""), _decode_items(found)


def _decode_items(found: _List) -> Iterator[Object]:
    what = {"apiVersion": found.apiVersion, "kind": found.kind}
    for raw in found.items or ():
        item = loads(raw)
        split_list_response({"items": [item]})
        set_item_kinds(what, [item])
        yield item
