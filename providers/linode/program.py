"""Declares the Pulumi resources of a cluster on Linode."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable, Mapping
from typing import Any

import pulumi
import pulumi_linode as linode

from sloth.api import CloudPlan, FirewallRule, ServerPlan, Shared, number, owning, user_data

# Each of these would replace the Linode when it changes; sloth replaces only nodes that it is told to.
_PINNED = ["image", "metadatas", "authorized_keys", "firewall_id", "swap_size", "region"]


def fit(text: str, limit: int = 32) -> str:
    """Convert `text` to a valid label without double dashes. The end of a label longer than `limit` becomes a hash."""
    text = re.sub(r"-+", "-", text)
    return text if len(text) <= limit else f"{text[: limit - 7]}-{hashlib.sha256(text.encode()).hexdigest()[:6]}"


def format_tag(key: str, value: str) -> str:
    """Format `key:value` as a valid tag of 3 to 50 characters."""
    return fit(re.sub(r"[^A-Za-z0-9:_-]", "-", f"{key}:{value}"), 50).ljust(3, "-")


def tags(plan: CloudPlan, node: str = "") -> list[str]:
    """All tags of a resource. VPCs, subnets and placement groups have none and are found by label."""
    return sorted(format_tag(key, value) for key, value in plan.tags(node).items())


def network(plan: CloudPlan) -> Shared:
    """Declare the resources that all nodes share.

    Each Linode gets the SSH key as text, because key resources belong to a user.
    """
    vpc = linode.Vpc(**_build_name_and_label(plan, "network", 64), region=plan.location)
    subnet = linode.VpcSubnet(**_build_name_and_label(plan, "subnet", 64), vpc_id=vpc.id.apply(int), ipv4=plan.network)
    shared = {"subnet": subnet.id, "firewall": _declare_firewall(plan, "firewall", _build_inbound_rules(plan)).id}
    if "Placement Group" not in linode.get_region(id=plan.location).capabilities:
        return shared
    # Flexible: a server that finds no host of its own is made anyway; strict groups refuse it. Groups hold few members (5 at some
    # regions), so workers are left out; Kubernetes bears the loss of one.
    kind = {"placement_group_type": "anti_affinity:local", "placement_group_policy": "flexible"}
    return {
        **shared,
        "placement": linode.PlacementGroup(**_build_name_and_label(plan, "placement"), region=plan.location, **kind).id,
    }


def server(plan: CloudPlan, server: ServerPlan, shared: Shared) -> Mapping[str, Any]:
    """Declare one Linode with a public and a VPC interface, and its volumes."""
    apart = server.role == "control-plane" and "placement" in shared
    group = linode.InstancePlacementGroupArgs(id=number(shared["placement"])) if apart else None
    made = linode.Instance(
        **_build_name_and_label(plan, server.name, 64),
        type=server.size,
        region=server.location,
        image=server.image,
        metadatas=[linode.InstanceMetadataArgs(user_data=user_data(server, encoded=True))],
        authorized_keys=[plan.ssh_public_key],
        firewall_id=number(shared["firewall"]),
        interface_generation="legacy_config",  # whatever the account's default is: the two kinds are declared differently
        interfaces=[
            linode.InstanceInterfaceArgs(purpose="public", primary=True),
            linode.InstanceInterfaceArgs(purpose="vpc", subnet_id=number(shared["subnet"])),
        ],
        placement_group=group,
        tags=tags(plan, server.name),
        opts=pulumi.ResourceOptions(ignore_changes=_PINNED, additional_secret_outputs=["metadatas"]),
    )
    disk = {"region": server.location, "linode_id": number(made.id), "tags": tags(plan, server.name)}
    for volume in server.volumes:
        linode.Volume(**_build_name_and_label(plan, f"{server.name}-{volume.name}"), size=volume.size, **disk)
    return {"id": made.id, "address": made.ipv4s.apply(public), "private_address": made.interfaces.apply(_get_vpc_address)}


def public(addresses: Iterable[str] | None) -> str:
    """The public address of a Linode; the others are in the region's shared private network."""
    return next((text for text in addresses or () if not text.startswith("192.168.")), "")


def _get_vpc_address(interfaces: Any) -> str:
    return next((str(item.ipv4.vpc) for item in interfaces or () if item.purpose == "vpc" and item.ipv4), "")


def balancer(plan: CloudPlan, shared: Shared, servers: Mapping[str, Mapping[str, Any]]) -> Any:
    """Declare the API's load balancer, which forwards TCP 6443 to the servers' addresses in the VPC."""
    subnet, ours = number(shared["subnet"]), tags(plan)
    firewall = _declare_firewall(
        plan, "balancer-firewall", [_convert_inbound_rule(rule) for rule in plan.firewall_rules() if rule.name == "api"]
    )
    vpc = linode.NodeBalancerVpcArgs(subnet_id=subnet)
    pinned = pulumi.ResourceOptions(ignore_changes=["firewall_id"])  # it would be replaced; drift.py attaches a new firewall
    made = linode.NodeBalancer(
        **_build_name_and_label(plan, "balancer"),
        region=plan.location,
        tags=ours,
        firewall_id=number(firewall.id),
        vpcs=[vpc],
        opts=pinned,
    )
    mine = {"nodebalancer_id": number(made.id)}
    port = linode.NodeBalancerConfig("balancer-api", port=6443, protocol="tcp", check="connection", **mine)
    owning(port, needed=["proxyProtocol"])
    for name, item in servers.items():
        target = {"subnet_id": subnet, "address": pulumi.Output.concat(item["private_address"], ":6443")}
        linode.NodeBalancerNode(f"{name}-target", label=fit(name), config_id=number(port.id), **target, **mine)
    return made.ipv4


def _declare_firewall(plan: CloudPlan, name: str, rules: list[linode.FirewallInboundArgs]) -> linode.Firewall:
    usual = {"inbound_policy": "DROP", "outbound_policy": "ACCEPT", "tags": tags(plan)}
    # Devices attach themselves. Some releases of the plugin take a missing list for an empty one, and would detach them all.
    devices = pulumi.ResourceOptions(ignore_changes=["linodes", "nodebalancers"])
    made = linode.Firewall(**_build_name_and_label(plan, name), inbounds=rules, **usual, opts=devices)
    closing = {"inbounds": lambda rule: rule["action"] == "DROP"}
    return owning(made, defaults=["outboundPolicy"], shared=closing, needed=["disabled"])


def _build_inbound_rules(plan: CloudPlan) -> list[linode.FirewallInboundArgs]:
    """Return the rules for allowed traffic from the internet and from inside the VPC."""
    return [_convert_inbound_rule(rule) for rule in (*plan.firewall_rules(), *plan.internal_rules())]


def _convert_inbound_rule(rule: FirewallRule) -> linode.FirewallInboundArgs:
    return linode.FirewallInboundArgs(
        label="ping" if rule.name == "icmp" else rule.name,
        action="ACCEPT",
        protocol=rule.protocol.upper(),
        ports=str(rule.port) if rule.port else None,
        ipv4s=rule.v4 or None,
        ipv6s=rule.v6 or None,
    )


def _build_name_and_label(plan: CloudPlan, part: str, limit: int = 32) -> dict[str, str]:
    return {"resource_name": part, "label": fit(plan.named(part), limit)}
