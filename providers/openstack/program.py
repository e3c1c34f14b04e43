"""Declares the Pulumi resources of a cluster on an OpenStack cloud."""

from __future__ import annotations

from collections.abc import Mapping
from ipaddress import ip_network
from typing import Any

import pulumi
from pulumi_openstack import blockstorage, compute, loadbalancer, networking

from sloth.api import CloudPlan, ServerPlan, Shared, fitting, one, owning, user_data

# Each of these counts only when a server is made, and would replace it when it changes; another image would erase it.
CREATE_ONLY_FIELDS = ["image_id", "block_devices", "user_data", "key_pair", "availability_zone", "scheduler_hints", "networks"]
_MAX_TAG_LENGTH = 60  # characters that the compute service allows in a tag


def tags(plan: CloudPlan, node: str = "") -> list[str]:
    """Tags for cluster and node. The user's labels are in the metadata of servers and volumes, because tags do not allow `/`."""
    own = plan.tags(node)
    return [tag for key, value in own.items() if key not in plan.labels and len(tag := f"{key}:{value}") <= _MAX_TAG_LENGTH]


def metadata(plan: CloudPlan, node: str) -> dict[str, str]:
    """All tags as metadata, with keys that the compute service allows."""
    return fitting(plan.tags(node), r"[^A-Za-z0-9_.: -]")


def network(plan: CloudPlan) -> Shared:
    """Declare the resources that all nodes share: network, subnet, router, key pair, security group and server group."""
    outside = networking.get_network_output(external=True, name=plan.options.get("externalNetwork"))
    net = networking.Network(**_build_name_and_tags(plan, "network"))
    inside = {"network_id": net.id, "cidr": plan.network, "ip_version": 4, "dns_nameservers": plan.options.get("dnsServers")}
    subnet = networking.Subnet(**_build_name_and_tags(plan, "subnet"), **inside)
    # The router translates addresses for servers without a public one, and carries the public ones of the others.
    router = networking.Router(**_build_name_and_tags(plan, "router"), external_network_id=outside.id)
    way = networking.RouterInterface("router-interface", router_id=router.id, subnet_id=subnet.id)
    # Key pairs are unique by name, so a new key needs the old one gone first. Servers get the name as a plain text: were it the
    # key's output, the engine would take that for a reason to replace them all. They wait for it through the firewall.
    first = pulumi.ResourceOptions(delete_before_replace=True)
    key = compute.Keypair(**plan.called("ssh-key"), public_key=plan.ssh_public_key, opts=first)
    # A group lets in only what its rules name, and everything out.
    group = networking.SecGroup(**_build_name_and_tags(plan, "firewall"), opts=pulumi.ResourceOptions(depends_on=[key]))
    for name, rule in _rules(plan).items():
        networking.SecGroupRule(name, security_group_id=group.id, direction="ingress", **rule)
    apart = compute.ServerGroup(**plan.called("placement"), policies="soft-anti-affinity")
    # The subnet as the interface knows it: a public address is refused before the router is there.
    shared = {"network": net.id, "subnet": way.subnet_id, "firewall": group.id, "placement": apart.id, "outside": outside.name}
    return {**shared, "key": plan.named("ssh-key"), **_read_volume_zones()}


def _read_volume_zones() -> Shared:
    """Return the availability zones for volumes as one space-separated string. Empty if the cloud does not report the zones."""
    zones = one(".", blockstorage.get_availability_zones_v3)
    return {"disk zones": " ".join(zones.names)} if zones and zones.names else {}


def server(plan: CloudPlan, server: ServerPlan, shared: Shared) -> Mapping[str, Any]:
    """Declare one server with its port, public address and volumes."""
    port = networking.Port(
        **_build_name_and_tags(plan, f"{server.name}-port", server.name),
        network_id=shared["network"],
        fixed_ips=[{"subnet_id": shared["subnet"]}],
        security_group_ids=[shared["firewall"]],
    )
    owning(port, shared=["securityGroupIds", "fixedIps"])
    about = metadata(plan, server.name)
    made = compute.Instance(
        **_build_name_and_tags(plan, server.name, server.name),
        flavor_name=server.size,
        availability_zone=server.location,
        **_build_boot_disk_args(plan, server),
        user_data=user_data(server),
        key_pair=shared["key"],
        networks=[{"port": port.id}],
        scheduler_hints=[{"group": shared["placement"]}] if server.role == "control-plane" else None,
        metadata=about,
        # A port serves one server at a time, so a node that shall be replaced goes first.
        opts=pulumi.ResourceOptions(ignore_changes=CREATE_ONLY_FIELDS, delete_before_replace=True),
    )
    # Clouds with real zones attach a volume only within its own.
    where = server.location if server.location in shared.get("disk zones", "").split(" ") else None
    kind = {"volume_type": plan.options.get("volumeType"), "availability_zone": where}
    for volume in server.volumes:
        disk = f"{server.name}-{volume.name}"
        # The plugin enlarges an attached volume only with this switch. Set on all, it would update existing ones.
        size = {"size": volume.size, "enable_online_resize": volume.is_growing or None}
        pinned = ["volume_type", "availability_zone", *([] if volume.is_growing else ["enable_online_resize"])]
        opts = pulumi.ResourceOptions(ignore_changes=pinned)
        held = blockstorage.Volume(**plan.called(disk), **size, metadata=about, **kind, opts=opts)
        compute.VolumeAttach(f"{disk}-attachment", instance_id=made.id, volume_id=held.id)
    address = _declare_floating_ip(plan, server.name, port.id, shared, server.name) if server.public else ""
    return {"id": made.id, "address": address, "private_address": port.all_fixed_ips[0]}


def _build_boot_disk_args(plan: CloudPlan, server: ServerPlan) -> dict[str, Any]:
    size = server.disk or int(plan.options.get("rootDisk", "0").removesuffix("Gi"))
    if not size:
        return {"image_id": server.image}
    disk = {"source_type": "image", "destination_type": "volume", "uuid": server.image, "boot_index": 0}
    more = {"volume_size": size, "delete_on_termination": True}
    return {"block_devices": [{**disk, **more, "volume_type": plan.options.get("volumeType")}]}


def _declare_floating_ip(plan: CloudPlan, part: str, port: Any, shared: Shared, node: str = "") -> Any:
    called = plan.called(f"{part}-address", "description")
    return networking.FloatingIp(**called, pool=shared["outside"], port_id=port, tags=tags(plan, node)).address


def balancer(plan: CloudPlan, shared: Shared, servers: Mapping[str, Mapping[str, Any]]) -> Any:
    """Declare the API's load balancer for TCP 6443, with a public address."""
    subnet = shared["subnet"]
    made = loadbalancer.LoadBalancer(**_build_name_and_tags(plan, "balancer"), vip_subnet_id=subnet)
    # An empty list would let in everybody; the address is of IPv4, and the list may hold nothing else.
    allowed = [cidr for opening in plan.firewall_rules() if opening.name == "api" for cidr in opening.v4] or [plan.network]
    port = {"protocol": "TCP", "protocol_port": 6443, "allowed_cidrs": allowed}
    listener = loadbalancer.Listener(**_build_name_and_tags(plan, "balancer-listener"), loadbalancer_id=made.id, **port)
    spread = {"protocol": "TCP", "lb_method": "ROUND_ROBIN"}
    pool = loadbalancer.Pool(**_build_name_and_tags(plan, "balancer-pool"), listener_id=listener.id, **spread)
    owning(pool, defaults=["lbMethod"])
    times = {"delay": 10, "timeout": 5, "max_retries": 3}
    monitor = loadbalancer.Monitor(**plan.called("balancer-monitor"), pool_id=pool.id, type="TCP", **times)
    owning(monitor, defaults=["delay", "timeout", "maxRetries"])
    for node, item in servers.items():
        member = {"subnet_id": subnet, "address": item["private_address"], "protocol_port": 6443}
        loadbalancer.Member(**_build_name_and_tags(plan, f"{node}-member", node), pool_id=pool.id, **member)
    return _declare_floating_ip(plan, "balancer", made.vip_port_id, shared)


def _rules(plan: CloudPlan) -> dict[str, dict[str, Any]]:
    """Return the security group's rules by name.

    A name is derived from the rule's content, so that a changed address list affects only the rules that differ.
    """
    found: dict[str, dict[str, Any]] = {}

    def rule(what: str, cidr: str, protocol: str, port: int | None = None) -> None:
        source = ip_network(cidr, strict=False)
        kind = "ipv6-icmp" if (protocol, source.version) == ("icmp", 6) else protocol
        ports = {"port_range_min": port, "port_range_max": port} if port else {}
        more = {"description": what, "ethertype": f"IPv{source.version}", "remote_ip_prefix": str(source), **ports}
        found[f"firewall-{what}-{str(source).replace(':', '-')}"] = {"protocol": kind, **more}

    for opening in (*plan.firewall_rules(), *plan.internal_rules()):
        for cidr in opening.sources:
            rule(opening.name, cidr, opening.protocol, opening.port)
    return found


def _build_name_and_tags(plan: CloudPlan, part: str, node: str = "") -> dict[str, Any]:
    return {**plan.called(part), "tags": tags(plan, node)}
