"""Defines the building blocks of API requests (selectors, patch types) and the pages of lists."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Literal, Protocol, TypeAlias

import msgspec

from sloth.errors import KubernetesError, UsageError
from sloth.kube.resource import EVERYWHERE, Resource
from sloth.kube.wire import JSON_PATCH, MERGE_PATCH, STRATEGIC_PATCH, Object

if TYPE_CHECKING:
    from collections.abc import Sequence

PAGE = 500
Selector: TypeAlias = str | Mapping[str, Any]
"""`app=web,tier!=db`, `{"app": "web"}`, or the `spec.selector` of a workload."""
PatchKind = Literal["merge", "json", "strategic"]
Propagation = Literal["Background", "Foreground", "Orphan"]
PATCHES: Mapping[str, str] = {"merge": MERGE_PATCH, "json": JSON_PATCH, "strategic": STRATEGIC_PATCH}


class Select(msgspec.Struct, frozen=True):
    """A label selector and a field selector in the API's syntax (`app=web,tier!=db`, `status.phase=Running`)."""

    labels: Selector = ""
    fields: Selector = ""

    def query(self, limit: int = 0, token: str = "") -> list[tuple[str, str]]:
        """Return the selectors as query parameters, together with the paging parameters."""
        labels, fields = (
            each if isinstance(each, str) else _format_selector_mapping(each) for each in (self.labels, self.fields)
        )
        words = (("labelSelector", labels), ("fieldSelector", fields), ("limit", str(limit or "")), ("continue", token))
        return [(key, value) for key, value in words if value]


def format_label_selector(selector: Object) -> str:
    """Format a LabelSelector as a query string: `app=web,tier in (a,b)`."""
    words = [f"{key}={value}" for key, value in (selector.get("matchLabels") or {}).items()]
    for each in selector.get("matchExpressions") or ():
        key, operator, values = each.get("key", ""), each.get("operator", ""), ",".join(each.get("values") or ())
        words.append(
            {"In": f"{key} in ({values})", "NotIn": f"{key} notin ({values})", "Exists": key, "DoesNotExist": f"!{key}"}[operator]
        )
    return ",".join(words)


def _format_selector_mapping(selector: Mapping[str, Any]) -> str:
    structured = any(not isinstance(selector.get(key, ""), str) for key in ("matchLabels", "matchExpressions"))
    return format_label_selector(dict(selector) if structured else {"matchLabels": selector})


EVERY = Select()


class Page(msgspec.Struct):
    """One page of a list. `token` requests the next page. `left` is the number of remaining items, if the server reports it."""

    items: list[Object]
    version: str = ""
    token: str = ""
    left: int = 0
    document: Object = msgspec.field(default_factory=dict)


def parse_list_page(found: Object) -> Page:
    """Convert a list response to a `Page`, and add the kind and version that the server omits from the items."""
    meta, items = split_list_response(found)
    set_item_kinds(found, items)
    return Page(items, meta.get("resourceVersion", ""), meta.get("continue", ""), meta.get("remainingItemCount", 0), found)


def split_list_response(found: Object) -> tuple[Object, list[Object]]:
    """Return the metadata and items of a list response. Raises KubernetesError if they do not have the API's format."""
    meta, items = found.get("metadata") or {}, found.get("items") or []
    if (
        not isinstance(meta, dict)
        or not isinstance(items, list)
        or not all(isinstance(item, dict) and isinstance(item.get("metadata", {}), dict) for item in items)
    ):
        raise KubernetesError(
            "kube/not-an-api",
            "the response is not a list of the Kubernetes API",
            detail="`metadata`, `items` or an item has the wrong type",
            hint="check the address (`server`) in the kubeconfig",
        )
    return meta, items


def set_item_kinds(found: Object, items: Sequence[Object]) -> None:
    """Give each item of a list its apiVersion and kind."""
    if str(found.get("kind", "")).endswith("List"):
        head = {"apiVersion": found.get("apiVersion", ""), "kind": found["kind"].removesuffix("List")}
        for item in items:
            for key, value in head.items():
                item.setdefault(key, value)


class _NamespaceResolver(Protocol):
    """A client that can resolve the namespace for a resource."""

    def place(self, resource: Resource, namespace: str | None = None) -> Any: ...


def resolve_single_namespace(client: _NamespaceResolver, resource: Resource, namespace: str | None) -> str:
    """Return the namespace of a single object. Raises UsageError for `*`."""
    resolved: str = client.place(resource, namespace)
    if resolved == EVERYWHERE:
        raise UsageError("kube/no-namespace", f"a {resource.kind} needs a namespace", hint="--namespace NAME")
    return resolved


def find_replaced_lists(patch: Any, path: str = "") -> list[str]:
    """Return the paths of lists of named items, such as containers, which a merge patch replaces and a strategic one merges."""
    if isinstance(patch, list):
        return [path] if any(isinstance(each, dict) and "name" in each for each in patch) else []
    fields = patch.items() if isinstance(patch, dict) else ()
    return [found for key, value in fields for found in find_replaced_lists(value, f"{path}.{key}".lstrip("."))]


def named(name: str) -> str:
    """Return `name` unchanged. Raises UsageError if the name is empty."""
    if not name:
        raise UsageError("kube/no-object", "an object needs a name here", hint="add `metadata.name`")
    return name
