"""Builds the discovery documents that list the fake API server's kinds (kubernetes.io, "Kubernetes API Concepts")."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from sloth.kube.resource import Resource

AGGREGATED = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
_VERBS = ["create", "delete", "get", "list", "patch", "update", "watch"]
_SCALE = {"scale": ("autoscaling", "v1", "Scale", ["get", "patch", "update"])}
# Parts of objects, for which kubectl looks before it scales or evicts.
_SUBRESOURCES = {
    **dict.fromkeys(("deployments", "replicasets", "statefulsets", "replicationcontrollers"), _SCALE),
    "pods": {"eviction": ("policy", "v1", "Eviction", ["create"]), "log": ("", "v1", "Pod", ["get"])},
}
_Versions = dict[str, dict[str, list[Resource]]]


def _group_by_api_version(resources: Iterable[Resource], *, core: bool) -> _Versions:
    """Group the core or the non-core resources by API group and version."""
    found: _Versions = {}
    for each in resources:
        if core == (not each.group):
            found.setdefault(each.group, {}).setdefault(each.version, []).append(each)
    return found


def build_aggregated_discovery(resources: Iterable[Resource], *, core: bool) -> dict[str, Any]:
    """Return the aggregated discovery document, which describes all of `/api` or all of `/apis`."""
    items = [
        {"metadata": {"name": group}, "versions": [_describe_version(version, found) for version, found in versions.items()]}
        for group, versions in _group_by_api_version(resources, core=core).items()
    ]
    return {"kind": "APIGroupDiscoveryList", "apiVersion": "apidiscovery.k8s.io/v2", "metadata": {}, "items": items}


def _describe_version(version: str, found: Iterable[Resource]) -> dict[str, Any]:
    resources = [
        {
            "resource": each.plural,
            "responseKind": _describe_kind(each.group, each.version, each.kind),
            "scope": "Namespaced" if each.namespaced else "Cluster",
            "singularResource": each.singular,
            "verbs": list(each.verbs) or _VERBS,
            "shortNames": list(each.short),
            "categories": list(each.categories),
            "subresources": [
                {"subresource": part, "responseKind": _describe_kind(*kind), "verbs": verbs}
                for part, (*kind, verbs) in _SUBRESOURCES.get(each.full_name.removesuffix(".apps"), {}).items()
            ],
        }
        for each in found
    ]
    return {"version": version, "resources": resources}


def _describe_kind(group: str, version: str, kind: str) -> dict[str, str]:
    return {"group": group, "version": version, "kind": kind}


def list_api_groups(resources: Iterable[Resource], *, core: bool) -> dict[str, Any]:
    """Return the versions of `/api` or the groups of `/apis`, for clients that request each group separately."""
    if core:
        return {"kind": "APIVersions", "versions": ["v1"]}
    groups = []
    for group, versions in _group_by_api_version(resources, core=False).items():
        known = [{"groupVersion": f"{group}/{version}", "version": version} for version in versions]
        groups.append({"name": group, "versions": known, "preferredVersion": known[0]})
    return {"kind": "APIGroupList", "apiVersion": "v1", "groups": groups}


def list_api_resources(resources: Iterable[Resource], path: str) -> dict[str, Any] | None:
    """Return the resource list for a path such as `/api/v1` or `/apis/apps/v1`, or None for any other path."""
    prefix, _, group_version = path.strip("/").partition("/")
    found = [each for each in resources if each.api_version == group_version and prefix == ("apis" if each.group else "api")]
    if not found:
        return None
    listed: list[dict[str, Any]] = []
    for each in found:
        head = {"namespaced": each.namespaced, "verbs": list(each.verbs) or _VERBS}
        more = {"shortNames": list(each.short), "categories": list(each.categories)}
        listed.append({"name": each.plural, "singularName": each.singular, "kind": each.kind, **head, **more})
        for part, (*kind, verbs) in _SUBRESOURCES.get(each.full_name.removesuffix(".apps"), {}).items():
            listed.append({"name": f"{each.plural}/{part}", "singularName": "", **head, **_describe_kind(*kind), "verbs": verbs})
    return {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": group_version, "resources": listed}
