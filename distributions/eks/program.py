"""Declares the Pulumi resources of an EKS cluster."""

from __future__ import annotations

import hashlib
import json
import re
from dataclasses import replace
from typing import Any, cast

import pulumi
import pulumi_aws as aws

from sloth.api import Cloud, ConfigError, ManagedPlan, NodePool, Shared, owning, taint_fields

from . import ADDONS, PLUGIN, get_pool_role_suffix
from .identities import DISK_DRIVER, list_identities
from .network import declare_api_access, declare_launch_template
from .roles import Role, declare_identity, declare_roles, partition
from .settings import addon_settings, choose_addon_version, get_kms_key_arn, log_types, merge_addon_values

_NO_CONTROL_PLANE = ["use1-az3", "usw1-az2", "cac1-az3"]  # ids of zones (EKS user guide, network-reqs)
_VALUES: dict[str, dict[str, Any]] = {
    "vpc-cni": {"enableNetworkPolicy": "true"},
    "aws-ebs-csi-driver": {"defaultStorageClass": {"enabled": True}},  # EKS has had none of its own since 1.30
}
# An import reads both flags as false, and another value would replace the cluster. Its zones can never change.
_PINNED = ["bootstrapSelfManagedAddons", "accessConfig.bootstrapClusterCreatorAdminPermissions", "vpcConfig.subnetIds"]
_NVIDIA = r"(?!g4ad)[gp]\d"  # instance types
_TIMEOUTS = pulumi.CustomTimeouts(update=f"{PLUGIN.patience:.0f}s")


def declare(cloud: Cloud, plan: ManagedPlan) -> None:
    """Declare the network, roles, cluster, access entries, node groups, and the addons that the cluster needs."""
    subnets = cloud.ground(plan)
    plan = replace(plan, labels=cloud.labels(plan))  # with the cluster's tag
    region = cloud.region(plan.location)
    roles = declare_roles(plan, region)
    cluster = _declare_cluster(plan, subnets, roles["control"])
    for principal in dict.fromkeys(plan.admins):
        _grant_admin_access(plan, cluster, region, principal)
    for identity in list_identities(plan.settings, autoscaled=any(pool.most for pool in plan.pools)):
        declare_identity(plan, region, cluster, identity)
    early = [_declare_addon(plan, cluster, name, []) for name, late in ADDONS.items() if not late]
    pools = [_declare_node_group(plan, cluster, pool, subnets, roles=roles, after=early) for pool in plan.pools]
    _declare_addon(plan, cluster, "coredns", pools)
    # Users of earlier releases may have installed this controller themselves, and EKS replaces it only if the spec says so.
    replaces = addon_settings(plan.settings, "snapshot-controller").get("resolveConflicts") == "overwrite"
    snapshots = _declare_addon(
        plan, cluster, "snapshot-controller", pools, resolve_conflicts_on_create="OVERWRITE" if replaces else None
    )
    driver = [{"role_arn": roles["disks"].arn, "service_account": DISK_DRIVER.account}]
    before = [*pools, snapshots, *roles["disks"].policies]  # the driver's documentation asks for the snapshot CRDs first
    _declare_addon(plan, cluster, "aws-ebs-csi-driver", before, pod_identity_associations=driver)


def _choose_control_plane_subnets(plan: ManagedPlan, subnets: Shared) -> list[Any]:
    """Choose the subnets of the control plane: one subnet in each of up to three zones. Raises ConfigError."""
    usable = aws.get_availability_zones(state="available", exclude_zone_ids=_NO_CONTROL_PLANE).names
    kinds = ("public", "private") if plan.existing else ("public",)  # the last wins; sloth's own private ones come and go
    by_zone = {zone: subnets[f"{kind}-{zone}"] for zone in sorted(usable) for kind in kinds if f"{kind}-{zone}" in subnets}
    if plan.existing and len(by_zone) < 2:
        hint = f"list subnets in two of {', '.join(sorted(usable))}"
        raise ConfigError(
            "cloud/existing-network", "EKS needs subnets in two zones", where="spec.providers.aws.existing", hint=hint
        )
    return list(by_zone.values())[:3]


def _declare_cluster(plan: ManagedPlan, subnets: Shared, role: Role) -> Any:
    ids = _choose_control_plane_subnets(plan, subnets)
    key = get_kms_key_arn(plan.settings)
    cluster = aws.eks.Cluster(
        "cluster",
        name=plan.cluster,
        version=plan.version,
        role_arn=role.arn,
        bootstrap_self_managed_addons=False,
        access_config={"authentication_mode": "API", "bootstrap_cluster_creator_admin_permissions": False},
        vpc_config=cast("Any", {"subnet_ids": ids, **declare_api_access(plan, subnets["vpc"])}),
        enabled_cluster_log_types=log_types(plan.settings),
        encryption_config={"provider": {"key_arn": key}, "resources": ["secrets"]} if key else None,
        kubernetes_network_config={"service_ipv4_cidr": plan.services},
        upgrade_policy={"support_type": str(plan.settings.get("support", "standard")).upper()},
        tags=plan.labels,
        opts=pulumi.ResourceOptions(depends_on=role.policies, ignore_changes=_PINNED),
    )
    is_chosen = "support" in plan.written or plan.settings.get("support") == "extended"
    return owning(cluster, defaults=[] if is_chosen else ["upgradePolicy"])


def _grant_admin_access(plan: ManagedPlan, cluster: Any, region: str, principal: str) -> None:
    name = f"admin-{re.split('[:/]', principal)[-1]}-{hashlib.sha256(principal.encode()).hexdigest()[:6]}"
    entry = aws.eks.AccessEntry(name, cluster_name=cluster.name, principal_arn=principal, tags=plan.labels)
    aws.eks.AccessPolicyAssociation(
        f"{name}-policy",
        cluster_name=cluster.name,
        principal_arn=entry.principal_arn,
        policy_arn=f"arn:{partition(region)}:eks::aws:cluster-access-policy/AmazonEKSClusterAdminPolicy",
        access_scope={"type": "cluster"},
    )


def _declare_addon(plan: ManagedPlan, cluster: Any, name: str, after: list[Any], **more: Any) -> Any:
    version = choose_addon_version(plan.settings, name, plan.addons_version)
    is_pinned = version not in ("", "latest")
    if not is_pinned:
        newest = True if version else None
        version = aws.eks.get_addon_version(addon_name=name, kubernetes_version=plan.addons_version, most_recent=newest).version
    settings = addon_settings(plan.settings, name)
    given = settings.get("configurationValues", {})
    values = merge_addon_values(_VALUES.get(name, {}), given)
    # The user may have installed and configured the snapshot controller before sloth managed it.
    resets_values = name in plan.observed.get("configuredAddons", ()) and name != "snapshot-controller"
    addon = aws.eks.Addon(
        f"addon-{name}",
        cluster_name=cluster.name,
        addon_name=name,
        addon_version=version,
        # Without a text, the plugin would leave the values that the spec has dropped.
        configuration_values=json.dumps(values) if values or resets_values else None,
        resolve_conflicts_on_update=settings.get("resolveConflicts", "preserve").upper(),
        tags=plan.labels,
        opts=pulumi.ResourceOptions(depends_on=after),
        **more,
    )
    defaults = [] if "defaultStorageClass" in given else ["configurationValues.defaultStorageClass"]
    return owning(addon, floors=[] if is_pinned else ["addonVersion"], shared=["configurationValues"], defaults=defaults)


def _declare_node_group(
    plan: ManagedPlan, cluster: Any, pool: NodePool, subnets: Shared, *, roles: dict[str, Role], after: list[Any]
) -> Any:
    role = roles[get_pool_role_suffix(pool.pool) if pool.node_role else "nodes"]
    sizes, ignored = _build_scaling_config(plan, pool)
    disk = pool.disk or 40
    template: Any = None
    # A node group cannot get a template later, and Crossplane's node group cannot refer to one.
    if pool.name not in plan.observed.get("plainPools", ()) and not plan.observed.get("isExport"):
        template = declare_launch_template(plan, cluster, pool, disk)
        ignored.append("launchTemplate.version")  # another one would restart all nodes without a question
    processor = "ARM_64" if pool.architecture == "arm64" else "x86_64"
    group = aws.eks.NodeGroup(
        pool.name,
        cluster_name=cluster.name,
        node_group_name=pool.name,
        node_role_arn=role.arn,
        subnet_ids=[subnets[f"{'public' if pool.public else 'private'}-{zone}"] for zone in sorted(pool.locations)],
        version=pool.version,
        release_version=pool.image or None,  # only for an update: at other times it would undo a later one
        node_repair_config={"enabled": True} if plan.maintains_itself else None,
        instance_types=[pool.size],
        # Without a launch template, its metadata service answers only the host (hashicorp/terraform-provider-aws#38516).
        ami_type=f"AL2023_{processor}_{'NVIDIA' if re.match(_NVIDIA, pool.size) else 'STANDARD'}",
        capacity_type="SPOT" if pool.spot else "ON_DEMAND",
        disk_size=None if template else disk,
        launch_template=template,
        labels=dict(pool.labels),
        taints=taint_fields(pool.taints) or None,
        scaling_config=sizes,
        update_config={"max_unavailable": 1},
        tags=plan.labels,
        opts=pulumi.ResourceOptions(depends_on=[*role.policies, *after], custom_timeouts=_TIMEOUTS, ignore_changes=ignored),
    )
    return owning(group, defaults=["updateConfig", *(["nodeRepairConfig"] if plan.maintains_itself else [])], shared=["taints"])


def _build_scaling_config(plan: ManagedPlan, pool: NodePool) -> tuple[dict[str, int], list[str]]:
    """Return a pool's scaling config and the paths that Pulumi must ignore because the autoscaler sets the desired size.

    EKS rejects limits that exclude the desired size.
    """
    if pool.most is None:
        return {"desired_size": pool.count, "min_size": pool.count, "max_size": max(pool.count, 1)}, []
    present = plan.counts.get(pool.name, pool.count)
    desired = min(max(present, pool.count), pool.most)
    ignored = ["scalingConfig.desiredSize"] if desired == present else []
    return {"desired_size": desired, "min_size": pool.count, "max_size": pool.most}, ignored
