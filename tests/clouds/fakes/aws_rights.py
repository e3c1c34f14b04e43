"""Rights that the AWS plugin's requests take, as its source makes them (hashicorp/terraform-provider-aws, internal/service)."""

from __future__ import annotations

from collections.abc import Iterator

_TAGS = ("ec2:CreateTags",)  # given with the request that makes a thing
_PARTS: dict[str, dict[str, tuple[str, ...]]] = {
    "aws:ec2/vpc:Vpc": {
        "Create": ("ec2:CreateVpc", "ec2:ModifyVpcAttribute", *_TAGS),
        "Read": ("ec2:DescribeVpcs", "ec2:DescribeVpcAttribute", "ec2:DescribeNetworkAcls", "ec2:DescribeRouteTables"),
        "Delete": ("ec2:DeleteVpc",),
    },
    "aws:ec2/subnet:Subnet": {
        "Create": ("ec2:CreateSubnet", *_TAGS), "Read": ("ec2:DescribeSubnets",),
        "Delete": ("ec2:DeleteSubnet", "ec2:DescribeNetworkInterfaces"),
    },
    "aws:ec2/internetGateway:InternetGateway": {
        "Create": ("ec2:CreateInternetGateway", "ec2:AttachInternetGateway", *_TAGS), "Read": ("ec2:DescribeInternetGateways",),
        "Delete": ("ec2:DetachInternetGateway", "ec2:DeleteInternetGateway"),
    },
    "aws:ec2/routeTable:RouteTable": {
        "Create": ("ec2:CreateRouteTable", "ec2:CreateRoute", *_TAGS), "Read": ("ec2:DescribeRouteTables",),
        "Update": ("ec2:CreateRoute", "ec2:ReplaceRoute", "ec2:DeleteRoute"),
        "Delete": ("ec2:DisassociateRouteTable", "ec2:DeleteRouteTable"),
    },
    "aws:ec2/routeTableAssociation:RouteTableAssociation": {
        "Create": ("ec2:AssociateRouteTable",), "Read": ("ec2:DescribeRouteTables",), "Delete": ("ec2:DisassociateRouteTable",),
    },
    "aws:ec2/securityGroup:SecurityGroup": {
        # A new group lets everything out; the plugin takes that rule away first.
        "Create": ("ec2:CreateSecurityGroup", "ec2:RevokeSecurityGroupEgress", "ec2:AuthorizeSecurityGroupEgress",
                   "ec2:AuthorizeSecurityGroupIngress", *_TAGS),
        "Read": ("ec2:DescribeSecurityGroups",),
        "Update": ("ec2:AuthorizeSecurityGroupIngress", "ec2:RevokeSecurityGroupIngress"),
        "Delete": ("ec2:DeleteSecurityGroup", "ec2:DescribeNetworkInterfaces"),
    },
    "aws:ec2/keyPair:KeyPair": {
        "Create": ("ec2:ImportKeyPair", *_TAGS), "Read": ("ec2:DescribeKeyPairs",), "Delete": ("ec2:DeleteKeyPair",),
    },
    "aws:ec2/placementGroup:PlacementGroup": {
        "Create": ("ec2:CreatePlacementGroup", *_TAGS), "Read": ("ec2:DescribePlacementGroups",),
        "Delete": ("ec2:DeletePlacementGroup",),
    },
    "aws:ec2/instance:Instance": {
        "Create": ("ec2:RunInstances", "ec2:DescribeInstanceTypes", *_TAGS),
        "Read": ("ec2:DescribeInstances", "ec2:DescribeInstanceAttribute", "ec2:DescribeVolumes"),
        "Update": ("ec2:StopInstances", "ec2:ModifyInstanceAttribute", "ec2:StartInstances", "ec2:ModifyInstanceMetadataOptions"),
        "Delete": ("ec2:ModifyInstanceAttribute", "ec2:TerminateInstances"),
    },
    "aws:ebs/volume:Volume": {
        "Create": ("ec2:CreateVolume", *_TAGS), "Read": ("ec2:DescribeVolumes",), "Update": ("ec2:ModifyVolume",),
        "Delete": ("ec2:DeleteVolume",),
    },
    "aws:ec2/volumeAttachment:VolumeAttachment": {
        "Create": ("ec2:AttachVolume", "ec2:DescribeInstances"), "Read": ("ec2:DescribeVolumes",),
        "Delete": ("ec2:DetachVolume",),
    },
    "aws:ec2/eip:Eip": {
        "Create": ("ec2:AllocateAddress", *_TAGS), "Read": ("ec2:DescribeAddresses",),
        "Delete": ("ec2:DisassociateAddress", "ec2:ReleaseAddress"),
    },
    "aws:ec2/natGateway:NatGateway": {
        "Create": ("ec2:CreateNatGateway", *_TAGS), "Read": ("ec2:DescribeNatGateways",), "Delete": ("ec2:DeleteNatGateway",),
    },
    "aws:lb/loadBalancer:LoadBalancer": {
        # Since 2024 AWS asks for the last one where a balancer has security groups
        # (kubernetes-sigs/aws-load-balancer-controller#3917, automat-it/terraform-aws-eks-auxiliary#54).
        "Create": ("elasticloadbalancing:CreateLoadBalancer", "elasticloadbalancing:AddTags",
                   "elasticloadbalancing:ModifyLoadBalancerAttributes", "ec2:GetSecurityGroupsForVpc"),
        "Read": ("elasticloadbalancing:DescribeLoadBalancers", "elasticloadbalancing:DescribeLoadBalancerAttributes",
                 "elasticloadbalancing:DescribeTags"),
        "Update": ("elasticloadbalancing:SetSubnets", "elasticloadbalancing:SetSecurityGroups", "ec2:GetSecurityGroupsForVpc"),
        "Delete": ("elasticloadbalancing:DeleteLoadBalancer", "ec2:DescribeNetworkInterfaces"),
    },
    "aws:lb/targetGroup:TargetGroup": {
        "Create": ("elasticloadbalancing:CreateTargetGroup", "elasticloadbalancing:AddTags",
                   "elasticloadbalancing:ModifyTargetGroupAttributes"),
        "Read": ("elasticloadbalancing:DescribeTargetGroups", "elasticloadbalancing:DescribeTargetGroupAttributes"),
        "Update": ("elasticloadbalancing:ModifyTargetGroup",), "Delete": ("elasticloadbalancing:DeleteTargetGroup",),
    },
    "aws:lb/listener:Listener": {
        "Create": ("elasticloadbalancing:CreateListener", "elasticloadbalancing:AddTags"),
        "Read": ("elasticloadbalancing:DescribeListeners", "elasticloadbalancing:DescribeListenerAttributes"),
        "Update": ("elasticloadbalancing:ModifyListener",), "Delete": ("elasticloadbalancing:DeleteListener",),
    },
    "aws:lb/targetGroupAttachment:TargetGroupAttachment": {
        "Create": ("elasticloadbalancing:RegisterTargets",), "Read": ("elasticloadbalancing:DescribeTargetHealth",),
        "Delete": ("elasticloadbalancing:DeregisterTargets",),
    },
}  # fmt: skip
_QUESTIONS = {
    "aws:index/getCallerIdentity:getCallerIdentity": ("sts:GetCallerIdentity",),
    "aws:index/getAvailabilityZones:getAvailabilityZones": ("ec2:DescribeAvailabilityZones",),
    "aws:ec2/getInstances:getInstances": ("ec2:DescribeInstances",),
    "aws:ec2/getInstance:getInstance": ("ec2:DescribeInstances", "ec2:DescribeInstanceAttribute", "ec2:DescribeVolumes"),
    "aws:ebs/getEbsVolumes:getEbsVolumes": ("ec2:DescribeVolumes",),
    "aws:ec2/getSecurityGroups:getSecurityGroups": ("ec2:DescribeSecurityGroups",),
    "aws:lb/getLoadBalancer:getLoadBalancer": ("elasticloadbalancing:DescribeLoadBalancers",),
    "aws:lb/getTargetGroup:getTargetGroup": ("elasticloadbalancing:DescribeTargetGroups",),
    "aws:ec2/getNatGateways:getNatGateways": ("ec2:DescribeNatGateways",),
    "aws:resourcegroupstaggingapi/getResources:getResources": ("tag:GetResources",),
    "aws:ec2/getInstanceTypeOfferings:getInstanceTypeOfferings": ("ec2:DescribeInstanceTypeOfferings",),
    "aws:ec2/getInstanceType:getInstanceType": ("ec2:DescribeInstanceTypes",),
    "aws:ec2/getAmi:getAmi": ("ec2:DescribeImages",),
    # The default first, and the account's own value after it: without the first there is no answer
    # (servicequotas/service_quota_data_source.go).
    "aws:servicequotas/getServiceQuota:getServiceQuota": (
        "servicequotas:GetAWSDefaultServiceQuota", "servicequotas:GetServiceQuota",
    ),
}  # fmt: skip


def _all() -> Iterator[tuple[str, tuple[str, ...]]]:
    for token, methods in _PARTS.items():
        yield from ((f"{method} {token}", rights) for method, rights in methods.items())
    yield from _QUESTIONS.items()


RIGHTS = dict(_all())
