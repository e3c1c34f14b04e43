"""Declares the firewall rules on Google Cloud.

In an existing VPC, the rules apply only to the cluster's nodes and take precedence over the network's own rules.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import pulumi
from pulumi_gcp import compute

from sloth.api import ANYWHERE, CLUSTER_TAG, CloudPlan, owning

# The lowest number wins, and among equals a denial. So only an allowing rule of priority 0 gets past DENY.
ALLOW, DENY = 0, 1
# What decides whom a rule admits or refuses. It is sloth's also where a rule leaves it out.
_OWNED_FIELDS = [
    "allows", "denies", "disabled", "priority", "destinationRanges", "sourceRanges", "sourceTags", "sourceServiceAccounts",
    "targetTags", "targetServiceAccounts",
]  # fmt: skip


def node_tag(plan: CloudPlan, *, target: bool = False) -> str:
    """Return the network tag of nodes, or of gcp-ccm's target nodes. The cluster's id keeps other hosts from having the tag."""
    tag = f"sloth-{plan.cluster_id or plan.cluster}"
    return f"{tag}-target" if target else tag


def node_tags(plan: CloudPlan) -> list[str]:
    return [node_tag(plan), node_tag(plan, target=True)]


def declare_allow_rule(
    plan: CloudPlan, part: str, network: Any, port: int, protocol: str = "tcp", **sources: Sequence[str]
) -> None:
    """Declare a rule that allows `source_ranges` or `source_tags` to reach a port on all nodes."""
    scope = {"priority": ALLOW, "target_tags": node_tags(plan)} if plan.existing else {}
    _declare_rule(plan, part, network, allows=[{"protocol": protocol, "ports": [str(port)]}], **sources, **scope)


def deny(plan: CloudPlan, part: str, network: Any, tag: str, destinations: Sequence[Any] | None = None) -> pulumi.CustomResource:
    """Declare a rule that keeps the network's own rules from applying to the nodes with this tag."""
    everything = {"denies": [{"protocol": "all"}], "source_ranges": [ANYWHERE[0]]}
    return _declare_rule(plan, part, network, priority=DENY, target_tags=[tag], destination_ranges=destinations, **everything)


def _declare_rule(plan: CloudPlan, part: str, network: Any, **fields: Any) -> pulumi.CustomResource:
    owner = {"description": f"{CLUSTER_TAG}={plan.cluster}", "project": plan.existing.get("project")}
    rule: pulumi.CustomResource = compute.Firewall(**plan.called(part), network=network, **owner, **fields)
    return owning(rule, needed=_OWNED_FIELDS)
