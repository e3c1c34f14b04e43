"""Declares the Pulumi resources of a cluster on Vultr."""

from __future__ import annotations

from collections.abc import Mapping
from ipaddress import ip_network
from typing import Any

import ediri_vultr as vultr
import pulumi

from sloth.api import CloudPlan, FirewallRule, ServerPlan, Shared, owning, user_data

# Each of these counts only when a server is made, and would replace it when it changes.
CREATE_ONLY_FIELDS = ["os_id", "user_data", "ssh_key_ids", "region"]


def network(plan: CloudPlan) -> Shared:
    cidr = ip_network(plan.network)
    vpc_args = {"region": plan.location, "v4_subnet": str(cidr.network_address), "v4_subnet_mask": cidr.prefixlen}
    vpc = vultr.Vpc(**plan.called("network", "description"), **vpc_args)
    # A server with a firewall group gets only what the group's rules let in.
    group = vultr.FirewallGroup(**plan.called("firewall", "description"))
    for rule in plan.firewall_rules():
        for source in rule.sources:
            # The name tells the content, so that another list of addresses touches only the rules that differ.
            name = f"firewall-{rule.name}-{source.replace(':', '-')}"
            vultr.FirewallRule(name, firewall_group_id=group.id, **_build_firewall_rule(rule, source))
    key = vultr.SSHKey(**plan.called("ssh-key"), ssh_key=plan.ssh_public_key)
    return {"network": vpc.id, "firewall": group.id, "key": key.id}


def server(plan: CloudPlan, server: ServerPlan, shared: Shared) -> Mapping[str, Any]:
    """Declare one instance and its volumes."""
    made = vultr.Instance(
        **plan.called(server.name, "label"),
        region=server.location,
        plan=server.size,
        os_id=int(server.image),
        hostname=server.name,
        tags=[f"{key}:{value}" for key, value in plan.tags(server.name).items()],
        user_data=user_data(server),  # as it is: direct.py does the base64
        ssh_key_ids=[shared["key"]],
        firewall_group_id=shared["firewall"],
        vpc_ids=[shared["network"]],
        enable_ipv6=False,
        activation_email=False,
        # A node that shall be replaced goes first: one name, one server, whatever a run that is cut off leaves.
        # Whoever has the URL in `kvm` has the console, and older stacks have it in plain.
        opts=pulumi.ResourceOptions(
            ignore_changes=CREATE_ONLY_FIELDS, delete_before_replace=True, additional_secret_outputs=["kvm"]
        ),
    )
    owning(made, defaults=["enableIpv6"])
    for volume in server.volumes:
        vultr.BlockStorage(
            **plan.called(f"{server.name}-{volume.name}", "label"),
            region=server.location,
            size_gb=volume.size,
            block_type=plan.options.get("volumeType") or "high_perf",
            attached_to_instance=made.id,
            live=True,  # attached and detached without a restart of the server
            opts=pulumi.ResourceOptions(ignore_changes=["block_type"]),
        )
    return {"id": made.id, "address": made.main_ip, "private_address": made.internal_ip}


def balancer(plan: CloudPlan, shared: Shared, servers: Mapping[str, Mapping[str, Any]]) -> Any:
    """Declare the API's load balancer for TCP 6443. It connects inside the VPC, so the servers' firewall needs no rule for it."""
    made = vultr.LoadBalancer(
        **plan.called("balancer", "label"),
        region=plan.location,
        vpc=shared["network"],
        forwarding_rules=[{"frontend_protocol": "tcp", "frontend_port": 6443, "backend_protocol": "tcp", "backend_port": 6443}],
        health_check={
            "protocol": "tcp",
            "port": 6443,
            "check_interval": 10,
            "response_timeout": 5,
            "unhealthy_threshold": 3,
            "healthy_threshold": 2,
        },
        # Without any rule everybody might come in.
        firewall_rules=[
            {"port": 6443, "ip_type": _get_ip_type(cidr), "source": cidr} for cidr in plan.access_api or (plan.network,)
        ],
        attached_instances=[item["id"] for item in servers.values()],
    )
    return made.ipv4


def _build_firewall_rule(rule: FirewallRule, cidr: str) -> dict[str, Any]:
    found = ip_network(cidr, strict=False)
    subnet = {"ip_type": _get_ip_type(cidr), "subnet": str(found.network_address), "subnet_size": found.prefixlen}
    return {"notes": rule.name, "protocol": rule.protocol, **subnet, **({"port": str(rule.port)} if rule.port else {})}


def _get_ip_type(cidr: str) -> str:
    return f"v{ip_network(cidr, strict=False).version}"
