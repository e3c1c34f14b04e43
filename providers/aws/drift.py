"""Drift at AWS: security groups of instances, and the zones of the API's load balancer."""

from __future__ import annotations

from sloth.api import Corrections, DriftRules, LiveStack


def add_zones(live: LiveStack) -> Corrections:
    """Add the subnet of each control plane's zone to the load balancer, which sends nothing to targets in other zones."""
    balancer = live.resources.get("api")
    if balancer is None:
        return {}
    names = {f"public-{server.location}" for server in live.plan.servers if server.name in live.plan.balance}
    needed = {live.resources[name].id for name in names if name in live.resources}
    present = set(balancer.properties.get("subnets") or ())
    if needed <= present:
        return {}
    return {"api": {"subnets": sorted(present | needed)}}


RULES = DriftRules(restored=frozenset({"vpcSecurityGroupIds", "metadataOptions"}), corrections=add_zones)
