"""Declares the Pulumi resources of a cluster on Hetzner Cloud."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import pulumi
import pulumi_hcloud as hcloud

from sloth.api import ANYWHERE, CLUSTER_TAG, ID_TAG, NODE_TAG, CloudPlan, ServerPlan, Shared, number, owning, user_data

from . import PLUGIN
from .outbound import outbound_rules

# Label keys at Hetzner are like those of Kubernetes: a prefix before a slash, no colon.
LABELS = {CLUSTER_TAG: "sloth.dev/cluster", ID_TAG: "sloth.dev/id", NODE_TAG: "sloth.dev/node"}
# Each of these would replace or stop the server when it changes; sloth replaces only nodes that it is told to.
_PINNED = ["image", "user_data", "ssh_keys", "location", "placement_group_id"]


def network(plan: CloudPlan) -> Shared:
    """Declare the resources that all nodes share: network, firewall, SSH key and placement group."""
    zone = PLUGIN.region(plan.location)  # `check` saw that all are of one zone
    subnets = _get_existing_network_ids(plan) if plan.existing else _declare_own_network(plan, zone)
    applied = pulumi.ResourceOptions(ignore_changes=["apply_tos"])  # servers attach themselves
    firewall = hcloud.Firewall(
        **_build_name_and_labels(plan, "firewall"), rules=_rules(plan) + _build_outbound_rules(plan), opts=applied
    )
    if "outbound" not in plan.options:  # without its last outgoing rule, a firewall lets everything out
        owning(firewall, shared={"rules": lambda rule: rule["direction"] == "out"})
    key = hcloud.SshKey(**_build_name_and_labels(plan, "key"), public_key=plan.ssh_public_key)
    # A spread group holds at most 10 servers. Control planes are fewer; workers are left out, since which of several groups a
    # worker is in would depend on the others, and Kubernetes bears the loss of one anyway.
    group = hcloud.PlacementGroup(**_build_name_and_labels(plan, "spread"), type="spread")
    return {**subnets, "firewall": firewall.id, "key": key.id, "spread": group.id, "zone": zone}


def _declare_own_network(plan: CloudPlan, zone: str) -> Shared:
    net = hcloud.Network(**_build_name_and_labels(plan, "network"), ip_range=plan.network)
    subnet = hcloud.NetworkSubnet("subnet", network_id=number(net.id), type="cloud", network_zone=zone, ip_range=plan.network)
    # No server can join the network before its subnet is there, so servers are given that one's id.
    return {"network": net.id, "subnet": subnet.id}


def _get_existing_network_ids(plan: CloudPlan) -> Shared:
    """Return the existing network's ids as plain strings. Pulumi cannot change or delete a resource that is in no stack."""
    ident = int(hcloud.get_network(name=plan.existing["network"]).id)
    return {"network": str(ident), "subnet": f"{ident}-{plan.existing['subnet']}"}


def server(plan: CloudPlan, server: ServerPlan, shared: Shared) -> Mapping[str, Any]:
    """Declare one server, its address in the private network and its volumes."""
    made = hcloud.Server(
        **_build_name_and_labels(plan, server.name, server.name),
        server_type=server.size,
        location=server.location,
        image=server.image,
        user_data=user_data(server),
        ssh_keys=[shared["key"]],
        placement_group_id=number(shared["spread"]) if server.role == "control-plane" else None,
        opts=pulumi.ResourceOptions(ignore_changes=[*_PINNED, "public_nets"] if server.public else _PINNED),
        **_build_server_network_args(server, shared),
    )
    owning(made, shared=["firewallIds", "networks"])
    ident = number(made.id)
    inside = made.networks.apply(lambda all_: all_[0].ip) if not server.public else _attach_to_network(server, shared, ident)
    if server.name == plan.forwarder and not plan.existing:  # a route would divert the neighbours' traffic too
        first = pulumi.ResourceOptions(delete_before_replace=True)  # a network has one route for a destination
        way = {"network_id": number(shared["network"]), "destination": ANYWHERE[0], "gateway": inside}
        hcloud.NetworkRoute("way-out", **way, opts=first)
    for volume in server.volumes:
        # Empty: the node itself makes the file system, as at all clouds.
        called = _build_name_and_labels(plan, f"{server.name}-{volume.name}", server.name)
        hcloud.Volume(**called, size=volume.size, server_id=ident, automount=False)
    return {"id": made.id, "address": made.ipv4_address if server.public else "", "private_address": inside}


def _build_server_network_args(server: ServerPlan, shared: Shared) -> dict[str, Any]:
    """Return a server's network and firewall arguments.

    A new server must be in some network, and Hetzner rejects a firewall for a server without a public address.
    """
    if server.public:
        kept = (
            [hcloud.ServerPublicNetArgs(ipv4_enabled=True, ipv6_enabled=True, ipv4=int(server.address.id))]
            if server.address
            else None
        )
        return {"firewall_ids": [number(shared["firewall"])], "public_nets": kept}
    closed = hcloud.ServerPublicNetArgs(ipv4_enabled=False, ipv6_enabled=False)
    return {"public_nets": [closed], "networks": [hcloud.ServerNetworkArgs(subnet_id=shared["subnet"], alias_ips=[])]}


def _attach_to_network(server: ServerPlan, shared: Shared, ident: Any) -> Any:
    return hcloud.ServerNetwork(f"{server.name}-network", server_id=ident, subnet_id=shared["subnet"]).ip


def balancer(plan: CloudPlan, shared: Shared, servers: Mapping[str, Mapping[str, Any]]) -> Any:
    """Declare the API's load balancer for TCP 6443. It uses the private network, so servers need no firewall rule for it."""
    made = hcloud.LoadBalancer(**_build_name_and_labels(plan, "api"), load_balancer_type="lb11", network_zone=shared["zone"])
    owning(made, defaults=["loadBalancerType"])
    ident = number(made.id)
    joined = hcloud.LoadBalancerNetwork("api-network", load_balancer_id=ident, subnet_id=shared["subnet"])
    ports = {"listen_port": 6443, "destination_port": 6443}
    service = hcloud.LoadBalancerService("api-service", load_balancer_id=made.id, protocol="tcp", **ports)
    owning(service, needed=["proxyprotocol"])  # the API server does not speak it
    for name, item in servers.items():
        target = {"type": "server", "server_id": number(item["id"]), "use_private_ip": True}
        after = pulumi.ResourceOptions(depends_on=[joined])
        hcloud.LoadBalancerTarget(f"{name}-target", load_balancer_id=ident, **target, opts=after)
    return made.ipv4


def _rules(plan: CloudPlan) -> list[hcloud.FirewallRuleArgs]:
    """Return the rules for traffic from the internet. The firewall blocks the rest, but does not filter the private network."""
    return [
        hcloud.FirewallRuleArgs(
            direction="in",
            description=rule.text,
            protocol=rule.protocol,
            source_ips=[*rule.sources],
            port=str(rule.port) if rule.port else None,
        )
        for rule in plan.firewall_rules()
    ]


def _build_outbound_rules(plan: CloudPlan) -> list[hcloud.FirewallRuleArgs]:
    return [
        hcloud.FirewallRuleArgs(direction="out", protocol=protocol, port=port or None, destination_ips=[*destinations])
        for protocol, port, destinations in outbound_rules(plan.options, plan.mesh_port)
    ]


def _build_name_and_labels(plan: CloudPlan, part: str, node: str = "") -> dict[str, Any]:
    return {**plan.called(part), "labels": build_labels(plan, node)}


def build_labels(plan: CloudPlan, node: str = "") -> dict[str, str]:
    """Return the tags of a resource, with keys that Hetzner accepts."""
    return {LABELS.get(key, key): value for key, value in plan.tags(node).items()}
