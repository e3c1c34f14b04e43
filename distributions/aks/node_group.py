"""Distinguishes the resources that AKS created in the node resource group from the resources that others added."""

from __future__ import annotations

import re
from collections.abc import Mapping

from sloth.api import CLUSTER_TAG

# Those that AKS creates in its own network, as public exports of node resource groups show them.
SUBNETS = frozenset({"aks-subnet", "aks-appgateway", "aks-virtualkubelet", "aks-apiserver-subnet"})
_ADDONS = "aciconnectorlinux|azurekeyvaultsecretsprovider|azurepolicy|ingressapplicationgateway|omsagent|webapprouting"


def is_created_by_aks(cluster: str, kind: str, name: str, tags: Mapping[str, str]) -> bool:
    """Return whether AKS created the resource as a part of the cluster. No such resource holds data.

    AKS copies the cluster's tags to the resources that it creates (azure-aks-docs, use-tags.md). The tags alone prove nothing,
    because the resource group has the same tags and a policy may copy them to every resource in the group.
    """
    kind = kind.lower()
    tags = {key.lower(): value for key, value in tags.items()}
    if kind == "microsoft.compute/virtualmachinescalesets":
        pool = tags.get("aks-managed-poolname")
        return bool(pool) and (name.startswith(f"aks-{pool}-") or name == f"aks{pool}")  # Linux, Windows
    if kind == "microsoft.network/publicipaddresses":
        # Users keep the address of a Service by removing this tag (cloud-provider-azure, serviceOwnsPublicIP).
        of_service = bool(tags.get("k8s-azure-service")) and tags.get("k8s-azure-cluster-name") == "kubernetes"
        return of_service or "aks-managed-type" in tags
    if kind == "microsoft.network/loadbalancers":
        return name in ("kubernetes", "kubernetes-internal")  # the cluster's controller takes these, whatever their tags
    pattern = {
        "microsoft.network/virtualnetworks": r"aks-vnet-\d{8}",
        "microsoft.network/networksecuritygroups": r"aks-(agentpool|appgateway|virtualkubelet)-\d{8}-nsg",
        "microsoft.network/routetables": r"aks-agentpool-\d{8}-routetable",
        "microsoft.managedidentity/userassignedidentities": rf"{re.escape(cluster)}-agentpool|({_ADDONS})-{re.escape(cluster)}",
    }.get(kind)
    return bool(pattern and re.fullmatch(pattern, name)) and tags.get(CLUSTER_TAG) == cluster
