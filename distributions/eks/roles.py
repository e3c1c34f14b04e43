"""The IAM roles that sloth declares for EKS: of the control plane, of nodes and of pods."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import pulumi
import pulumi_aws as aws

from sloth.api import ManagedPlan, owning, with_trust_limits

from . import attachment_name, get_pool_role_suffix, role_name
from .identities import AUTOSCALER, Identity

_PODS = "pods.eks"
_STANDARD = {  # part -> the service that assumes it, and AWS's policies for it
    "control": ("eks", ["AmazonEKSClusterPolicy"]),
    "nodes": ("ec2", ["AmazonEKSWorkerNodePolicy", "AmazonEC2ContainerRegistryPullOnly", "AmazonEKS_CNI_Policy"]),
    "disks": (_PODS, ["service-role/AmazonEBSCSIDriverPolicy"]),
}
_AUTOSCALER_READS = [
    "autoscaling:Describe*",
    "ec2:DescribeImages",
    "ec2:DescribeInstanceTypes",
    "ec2:DescribeLaunchTemplateVersions",
    "ec2:GetInstanceTypesFromInstanceRequirements",
    # Labels and taints of a pool without nodes (kubernetes/autoscaler, aws_manager.go, buildNodeFromTemplate).
    "eks:DescribeNodegroup",
]


@dataclass(frozen=True)
class Role:
    """A declared IAM role. Resources that use the role depend on `policies`, so they keep their permissions until deleted."""

    name: Any
    arn: Any
    policies: list[Any]


def declare_roles(plan: ManagedPlan, region: str) -> dict[str, Role]:
    """Declare the standard IAM roles and a role for each pool with its own policies. Return the roles by name suffix."""
    prefix = f"arn:{partition(region)}:iam::aws:policy/"
    wanted = {part: (service, [prefix + name for name in names]) for part, (service, names) in _STANDARD.items()}
    service, common = wanted["nodes"]
    wanted |= {get_pool_role_suffix(pool): (service, [*common, *policies]) for pool, policies in plan.roles.items()}
    return {
        part: _declare_role(plan, region, part, _build_trust_statement(service), arns) for part, (service, arns) in wanted.items()
    }


def declare_identity(plan: ManagedPlan, region: str, cluster: Any, identity: Identity) -> None:
    """Declare the Pod Identity association that gives a ServiceAccount its IAM role."""
    role = Role("", identity.role, []) if identity.role else _declare_pod_role(plan, region, identity)
    aws.eks.PodIdentityAssociation(
        identity.name,
        cluster_name=cluster.name,
        namespace=identity.namespace,
        service_account=identity.account,
        role_arn=role.arn,
        tags=plan.labels,
        opts=pulumi.ResourceOptions(depends_on=role.policies),
    )


def partition(region: str) -> str:
    """Return the AWS partition of a region, for use in ARNs."""
    return "aws-cn" if region.startswith("cn-") else "aws-us-gov" if region.startswith("us-gov-") else "aws"


def _declare_pod_role(plan: ManagedPlan, region: str, identity: Identity) -> Role:
    """Declare a role that only one ServiceAccount of one cluster can assume. The condition uses EKS's session tags."""
    tags = {
        "aws:RequestTag/kubernetes-namespace": identity.namespace,
        "aws:RequestTag/kubernetes-service-account": identity.account,
    }
    # Not by name: roles belong to the whole account, and another region may have a namesake.
    cluster = {"aws:RequestTag/eks-cluster-arn": f"arn:{partition(region)}:eks:{region}:*:cluster/{plan.cluster}"}
    condition = {"StringEquals": tags, "StringLike": cluster}
    role = _declare_role(
        plan, region, identity.name, {**_build_trust_statement(_PODS), "Condition": condition}, identity.policies
    )
    if identity != AUTOSCALER:
        return role
    read = {"Effect": "Allow", "Action": _AUTOSCALER_READS, "Resource": "*"}
    scale = {
        "Effect": "Allow",
        "Action": ["autoscaling:SetDesiredCapacity", "autoscaling:TerminateInstanceInAutoScalingGroup"],
        "Resource": "*",
        "Condition": {"StringEquals": {"aws:ResourceTag/eks:cluster-name": plan.cluster, "aws:RequestedRegion": region}},
    }
    policy = aws.iam.RolePolicy(
        "autoscaler-policy", name="autoscaler", role=role.name, policy=_render_policy_document(read, scale)
    )
    return Role(role.name, role.arn, [policy])


def _declare_role(plan: ManagedPlan, region: str, part: str, trust: Mapping[str, Any], arns: Sequence[str]) -> Role:
    boundary = plan.options.get("permissionsBoundary")
    role = aws.iam.Role(
        f"{part}-role",
        name=role_name(plan.cluster, region, part),
        assume_role_policy=_render_policy_document(trust),
        permissions_boundary=boundary,
        # These go while the cluster stays, also if the account has attached policies of its own.
        force_detach_policies=None if part in _STANDARD else True,
        tags=plan.labels,
        opts=pulumi.ResourceOptions(ignore_changes=[] if boundary else ["permissionsBoundary"]),  # never lift a limit
    )
    owning(role, merged={"assumeRolePolicy": with_trust_limits})
    names = {attachment_name(part, arn): arn for arn in arns}
    policies = [aws.iam.RolePolicyAttachment(name, role=role.name, policy_arn=arn) for name, arn in names.items()]
    return Role(role.name, role.arn, policies)


def _build_trust_statement(service: str) -> dict[str, Any]:
    actions = ["sts:AssumeRole", *(["sts:TagSession"] if service == _PODS else [])]
    return {"Effect": "Allow", "Action": actions, "Principal": {"Service": f"{service}.amazonaws.com"}}


def _render_policy_document(*statements: Mapping[str, Any]) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": statements})
