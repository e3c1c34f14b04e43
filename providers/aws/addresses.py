"""Reserves an Elastic IP for a node. The address that an instance is launched with cannot become an Elastic IP."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import pulumi_aws as aws

from sloth.api import AddressRules, CloudPlan, ServerPlan

from .program import labels

_MONTHLY_PRICE = 3.65  # 730 hours at the list price of 0.005 USD, whether or not it is in use (aws.amazon.com/vpc/pricing)


def _build_tags(plan: CloudPlan, server: ServerPlan) -> Mapping[str, str]:
    return {**labels(plan, server.name), "Name": plan.named(f"{server.name}-address")}


def _declare_elastic_ip(name: str, ident: str, tags: Mapping[str, str], options: Any) -> object:
    return aws.ec2.Eip(name, domain="vpc", tags=dict(tags), opts=options)


RULES = AddressRules(
    adopts=False,
    tags=_build_tags,
    price=lambda reader, location: (_MONTHLY_PRICE, "USD"),
    release="aws ec2 release-address --allocation-id {id}",
    declare=_declare_elastic_ip,
)
