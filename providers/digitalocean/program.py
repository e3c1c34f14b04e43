"""Declares the Pulumi resources of a cluster on DigitalOcean."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

import pulumi
import pulumi_digitalocean as do

from sloth.api import ANYWHERE, CLUSTER_TAG, ID_TAG, CloudPlan, ServerPlan, Shared, Volume, number, one, owning, user_data

_PORTS = "1-65535"
# What the engine's plugin says where nothing has that name or id (terraform-provider-digitalocean, its data sources).
NOT_FOUND = r"\bno \w[\w ]* found with name|gateway by name: <nil>|\b404\b"


def format_tag(key: str, value: str) -> str:
    """Format `key:value` as a valid tag, with only letters, digits, `:`, `-` and `_`, and at most 255 characters."""
    return re.sub(r"[^A-Za-z0-9:_-]", "-", f"{key}:{value}")[:255]


def tags(plan: CloudPlan, node: str, shared: Shared) -> list[Any]:
    """List all tags of a node's resource. The cluster's tag is an output of the Tag resource, which must be created first."""
    return [shared["tag"], *sorted(format_tag(key, value) for key, value in plan.tags(node).items() if key != CLUSTER_TAG)]


def network(plan: CloudPlan) -> Shared:
    """Declare the resources that all nodes share: VPC, tags, firewall, SSH key, and a NAT gateway for private nodes."""
    text, region = f"{CLUSTER_TAG}={plan.cluster}", plan.location  # a VPC has a description and no tags
    there = None if plan.options.get("network") else one(NOT_FOUND, do.get_vpc, name=plan.named("network"))
    cidr = there.ip_range if there else plan.network
    vpc = do.Vpc(**plan.called("network"), region=region, ip_range=cidr, description=text)
    # A tag outlives the Droplets that have it. Declared, that of the id is deleted after them.
    id_tags = [do.Tag("id-tag", name=format_tag(ID_TAG, plan.cluster_id))] if plan.cluster_id else []
    # The firewall follows the tag, so a Droplet is behind it from its first second, whichever stack makes it.
    mark = do.Tag("tag", name=format_tag(CLUSTER_TAG, plan.cluster), opts=pulumi.ResourceOptions(depends_on=id_tags))
    out = [_outbound_rule("tcp", _PORTS), _outbound_rule("udp", _PORTS), _outbound_rule("icmp")]
    # Load balancers of Services come from the VPC, and check kube-proxy's health.
    services = [_inbound_rule("tcp", ports, source_addresses=[cidr]) for ports in ("10256", "30000-32767") if plan.ccm]
    inbound = _build_inbound_rules(plan, mark.name) + services
    wall = do.Firewall(**plan.called("firewall"), tags=[mark.name], inbound_rules=inbound, outbound_rules=out)
    owning(wall, defaults=["outboundRules"])
    key = do.SshKey(**plan.called("ssh-key"), public_key=plan.ssh_public_key)
    shared = {"network": vpc.id, "tag": mark.name, "key": key.fingerprint, "firewall": wall.id}
    if plan.private:
        way = do.VpcNatGatewayVpcArgs(vpc_uuid=vpc.id, default_gateway=True)
        gateway = do.VpcNatGateway(**plan.called("gateway"), region=region, type="PUBLIC", size=1, vpcs=[way])
        shared["gateway"] = owning(gateway, defaults=["size"]).id
    return shared


def server(plan: CloudPlan, server: ServerPlan, shared: Shared) -> Mapping[str, Any]:
    """Declare one Droplet. Its volumes are created first, so that they are available when the Droplet boots."""
    # To need their ids is to wait for them: nothing stands open before the firewall is there, or downloads before the gateway is.
    first = [shared[name] for name in ("network", "firewall", *(() if server.public else ("gateway",)))]
    vpc_id = pulumi.Output.all(*first).apply(lambda ids: str(ids[0]))
    if pulumi.runtime.is_dry_run():  # a firewall that must be recreated has no id yet, which would look like another VPC
        vpc_id = shared["network"]
    made = do.Droplet(
        **plan.called(server.name),
        region=server.location,
        size=server.size,
        image=server.image,
        vpc_uuid=vpc_id,
        public_networking=server.public,
        ssh_keys=[shared["key"]],
        user_data=user_data(server),
        volume_ids=[_declare_volume(plan, server, shared, volume) for volume in server.volumes],
        droplet_agent=False,  # it serves the panel's console over an SSH port that the firewall closes
        tags=tags(plan, server.name, shared),
        # Each of these would replace the Droplet when it changes; sloth replaces only nodes that it is told to.
        # A CSI driver, whoever installed it, attaches further volumes; drift.py restores the node's own.
        opts=pulumi.ResourceOptions(ignore_changes=["image", "user_data", "ssh_keys", "region", "droplet_agent", "volume_ids"]),
    )
    address = made.ipv4_address if server.public else ""
    return {"id": made.id, "address": address, "private_address": made.ipv4_address_private}


def _declare_volume(plan: CloudPlan, server: ServerPlan, shared: Shared, volume: Volume) -> Any:
    called, marks = plan.called(f"{server.name}-{volume.name}"), tags(plan, server.name, shared)
    # The plugin fails even to compare a volume that was enlarged by hand with a smaller size.
    grown = pulumi.ResourceOptions(ignore_changes=[] if volume.is_growing else ["size"])
    return do.Volume(**called, region=server.location, size=volume.size, tags=marks, opts=grown).id


def balancer(plan: CloudPlan, shared: Shared, servers: Mapping[str, Mapping[str, Any]]) -> Any:
    """Declare the API's load balancer for TCP 6443 over the private network.

    The load balancer filters clients, and Droplets accept only its traffic.
    """
    made = do.LoadBalancer(
        **plan.called("balancer"),
        region=plan.location,
        vpc_uuid=shared["network"],
        droplet_ids=[number(item["id"]) for item in servers.values()],
        forwarding_rules=[
            do.LoadBalancerForwardingRuleArgs(entry_protocol="tcp", entry_port=6443, target_protocol="tcp", target_port=6443)
        ],
        healthcheck=do.LoadBalancerHealthcheckArgs(protocol="tcp", port=6443),
        firewall=_build_balancer_firewall(plan),
    )
    owning(made, needed=["firewall.allows", "dropletTag", "enableProxyProtocol"])
    hole = _inbound_rule("tcp", "6443", source_load_balancer_uids=[made.id])
    do.Firewall(**plan.called("balancer-firewall"), tags=[shared["tag"]], inbound_rules=[hole])
    return made.ip


def _build_balancer_firewall(plan: CloudPlan) -> do.LoadBalancerFirewallArgs:
    """Return the firewall of the load balancer, which has only an IPv4 address. Without any rule, every client could connect."""
    allowed = [f"cidr:{cidr}" for cidr in plan.access_api if ":" not in cidr]
    return do.LoadBalancerFirewallArgs(allows=allowed) if allowed else do.LoadBalancerFirewallArgs(denies=["cidr:0.0.0.0/0"])


def _build_inbound_rules(plan: CloudPlan, mark: Any) -> list[do.FirewallInboundRuleArgs]:
    """Return the rules for allowed incoming traffic on the public and the private interface. Other traffic is blocked."""
    rules = {
        rule.name: _inbound_rule(rule.protocol, str(rule.port) if rule.port else None, source_addresses=[*rule.sources])
        for rule in plan.firewall_rules()
    }
    if plan.private:  # private Droplets are reached through a public one
        rules["jump"] = _inbound_rule("tcp", "22", source_tags=[mark])
    order = ("mesh", "icmp", "ssh", "jump", "api", *(rule.name for rule in plan.port_rules()))
    return [rules[name] for name in order if name in rules]


def _inbound_rule(protocol: str, ports: str | None, **sources: Any) -> do.FirewallInboundRuleArgs:
    return do.FirewallInboundRuleArgs(protocol=protocol, port_range=ports, **sources)


def _outbound_rule(protocol: str, ports: str | None = None) -> do.FirewallOutboundRuleArgs:
    return do.FirewallOutboundRuleArgs(protocol=protocol, port_range=ports, destination_addresses=[*ANYWHERE])
