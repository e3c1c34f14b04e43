"""Declares and finds the IAM role of a pool's nodes.

The Pulumi resource names contain dots, so that no name begins like a node's name and is mistaken for a resource of that node.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterator, Mapping
from functools import partial
from typing import Any

import pulumi
import pulumi_aws as aws

from sloth.api import CLUSTER_TAG, ID_TAG, Cloud, CloudPlan, ClusterSpec, Found, one, owning, shortened, with_trust_limits

from . import PLUGIN

_ROLE, _PROFILE = "aws:iam/role:Role", "aws:iam/instanceProfile:InstanceProfile"
_ATTACHMENT = "aws:iam/rolePolicyAttachment:RolePolicyAttachment"
_TRUST = {"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"Service": "ec2.amazonaws.com"}}


def declare_profile(plan: CloudPlan, pool: str, tags: Mapping[str, str]) -> Any:
    """Declare a pool's role with its policies, and return the name of its instance profile."""
    name = _role_name(plan.cluster, PLUGIN.region(plan.location), pool)
    boundary = plan.options.get("permissionsBoundary")
    role = aws.iam.Role(
        f"role.{pool}",
        name=name,
        assume_role_policy=json.dumps({"Version": "2012-10-17", "Statement": [_TRUST]}),
        permissions_boundary=boundary,
        force_detach_policies=True,  # accounts attach policies of their own to every instance's role, which would hold it
        tags=tags,
        opts=pulumi.ResourceOptions(ignore_changes=[] if boundary else ["permissionsBoundary"]),  # never lift a limit
    )
    owning(role, merged={"assumeRolePolicy": with_trust_limits})
    attach = partial(aws.iam.RolePolicyAttachment, role=role.name)
    policies = [attach(_attachment_name(pool, arn), policy_arn=arn) for arn in plan.roles[pool]]
    # The plugin cannot take a profile off an instance, which goes on naming a deleted one. Only a new name attaches another.
    options = pulumi.ResourceOptions(depends_on=policies)
    return aws.iam.InstanceProfile(f"profile.{pool}", name_prefix=f"{name}-", role=role.name, tags=tags, opts=options).name


def survey(cloud: Cloud, spec: ClusterSpec) -> Iterator[Found]:
    """List the IAM roles of the spec's pools. A spec without roles needs no permission to read IAM."""
    free = partial(Found, kind="resource", costs=False)
    for pool in filter(partial(cloud.node_rights, spec), cloud.pools(spec)):
        name = _role_name(spec.name, cloud.home(spec), pool.name)
        role = one("NoSuchEntity|couldn't find|NotFound", aws.iam.get_role, name=name)
        if role is None or (role.tags or {}).get(CLUSTER_TAG) != spec.name:
            continue
        yield free(id=name, name=f"{spec.name}-role.{pool.name}", token=_ROLE, cluster_id=role.tags.get(ID_TAG, ""))
        for policy in aws.iam.get_role_policy_attachments(role_name=name).attached_policies:
            logical = _attachment_name(pool.name, policy.policy_arn)
            yield free(id=f"{name}/{policy.policy_arn}", name=f"{spec.name}-{logical}", token=_ATTACHMENT, parent=name)
        for profile in aws.iam.get_instance_profiles(role_name=name).names:
            if profile.startswith(f"{name}-"):
                yield free(id=profile, name=f"{spec.name}-profile.{pool.name}", token=_PROFILE, parent=name)


def _role_name(cluster: str, region: str, pool: str) -> str:
    """Return the name of a pool's role. The name includes the region, because roles are global to the account."""
    return shortened(f"{cluster}-{region}-nodes.{pool}", 64)


def _attachment_name(pool: str, arn: str) -> str:
    return f"policy.{pool}.{arn.rpartition('/')[2]}-{hashlib.sha256(arn.encode()).hexdigest()[:6]}"
