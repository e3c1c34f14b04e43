"""Declares the Pulumi resources of an AKS cluster."""

from __future__ import annotations

from collections.abc import Mapping
from ipaddress import ip_network
from typing import Any

import pulumi
from pulumi_azure import containerservice, core

from sloth.api import Cloud, ManagedPlan, NodePool, api_sources, owning

from . import PLUGIN, SYSTEM, get_pricing_tier
from .maintenance import build_maintenance_properties

# All are declared, because unsetting one that somebody set in the portal would replace the pool, or the cluster.
_UPGRADES = {"max_surge": "10%", "drain_timeout_in_minutes": 30, "undrainable_node_behavior": "Schedule"}
_SPOT = "kubernetes.azure.com/scalesetpriority"  # AKS adds it as label and taint; undeclared, it would differ in every plan
_SCALING = ["autoScalingEnabled", "minCount", "maxCount"]  # with them, a pool ignores the count of the spec
# sloth declares a minor, and AKS writes the exact version there when it installs a patch.
_VERSION = "orchestratorVersion"
_TIMEOUTS = pulumi.CustomTimeouts(update=f"{PLUGIN.patience:.0f}s")


def declare(cloud: Cloud, plan: ManagedPlan) -> None:
    """Declare the resource group, the cluster with its `system` pool, and the other pools."""
    tags = cloud.labels(plan)
    common = {"location": cloud.region(plan.location), "tags": tags}
    group = core.ResourceGroup(**plan.called("group"), **common)
    system = next(pool for pool in plan.pools if pool.name == SYSTEM)
    extended = plan.settings.get("support") == "extended"
    subnet = cloud.ground(plan)["subnet"] if plan.existing else None
    cluster = containerservice.KubernetesCluster(
        "cluster",
        name=plan.cluster,
        dns_prefix=plan.cluster,
        resource_group_name=group.name,
        node_resource_group=plan.named("nodes"),
        kubernetes_version=plan.version,
        sku_tier=get_pricing_tier(plan.settings).capitalize(),
        support_plan="AKSLongTermSupport" if extended else "KubernetesOfficial",
        identity=_build_identity_settings(plan),
        oidc_issuer_enabled=True,
        run_command_enabled=False,  # it would reach the API from anywhere
        api_server_access_profile={"authorized_ip_ranges": api_sources(plan)},
        default_node_pool={**_build_pool_properties(system, tags, subnet), "temporary_name_for_rotation": f"{SYSTEM}next"},
        network_profile=_build_network_profile(plan),
        **build_maintenance_properties(plan),
        **common,
        opts=pulumi.ResourceOptions(custom_timeouts=_TIMEOUTS),  # for its pool
    )
    _declare_cluster_ownership(plan, cluster)
    before: pulumi.Resource = cluster
    for pool in plan.pools:
        if pool is not system:
            # One after the other: a cluster accepts one operation at a time.
            # Spot pools cannot declare the settings of `_UPGRADES`, and one that AKS reports would replace them.
            ignored = ["upgradeSettings"] if pool.spot else None
            after = pulumi.ResourceOptions(depends_on=[before], ignore_changes=ignored, custom_timeouts=_TIMEOUTS)
            fields = _build_pool_properties(pool, tags, subnet)
            before = containerservice.KubernetesClusterNodePool(pool.name, kubernetes_cluster_id=cluster.id, **fields, opts=after)
            owning(
                before,
                defaults=["upgradeSettings"],
                shared=["nodeTaints"],
                needed=_SCALING,
                floors=[_VERSION],
                computed=[_VERSION],
            )


def _declare_cluster_ownership(plan: ManagedPlan, cluster: pulumi.Resource) -> None:
    """Declare which cluster properties sloth owns, so that outside changes to settings that the spec omits are kept."""
    chosen = (set(plan.settings) - {"support"}) | plan.written  # only `support` has a default in the spec
    if plan.settings.get("support") == "extended":
        chosen |= {"support", "tier"}
    fields = {"skuTier": "tier", "supportPlan": "support", "identity": "identity"}
    defaults = [path for path, field in fields.items() if field not in chosen]
    needed = [f"defaultNodePool.{key}" for key in _SCALING]
    if plan.maintenance:
        needed.append("automaticUpgradeChannel")
    elif plan.maintains_itself:
        defaults.append("automaticUpgradeChannel")
    versions = ["kubernetesVersion", f"defaultNodePool.{_VERSION}"]
    owning(cluster, defaults=[*defaults, "defaultNodePool.upgradeSettings"], needed=needed, floors=versions, computed=versions)


def _build_identity_settings(plan: ManagedPlan) -> dict[str, Any]:
    # The Azure CLI prints a spelling that the plugin refuses.
    given = plan.settings.get("identity", "").replace("/resourcegroups/", "/resourceGroups/")
    return {"type": "UserAssigned", "identity_ids": [given]} if given else {"type": "SystemAssigned"}


def _build_network_profile(plan: ManagedPlan) -> dict[str, str]:
    """Return the network profile: an overlay with Cilium, so that pods use no addresses of the nodes' network."""
    return {
        "network_plugin": "azure",
        "network_plugin_mode": "overlay",
        "network_data_plane": "cilium",
        "network_policy": "cilium",
        "pod_cidr": plan.pods,
        "service_cidr": plan.services,
        "dns_service_ip": str(ip_network(plan.services)[10]),
    }


def _build_pool_properties(pool: NodePool, tags: Mapping[str, str], subnet: str | None) -> dict[str, Any]:
    fields: dict[str, Any] = {
        "name": pool.name,
        "vm_size": pool.size,
        "zones": sorted(filter(None, (location.partition("-")[2] for location in pool.locations))) or None,
        "os_disk_size_gb": pool.disk or None,
        "orchestrator_version": pool.version,
        "node_labels": dict(pool.labels),
        "tags": tags,
    }
    if subnet:
        fields["vnet_subnet_id"] = subnet
    if pool.most is None:
        fields |= {"node_count": pool.count}
    else:
        fields |= {"auto_scaling_enabled": True, "min_count": pool.count, "max_count": pool.most}
    if pool.spot:  # spot pools have no surge
        marks = {"node_labels": {**pool.labels, _SPOT: "spot"}, "node_taints": [*pool.taints, f"{_SPOT}=spot:NoSchedule"]}
        return {**fields, **marks, "priority": "Spot", "eviction_policy": "Delete"}
    return {**fields, "upgrade_settings": _UPGRADES, **({"node_taints": [*pool.taints]} if pool.taints else {})}
