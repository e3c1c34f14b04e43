"""Declares the Pulumi resources of a GKE cluster."""

from __future__ import annotations

import re
from math import ceil
from typing import Any

import pulumi
from pulumi_gcp import container, organizations, projects, serviceaccount

from sloth.api import CLUSTER_TAG, Cloud, ManagedPlan, NodePool, api_sources, owning, taint_fields

from . import NODE_ROLE, PLUGIN, account_id, get_release_channel
from .maintenance import build_recurring_window
from .neighbours import declare_firewall_rules, node_tags
from .ranges import get_range_names, get_subnet

# They describe the first pool, which GKE requires and the plugin removes. Another value would replace the cluster.
_PINNED = ["initialNodeCount", "nodeConfig", "nodePools", "nodeLocations"]
_HYPERDISK_ONLY = r"[a-z]4[a-z]?-"  # machine types of the fourth generation: n4, c4a, c4d, m4
_BYPASSES_RBAC = ["enableLegacyAbac"]  # it grants rights that no role has given
_DAILY = "maintenancePolicy.dailyMaintenanceWindow"
_TIMEOUTS = pulumi.CustomTimeouts(update=f"{PLUGIN.patience:.0f}s")


def declare(cloud: Cloud, plan: ManagedPlan) -> None:
    """Declare the network, the nodes' service account, the cluster and its pools."""
    ground = cloud.ground(plan)
    region = cloud.region(plan.location)
    project = plan.options.get("project") or organizations.get_client_config().project
    account, rights = _declare_node_account(plan, project)
    rules = declare_firewall_rules(plan, ground["network"]) if plan.existing else []
    cluster = container.Cluster(
        "cluster",
        name=plan.cluster,
        location=region,
        network=ground["network"],
        subnetwork=ground["subnet"],
        min_master_version=plan.version,
        release_channel={"channel": get_release_channel(plan.settings)},
        maintenance_policy=_build_maintenance_policy(plan),
        deletion_protection=False,  # `spec.protect` does that
        resource_labels=cloud.labels(plan),
        datapath_provider="ADVANCED_DATAPATH",  # with network policies
        remove_default_node_pool=True,
        initial_node_count=1,
        node_locations=[plan.location],
        node_config={"service_account": account, **_only_if_existing(plan, tags=node_tags(plan))},
        # Else GKE's first pool has public addresses, which many organisations forbid.
        private_cluster_config={"enable_private_nodes": True} if plan.existing else None,
        ip_allocation_policy=_build_ip_allocation_policy(plan, region),
        master_authorized_networks_config={
            "cidr_blocks": [{"cidr_block": cidr} for cidr in api_sources(plan)],
            "gcp_public_cidrs_access_enabled": False,  # else every customer's machine at Google
            **_only_if_existing(plan, private_endpoint_enforcement_enabled=True),  # else every neighbour in the region
        },
        # Authorized networks do not apply to this endpoint. Undeclared, one that was opened by hand would stay open.
        control_plane_endpoints_config={"dns_endpoint_config": {"allow_external_traffic": False}},
        workload_identity_config={"workload_pool": f"{project}.svc.id.goog"},
        opts=pulumi.ResourceOptions(depends_on=[*rights, *rules], ignore_changes=_PINNED),
    )
    channel = [] if "channel" in plan.settings or plan.settings.get("support") == "extended" else ["releaseChannel"]
    others = {"maintenancePolicy.maintenanceExclusions": lambda exclusion: exclusion["exclusionName"] != "sloth"}
    if plan.maintenance:  # a cluster has one kind of window, so no other can be kept
        rivals = [_DAILY, "maintenancePolicy.recurringMaintenanceWindow"]
        owning(cluster, defaults=channel, shared=others, needed=[*_BYPASSES_RBAC, *rivals])
    else:
        owning(cluster, defaults=[_DAILY, *channel], shared=others, needed=_BYPASSES_RBAC)
    for pool in plan.pools:
        # A private pool comes after its way out.
        name = cluster.name if pool.public else pulumi.Output.all(cluster.name, ground["private"]).apply(lambda both: both[0])
        _declare_node_pool(plan, pool, account, cluster=name, location=region)


def _only_if_existing(plan: ManagedPlan, **fields: Any) -> dict[str, Any]:
    """Return `fields` only if the network is an existing one. A None inside a block would show as a change in every plan."""
    return fields if plan.existing else {}


def _build_ip_allocation_policy(plan: ManagedPlan, region: str) -> dict[str, str]:
    """Return the IP allocation policy. GKE adds secondary ranges to sloth's subnet, or uses the ranges of an existing subnet."""
    if not plan.existing:
        return {"cluster_ipv4_cidr_block": plan.pods, "services_ipv4_cidr_block": plan.services}
    names = get_range_names(get_subnet(plan.existing, region))
    # A range that is gone shows as a replacement, which is refused.
    pods, services = (names.get(cidr, "missing") for cidr in (plan.pods, plan.services))
    return {"cluster_secondary_range_name": pods, "services_secondary_range_name": services}


def _declare_node_account(plan: ManagedPlan, project: str) -> tuple[Any, list[Any]]:
    """Declare the nodes' service account unless the spec names one, and return its address and role bindings.

    Compute Engine's default account is avoided, because it may edit the whole project.
    """
    if given := plan.settings.get("nodeAccount"):
        return given, []
    account = serviceaccount.Account("nodes", account_id=account_id(plan.cluster), display_name=f"{CLUSTER_TAG}={plan.cluster}")
    return account.email, [projects.IAMMember("nodes-role", project=project, role=NODE_ROLE, member=account.member)]


def _build_maintenance_policy(plan: ManagedPlan) -> dict[str, Any]:
    """Return the maintenance policy. Patches are installed in the spec's window, or at night (UTC).

    The minor version stays until `sloth upgrade` or the end of its support.
    """
    hold = {"scope": "NO_MINOR_UPGRADES", "end_time_behavior": "UNTIL_END_OF_SUPPORT"}
    exclusion = {"exclusion_name": "sloth", "start_time": plan.created, "exclusion_options": hold}
    if plan.maintenance:
        return {"recurring_window": build_recurring_window(plan.maintenance), "maintenance_exclusions": [exclusion]}
    return {"daily_maintenance_window": {"start_time": "03:00"}, "maintenance_exclusions": [exclusion]}


def _declare_node_pool(plan: ManagedPlan, pool: NodePool, account: Any, **where: Any) -> None:
    per_zone = ceil(pool.count / len(pool.locations))
    kind = str(plan.options.get("diskType", "pd-balanced"))
    # GKE taints Arm nodes unless told otherwise, and no addon would run on them.
    untainted = {"taint_config": {"architecture_taint_behavior": "NONE"}} if pool.architecture == "arm64" else {}
    limits = {"total_min_node_count": pool.count, "total_max_node_count": pool.most}
    made = container.NodePool(
        pool.name,
        name=pool.name,
        node_locations=sorted(pool.locations),
        **({"node_count": per_zone} if pool.most is None else {"autoscaling": limits, "initial_node_count": per_zone}),
        # Only for an upgrade, and exact: at other times it would undo GKE's own patches.
        version=plan.running if pool.upgrading else None,
        management={"auto_upgrade": True, "auto_repair": True},
        upgrade_settings={"max_surge": 1, "max_unavailable": 0},
        network_config={"enable_private_nodes": not pool.public},
        node_config={
            "machine_type": pool.size,
            "disk_size_gb": pool.disk or 40,
            "disk_type": "hyperdisk-balanced" if re.match(_HYPERDISK_ONLY, pool.size) and kind.startswith("pd-") else kind,
            "spot": pool.spot,
            "service_account": account,
            **_only_if_existing(plan, tags=node_tags(plan)),
            "oauth_scopes": ["https://www.googleapis.com/auth/cloud-platform"],
            "labels": dict(pool.labels),
            "taints": taint_fields(pool.taints),
            **untainted,
            "workload_metadata_config": {"mode": "GKE_METADATA"},  # pods do not get the node's account
        },
        # Another first count would replace the pool, and another type of disks restart all its nodes.
        opts=pulumi.ResourceOptions(ignore_changes=["initialNodeCount", "nodeConfig.diskType"], custom_timeouts=_TIMEOUTS),
        **where,
    )
    defaults = ["management", "upgradeSettings", *(["networkConfig.enablePrivateNodes"] if pool.public else [])]
    owning(made, defaults=defaults, shared=["nodeConfig.taints"], needed=["autoscaling"])
