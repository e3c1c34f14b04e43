"""Converts a managed cluster to Crossplane's managed resources, from the Pulumi program that `sloth up` would run."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass, fields
from functools import partial
from typing import Any

from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.crossplane_export_protocol import CrossplaneKind, Declared, Output
from sloth.contracts.managed_service_plugin_base import Managed
from sloth.model.cloud_plugin_types import CLUSTER_TAG
from sloth.model.managed_cluster_types import ManagedPlan
from sloth.pulumi.list_resources_with_mocks import list_declared_resources

Object = dict[str, Any]
EXTERNAL_NAME = "crossplane.io/external-name"


@dataclass(frozen=True, kw_only=True)
class _Untagged(ManagedPlan):
    """A plan without the cluster's tag. sloth treats a resource with that tag as its own, and `down` would delete it."""

    def tags(self, node: str = "") -> dict[str, str]:
        return dict(self.labels)


def build_managed_resources(service: Managed, cloud: Cloud, plan: ManagedPlan, *, observe: bool = False) -> dict[str, Object]:
    """Return the managed resources by logical name. With `observe`, return only those that Crossplane can find by name.

    Raises ConfigError, UsageError.
    """
    plugin, region = service.crossplane(), cloud.region(plan.location)
    plan = _Untagged(**{field.name: getattr(plan, field.name) for field in fields(plan)})
    declared = list_declared_resources(partial(service.declare, cloud, plan), partial(plugin.answer, plan))
    resources = [part for each in declared for part in plugin.convert(plan, region, each)]
    resources = [each for each in resources if plugin.KINDS[each.token].name or not observe]
    names = {each.name: _object_name(plan.cluster, each.name) for each in resources}
    return {
        each.name: _build_resource_object(each, plugin.KINDS[each.token], names, plan.cluster, observe=observe)
        for each in resources
    }


def _object_name(cluster: str, logical: str) -> str:
    return cluster if logical == "cluster" else re.sub(r"[^a-z0-9]+", "-", f"{cluster}-{logical}".lower())


def _build_resource_object(
    resource: Declared, kind: CrossplaneKind, names: Mapping[str, str], cluster: str, *, observe: bool
) -> Object:
    properties = {key: value for key, value in resource.properties.items() if value != f"{CLUSTER_TAG}={cluster}"}
    metadata: Object = {"name": names[resource.name]}
    if kind.name:
        metadata["annotations"] = {EXTERNAL_NAME: properties.pop(kind.name)}
    lasting, initial = _split_pinned_properties(properties, () if observe else resource.pinned)
    spec: Object = {"managementPolicies": ["Observe"]} if observe else {}
    if resource.pinned and kind.name and not observe:
        # Without LateInitialize, which would copy what is pinned from the cloud to `forProvider`, and so enforce it.
        spec["managementPolicies"] = ["Observe", "Create", "Update", "Delete"]
    spec["forProvider"] = _with_references(lasting, names)
    if initial:
        spec["initProvider"] = _with_references(initial, names)
    return {"apiVersion": f"{kind.group}/{kind.version}", "kind": kind.kind, "metadata": metadata, "spec": spec}


def _split_pinned_properties(properties: Mapping[str, Any], pinned: Collection[str]) -> tuple[Object, Object]:
    """Split properties into those that Crossplane keeps as declared, and those that it uses only to create the resource."""
    lasting: Object = {}
    initial: Object = {}
    for key, value in properties.items():
        below = [path.removeprefix(f"{key}.") for path in pinned if path.startswith(f"{key}.")]
        if key in pinned and not _has_output(value):  # references are resolved for `forProvider` in any case
            initial[key] = value
        elif below:
            lasting[key], inner = _split_pinned_properties(value, below)
            initial |= {key: inner} if inner else {}
        else:
            lasting[key] = value
    return lasting, initial


def _has_output(value: Any) -> bool:
    return isinstance(value, Output) or (isinstance(value, list) and any(map(_has_output, value)))


def _with_references(properties: Mapping[str, Any], names: Mapping[str, str]) -> Object:
    """Replace outputs with references, such as `roleArnRef` for `roleArn` and `subnetIdRefs` for `subnetIds`.

    A reference is left out if the export lacks the resource.
    """
    result: Object = {}
    for key, value in properties.items():
        if isinstance(value, Output):
            result |= {f"{key}Ref": {"name": names[value.resource]}} if value.resource in names else {}
        elif _has_output(value):
            references = [{"name": names[each.resource]} for each in value if each.resource in names]
            result |= {f"{key.removesuffix('s')}Refs": references} if references else {}
        elif value not in ([], {}):
            result[key] = _with_references(value, names) if isinstance(value, Mapping) else value
    return result
