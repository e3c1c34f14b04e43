"""Reads many objects with few requests: one page of a list serves many objects of the same kind and namespace."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TypeAlias

from sloth.kube.resource import Resource
from sloth.kube.selectors_patches_and_pages import PAGE
from sloth.kube.wire import Answer, Object, Request, loads

MIN_OBJECTS_TO_LIST = 8  # objects of one kind and namespace from which on a list is cheaper than single reads
Target: TypeAlias = tuple[Resource, str, str]  # namespace, name


def groups(targets: Sequence[Target]) -> list[tuple[tuple[Resource, str], list[int]]]:
    """Group the positions of the targets by kind and namespace, and return the groups large enough for a list request."""
    found: dict[tuple[Resource, str], list[int]] = {}
    for at, (resource, namespace, _) in enumerate(targets):
        found.setdefault((resource, namespace), []).append(at)
    return [(key, positions) for key, positions in found.items() if len(positions) >= MIN_OBJECTS_TO_LIST]


def build_page_request(resource: Resource, namespace: str) -> Request:
    """The request for one page of a list."""
    return Request("GET", resource.path(namespace), (("limit", str(PAGE)),), what=resource.words("list", namespace))


def find_targets_on_page(
    targets: Sequence[Target], positions: Sequence[int], resource: Resource, answer: Answer
) -> dict[int, Object | None]:
    """Return the targets found on the page by position; absent ones are None if the list is complete. Empty if refused."""
    if answer.status >= 400:
        return {}  # who may not list may still read by name
    listing = loads(answer.body)
    head = {"apiVersion": resource.api_version, "kind": resource.kind}
    by_name = {item["metadata"]["name"]: {**head, **item} for item in listing.get("items") or ()}
    whole = not (listing.get("metadata") or {}).get("continue")
    return {at: by_name.get(targets[at][2]) for at in positions if whole or targets[at][2] in by_name}
