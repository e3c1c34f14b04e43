"""Converts the AKS resources to Crossplane managed resources of provider-upjet-azure v2.7."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any

from sloth.api import ConfigError, CrossplaneKind, Declared, ManagedPlan

_AKS = "containerservice.azure.m.upbound.io"
KINDS = {
    "azure:core/resourceGroup:ResourceGroup": CrossplaneKind("azure.m.upbound.io", "ResourceGroup", "name"),
    "azure:containerservice/kubernetesCluster:KubernetesCluster": CrossplaneKind(_AKS, "KubernetesCluster", "name"),
    "azure:containerservice/kubernetesClusterNodePool:KubernetesClusterNodePool": CrossplaneKind(
        _AKS, "KubernetesClusterNodePool", "name"
    ),
}


def answer(plan: ManagedPlan, token: str) -> Mapping[str, Any]:
    """Reject a cloud lookup during an export. The program looks up only an existing subnet. Always raises ConfigError."""
    text = "the export cannot look up an existing subnet"
    raise ConfigError("export/incomplete", text, where="spec.providers.azure.existing", hint="export without `existing`")


def convert(plan: ManagedPlan, region: str, resource: Declared) -> Iterator[Declared]:
    """Convert a resource for Crossplane, where the properties have the same names.

    The node count of an autoscaled `system` pool is pinned, because the provider rejects any other count.
    """
    scales = resource.properties.get("defaultNodePool", {}).get("autoScalingEnabled")
    yield replace(resource, pinned=(*resource.pinned, "defaultNodePool.nodeCount")) if scales else resource
