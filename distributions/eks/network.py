"""Declares the access rules for the EKS API and the launch templates of the nodes."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pulumi
import pulumi_aws as aws

from sloth.api import ManagedPlan, NodePool, api_sources, owning

from .settings import get_public_access, select_private_networks


def declare_api_access(plan: ManagedPlan, vpc: Any) -> dict[str, Any]:
    """Return the part of the cluster's `vpc_config` that is about its endpoints."""
    internal = select_private_networks(plan.access_api)
    is_public = get_public_access(plan.settings)
    if is_public is None and plan.observed.get("isClosed"):  # only the spec opens it; EKS may refuse sources meanwhile
        is_public = False
    # Nodes use the private endpoint: their own addresses are not among the public sources.
    config: dict[str, Any] = {"endpoint_private_access": True}
    if is_public is not None:
        config["endpoint_public_access"] = is_public
    if is_public is not False:
        public = tuple(cidr for cidr in plan.access_api if cidr not in internal)
        config["public_access_cidrs"] = api_sources(replace(plan, access_api=public))
    if internal or plan.observed.get("hasApiGroup"):  # it stays until `down`: AWS deletes no group that an interface has
        config["security_group_ids"] = [_declare_api_security_group(plan, vpc, internal), *plan.observed.get("otherGroups", ())]
    return config


def declare_launch_template(plan: ManagedPlan, cluster: Any, pool: NodePool, disk: int) -> dict[str, Any]:
    """Declare the launch template that encrypts a node group's disks and adds its security groups; return its reference."""
    name = f"{pool.name}-template"
    # Another disk needs another node group, so from then on the disks are the owners', who may choose their own key.
    ignored = ["blockDeviceMappings"] if pool.name in plan.counts else []
    # EKS adds its group only to a template without any (EKS user guide, launch-templates).
    groups = [cluster.vpc_config.cluster_security_group_id, *pool.security_groups] if pool.security_groups else None
    template = aws.ec2.LaunchTemplate(
        name,
        name=plan.named(name),
        vpc_security_group_ids=groups,
        block_device_mappings=[
            {"device_name": "/dev/xvda", "ebs": {"volume_size": disk, "volume_type": "gp3", "encrypted": "true"}}
        ],
        metadata_options={"http_tokens": "required", "http_put_response_hop_limit": 1},  # pods do not get the node's role
        tags={**plan.labels, "Name": plan.named(name)},
        opts=pulumi.ResourceOptions(ignore_changes=ignored),
    )
    # A restored value would only be in a new version, which the node group does not use.
    metadata = ["metadataOptions.httpTokens", "metadataOptions.httpPutResponseHopLimit"]
    owning(template, shared=["vpcSecurityGroupIds"] if groups else [], defaults=metadata)
    return {"id": template.id, "version": template.latest_version.apply(lambda number: str(int(number)))}


def _declare_api_security_group(plan: ManagedPlan, vpc: Any, sources: list[str]) -> Any:
    """Declare a security group for the control plane only. A rule in EKS's own group would also expose nodes and pods."""
    # With `self`, the list is never empty, which the plugin would take for "leave the rules".
    rule: Any = {"description": "api", "protocol": "tcp", "from_port": 443, "to_port": 443, "cidr_blocks": sources, "self": True}
    about: dict[str, Any] = {"name": f"api-{plan.cluster}", "description": "Private endpoint of the API", "vpc_id": vpc}
    return aws.ec2.SecurityGroup("api", **about, ingress=[rule], tags={**plan.labels, "Name": plan.named("api")}).id
