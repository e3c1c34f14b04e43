"""The `aks` distribution, which runs clusters on Azure Kubernetes Service."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from ipaddress import ip_network
from typing import Any

from sloth.api import SUPPORT_FIELD, ClusterSpec, Fee, Managed, SlothError, not_possible, source_problems

from .maintenance import check_maintenance

SYSTEM = "system"
_FEES = {"free": 0.0, "standard": 0.10, "premium": 0.60}
_RESERVED = ("169.254.0.0/16", "172.30.0.0/15", "192.0.2.0/24")  # azure-aks-docs, concepts-network-cni-overview.md
_TIER = {
    "type": "string",
    "title": "Tier",
    "description": "Pricing tier of the control plane; `free` has no uptime guarantee (AKS only). "
    "Default: `standard`, or `premium` with `support: extended`.",
    "enum": [*_FEES],
    "examples": ["free"],
}
_IDENTITY = {
    "type": "string",
    "title": "Identity of the cluster",
    "description": "An existing user-assigned identity for the control plane (AKS only). Required in an existing network.",
    "pattern": r"^/subscriptions/[^/]+/resource[Gg]roups/[^/]+/providers/Microsoft\.ManagedIdentity/userAssignedIdentities/.+$",
    "x-rule": "the resource id of a user-assigned identity",
    "examples": ["/subscriptions/ID/resourceGroups/iam/providers/Microsoft.ManagedIdentity/userAssignedIdentities/shop"],
}


def get_pricing_tier(settings: Mapping[str, Any]) -> str:
    """Return the pricing tier. The default is `premium` with extended support, which requires that tier."""
    return str(settings.get("tier") or ("premium" if settings.get("support") == "extended" else "standard"))


class Aks(Managed):
    """Manages an AKS cluster in a resource group. AKS creates the network and the machines in a second resource group."""

    name, provider, title = "aks", "azure", "Azure AKS"
    cluster_type = "azure:containerservice/kubernetesCluster:KubernetesCluster"
    pool_type = "azure:containerservice/kubernetesClusterNodePool:KubernetesClusterNodePool"
    fields = {
        "location": "spec.providers.azure.location",
        "networkProfile.podCidr": "spec.network.pods",
        "networkProfile.serviceCidr": "spec.network.services",
        "networkProfile.dnsServiceIp": "spec.network.services",
    }
    inner_pool = SYSTEM
    closes_nodes = False
    drivers = ("file.csi.azure.com",)  # this driver's storage accounts are also in the node resource group
    has_snapshots = True
    keeps_snapshots = False  # the driver stores them in the node resource group
    pools_first = False  # AKS drains a pool that is deleted separately, and a disruption budget could block the drain
    reserved_labels = (*Managed.reserved_labels, "kubernetes.azure.com")  # azure-aks-docs, use-labels.md
    included = ("network-policy", "metrics-server")
    patience = 6 * 3600.0  # A pool upgrade takes up to ten drains, but by default the Pulumi plugin times out after an hour.
    faults = (
        (r"MissingSubscriptionRegistration", "credentials", "az provider register -n Microsoft.ContainerService"),
        (r"AuthorizationFailed", "credentials", "give the service principal the role of docs/clouds/aks.md"),
        (r"(operation|Operation)\b.{0,80}in.progress|in.progress .{0,60}operation|EtagMismatch", "busy", ""),
    )
    example = {"size": "Standard_D4s_v5", "location": "westeurope", "count": 2}

    def options_schema(self) -> Mapping[str, Any]:
        return {"type": "object", "properties": {"support": SUPPORT_FIELD, "tier": _TIER, "identity": _IDENTITY}}

    def fee(self, spec: ClusterSpec) -> Fee:
        return Fee(standard=_FEES[get_pricing_tier(spec.kubernetes.options)], extended=_FEES["premium"])

    def check(self, spec: ClusterSpec) -> Sequence[SlothError]:
        return [*source_problems(spec, self.title, 200), *_check_settings(spec), *_check_pools(spec)]


def _check_settings(spec: ClusterSpec) -> Iterator[SlothError]:
    if spec.maintenance:
        yield from check_maintenance(spec.maintenance)
    settings = spec.kubernetes.options
    if settings.get("support") == "extended" and get_pricing_tier(settings) != "premium":
        yield not_possible("spec.kubernetes.tier", "AKS has extended support only in the premium tier", "set tier: premium")
    options = spec.providers.get("azure", {})
    if options.get("existing") and not settings.get("identity"):
        text = "in an existing network, AKS needs an identity that is Network Contributor of the subnet"
        yield not_possible("spec.providers.azure.existing", text, "set spec.kubernetes.identity")
    chosen_by_aks = {**({} if options.get("existing") else {"network": None}), "diskType": "StandardSSD_LRS"}
    for option, default in chosen_by_aks.items():
        if options.get(option, default) != default:
            where = f"spec.providers.azure.{option}"
            yield not_possible(where, f"AKS chooses the nodes' {option} itself", f"remove {where}")
    if int(spec.network.services.rpartition("/")[2]) <= 12:
        yield not_possible("spec.network.services", "AKS needs a network smaller than /12 for Services", "use 10.43.0.0/16")
    for field in ("pods", "services"):
        cidr, usual = getattr(spec.network, field), getattr(type(spec.network)(), field)
        if taken := [each for each in _RESERVED if ip_network(each).overlaps(ip_network(cidr, strict=False))]:
            yield not_possible(f"spec.network.{field}", f"{cidr} overlaps {taken[0]}, which AKS reserves", f"use {usual}")


def _check_pools(spec: ClusterSpec) -> Iterator[SlothError]:
    for pool in spec.pools:
        where = f"spec.pools[{pool.name}]"
        if not re.fullmatch(r"[a-z][a-z0-9]{0,10}", pool.name):
            text = f"AKS does not allow the pool name {pool.name}: use at most 11 letters and digits, a letter first"
            yield not_possible(f"{where}.name", text, "rename the pool")
        if pool.name != SYSTEM:
            continue
        for field, wrong in {"taints": pool.taints, "spot": pool.options.get("spot")}.items():
            if wrong:
                text = f"the pool {SYSTEM} runs AKS's own pods, so it cannot have {field}"
                yield not_possible(f"{where}.{field}", text, f"add another pool with {field}")
        if pool.count < 1:
            yield not_possible(f"{where}.count", f"the pool {SYSTEM} needs a node for AKS's own pods", "set count: 2")


PLUGIN = Aks()
