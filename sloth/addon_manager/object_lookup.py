"""Puts objects into an addon's namespace, and finds them in the cluster."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.errors import UsageError

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.resource import Resource

CRD_KIND = "CustomResourceDefinition"
Identity = tuple[str, str, str]  # kind, namespace, name


def name_of(item: Object) -> str:
    """Return an object's name, or the name's prefix for a hook whose name the server generates."""
    return str(item["metadata"].get("name") or item["metadata"].get("generateName", ""))


def get_object_identity(item: Object) -> Identity:
    return item["kind"], item["metadata"].get("namespace", ""), name_of(item)


def get_group_and_kind(item: Object) -> tuple[str, str]:
    return item["apiVersion"].rpartition("/")[0], item["kind"]


def list_crd_kinds(objects: Sequence[Object]) -> dict[tuple[str, str], bool]:
    """Map the group and kind of each CRD among `objects` to whether the kind is namespaced."""
    from sloth.kube.applying.planned_object import read_crd_kind

    return dict(read_crd_kind(each.get("spec") or {}) for each in objects if each["kind"] == CRD_KIND)


def find_served_kinds(objects: Sequence[Object], client: Client) -> list[Resource | None]:
    """Return the API resource for each object's kind, or None if the cluster does not have the kind yet."""
    names = [f"{each['apiVersion']}/{each['kind']}" for each in objects]
    found: dict[str, Resource] = {}
    for name in dict.fromkeys(names):
        try:
            found[name] = client.resource(name)
        except UsageError:
            continue
    return [found.get(name) for name in names]


def assign_namespaces(objects: Sequence[Object], namespace: str, client: Client, coming: Sequence[Object] = ()) -> list[Object]:
    """Set `namespace` on namespaced objects that have none. Remove it from cluster-scoped objects, where charts often set it."""
    scopes = list_crd_kinds([*coming, *objects])
    found = []
    for item, kind in zip(objects, find_served_kinds(objects, client), strict=True):
        meta = {key: value for key, value in item["metadata"].items() if key != "namespace"}
        if kind.namespaced if kind else scopes.get(get_group_and_kind(item), True):
            meta["namespace"] = item["metadata"].get("namespace") or namespace
        found.append({**item, "metadata": meta})
    return found


def fetch_live_objects(objects: Sequence[Object], client: Client) -> list[Object | None]:
    """Return each object's live version from the cluster, or None. The objects must already have their namespaces."""
    targets = {
        index: (kind, item["metadata"].get("namespace", ""), item["metadata"]["name"])
        for index, (item, kind) in enumerate(zip(objects, find_served_kinds(objects, client), strict=True))
        if kind and item["metadata"].get("name")
    }
    found = dict(zip(targets, client.look_up(targets.values()), strict=True))
    return [found.get(index) for index in range(len(objects))]
