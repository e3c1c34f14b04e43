"""Declares the Pulumi resources of a cluster on Azure."""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping, Sequence
from typing import Any

import pulumi
from pulumi_azure import compute, core, lb
from pulumi_azure import network as az

from sloth.api import ANYWHERE, CloudPlan, ServerPlan, Shared, fitting, owning, user_data

from . import PLUGIN, zone_of

ZONE_TAG = "sloth:zone"  # functions of the SDK do not tell a machine's zone
# Each would replace the machine, or switch it off as all others.
_PINNED = ["customData", "sourceImageReference", "sourceImageId", "adminSshKeys", "osDisk"]
_SPOT = {"priority": "Spot", "eviction_policy": "Delete"}  # the next `sloth up` recreates it; a stopped one would stay away
_STANDARD = {"sku": "Standard", "allocation_method": "Static"}


def network(plan: CloudPlan) -> Shared:
    """Declare the resource group, network, security group and availability set, and a NAT gateway for private nodes."""
    common = _build_location_and_tags(plan)
    group = core.ResourceGroup(**plan.called("group"), **common).name
    there = {"resource_group_name": group, **common}
    firewall = az.NetworkSecurityGroup(**plan.called("firewall"), security_rules=_rules(plan), **there)
    guard = owning(firewall, shared={"securityRules": _is_deny_or_outbound}).id
    if plan.ccm:  # azure-ccm needs a group for its rules. It gets one that nothing uses: `up` would undo changes to the other.
        theirs = pulumi.ResourceOptions(ignore_changes=["securityRules"])
        az.NetworkSecurityGroup(**plan.called("services"), **there, opts=theirs)
    spread = compute.AvailabilitySet(**plan.called("spread"), platform_fault_domain_count=2, managed=True, **there).id
    subnets = {**ground(plan), "firewall": guard} if plan.existing else _declare_own_network(plan, guard, there)
    return {"group": group, "spread": spread, **subnets}


def ground(plan: CloudPlan) -> Shared:
    """Return the existing network's ids as plain strings. Pulumi cannot change or delete a resource that is in no stack."""
    existing = plan.existing
    where = {"resource_group_name": existing["resourceGroup"], "virtual_network_name": existing["network"]}
    subnet = az.get_subnet(name=existing["subnet"], **where).id
    return {"network": subnet.rpartition("/subnets/")[0], "subnet": subnet, "private": subnet}


def _declare_own_network(plan: CloudPlan, guard: Any, there: Mapping[str, Any]) -> Shared:
    group = there["resource_group_name"]
    cidr = ipaddress.ip_network(plan.network, strict=False)
    net = az.VirtualNetwork(**plan.called("network"), address_spaces=[str(cidr)], **there)
    owning(net, shared=["addressSpaces"])
    # Two halves: what a NAT gateway serves, it serves whole, and it would take public nodes' own address from them.
    inside = {"resource_group_name": group, "virtual_network_name": net.name, "default_outbound_access_enabled": False}
    first, second = (str(half) for half in cidr.subnets())

    def part(name: str, firewall: str, half: str) -> Any:
        subnet = az.Subnet(**plan.called(name), address_prefixes=[half], **inside).id
        # The id comes from the association, so that machines are created after the firewall.
        return az.SubnetNetworkSecurityGroupAssociation(firewall, subnet_id=subnet, network_security_group_id=guard).subnet_id

    shared = {"network": net.id, "subnet": part("subnet", "subnet-firewall", first)}
    if plan.private:
        private = part("private", "private-firewall", second)
        address = az.PublicIp(**plan.called("nat-address"), **_STANDARD, **there).id
        nat = az.NatGateway(**plan.called("nat"), sku_name="Standard", **there).id
        out = az.NatGatewayPublicIpAssociation("nat-out", nat_gateway_id=nat, public_ip_address_id=address).nat_gateway_id
        # Private machines come after their way out.
        shared["private"] = az.SubnetNatGatewayAssociation("private-nat", nat_gateway_id=out, subnet_id=private).subnet_id
    return shared


def server(plan: CloudPlan, server: ServerPlan, shared: Shared) -> Mapping[str, Any]:
    """Declare a virtual machine with its address, network interface and disks."""
    common, zone = _build_location_and_tags(plan, server.name), zone_of(server.location) or None
    there = {"resource_group_name": shared["group"], **common}
    address = az.PublicIp(**plan.called(f"{server.name}-address"), **_STANDARD, **there) if server.public else None
    plug = {"name": "main", "private_ip_address_allocation": "Dynamic", "subnet_id": shared["subnet" if address else "private"]}
    plug |= {"public_ip_address_id": address.id} if address else {}
    nic = az.NetworkInterface(**plan.called(f"{server.name}-nic"), ip_configurations=[plug], **there)
    owning(nic, shared=["ipConfigurations"])
    guards = []
    if plan.existing:  # the subnet keeps its own security group, if it has one
        link = {"network_interface_id": nic.id, "network_security_group_id": shared["firewall"]}
        guards.append(az.NetworkInterfaceSecurityGroupAssociation(f"{server.name}-firewall", **link))
    # The Azure CLI prints a spelling that the plugin refuses.
    identity = server.identity.replace("/resourcegroups/", "/resourceGroups/")
    kind = str(plan.options.get("diskType", "StandardSSD_LRS"))
    disk = {"name": plan.named(f"{server.name}-disk"), "disk_size_gb": server.disk or plan.options.get("diskSize", 64)}
    machine = compute.LinuxVirtualMachine(
        **plan.called(server.name),
        size=server.size,
        zone=zone,
        network_interface_ids=[nic.id],
        admin_username=PLUGIN.user,
        admin_ssh_keys=[{"username": PLUGIN.user, "public_key": plan.ssh_public_key}],
        os_disk={"caching": "ReadOnly", "storage_account_type": kind, **disk},
        # Custom data, not user data: the metadata service does not give it to what runs on the node.
        custom_data=user_data(server, encoded=True),
        identity={"type": "UserAssigned", "identity_ids": [identity]} if identity else None,
        # Zones are apart already, and machines in zones cannot be in a set.
        availability_set_id=shared["spread"] if server.role == "control-plane" and not zone and not server.spot else None,
        opts=pulumi.ResourceOptions(ignore_changes=_PINNED, depends_on=guards),
        **(_SPOT if server.spot else {}),
        **_build_image_fields(server.image),
        **{**there, "tags": {**common["tags"], ZONE_TAG: server.location}},
    )
    owning(machine, defaults=["identity.type"], shared=["identity.identityIds"])
    for lun, volume in enumerate(server.volumes):
        part = f"{server.name}-{volume.name}"
        form = {"create_option": "Empty", "disk_size_gb": volume.size, "storage_account_type": kind, "zone": zone}
        old = pulumi.ResourceOptions(ignore_changes=["storageAccountType"])
        data = compute.ManagedDisk(**plan.called(part), **form, **there, opts=old)
        hook = {"virtual_machine_id": machine.id, "managed_disk_id": data.id, "lun": lun, "caching": "None"}
        # The number stays: others may come and go.
        attachment = compute.DataDiskAttachment(f"{part}-attachment", **hook, opts=pulumi.ResourceOptions(ignore_changes=["lun"]))
        owning(attachment, defaults=["caching"])  # Azure detaches a disk to change it
    return {"id": machine.id, "address": address.ip_address if address else "", "private_address": nic.private_ip_address}


def balancer(plan: CloudPlan, shared: Shared, servers: Mapping[str, Mapping[str, Any]]) -> Any:
    """Declare the API's load balancer. It preserves the client's address, so the security group's API rule still applies."""
    there = {"resource_group_name": shared["group"], **_build_location_and_tags(plan)}
    address = az.PublicIp(**plan.called("balancer-address"), **_STANDARD, **there)
    front = {"name": "api", "public_ip_address_id": address.id}
    made = lb.LoadBalancer(**plan.called("balancer"), sku="Standard", frontend_ip_configurations=[front], **there)
    mine = {"loadbalancer_id": made.id}
    pool = lb.BackendAddressPool(**plan.called("balancer-pool"), **mine).id
    check = lb.Probe(**plan.called("balancer-probe"), protocol="Tcp", port=6443, interval_in_seconds=5, **mine)
    probe = owning(check, defaults=["intervalInSeconds"]).id
    rule = lb.Rule(
        **plan.called("balancer-api"),
        protocol="Tcp",
        frontend_port=6443,
        backend_port=6443,
        probe_id=probe,
        frontend_ip_configuration_name="api",
        backend_address_pool_ids=[pool],
        disable_outbound_snat=True,
        **mine,
    )
    # After the rule, and deleted before it: probe and rule write the whole balancer, and Azure breaks off one of two writes.
    last = pulumi.ResourceOptions(depends_on=[rule])
    member = {"virtual_network_id": shared["network"], "backend_address_pool_id": pool}
    for name, item in servers.items():
        lb.BackendAddressPoolAddress(**plan.called(f"{name}-balanced"), ip_address=item["private_address"], **member, opts=last)
    return address.ip_address


def _build_location_and_tags(plan: CloudPlan, node: str = "") -> dict[str, Any]:
    return {"location": PLUGIN.region(plan.location), "tags": labels(plan, node)}


def labels(plan: CloudPlan, node: str = "") -> dict[str, str]:
    """Return the tags, with keys adjusted to Azure's rules. Keys that begin with azure, microsoft or windows are reserved."""
    return fitting(plan.tags(node), r"(?i)^(?=azure|microsoft|windows)|[<>%&\\?/]")


def _rules(plan: CloudPlan) -> list[dict[str, Any]]:
    """Return the security rules for incoming traffic. The network has IPv4 only, so IPv6 sources are ignored."""
    jumps = [plan.network] if plan.private and not plan.existing else []  # private nodes are reached through public ones
    wanted: list[tuple[str, str, Any, Sequence[str]]] = [
        ("mesh", "Udp", plan.mesh_port, ANYWHERE),  # nodes at other clouds must get here: WireGuard answers only known keys
        ("ssh", "Tcp", 22, [*plan.access_ssh, *jumps]),
        ("api", "Tcp", 6443, plan.access_api),
        ("probe", "Tcp", "*" if plan.ccm else 6443, ["AzureLoadBalancer"]),
        # Azure itself would let in all of the network and of peered ones.
        ("deny", "*", "*", ["*"]),
        # Only a Service's packets get this far: they keep its load balancer's address (floating IP). A node's public address
        # is translated to its private one before any rule applies (Microsoft Learn, "Network security groups").
        ("services", "*", "*", ["*"] if plan.ccm else []),
        *((rule.name, rule.protocol.capitalize(), rule.port, rule.sources) for rule in plan.port_rules()),
    ]
    last, targets = {"deny": 4000, "services": 4010}, {"deny": plan.network} if plan.ccm else {}
    return [
        {
            "name": name,
            "priority": last.get(name, 100 + 10 * number),
            "direction": "Inbound",
            "access": "Deny" if name == "deny" else "Allow",
            "protocol": protocol,
            "source_port_range": "*",
            "destination_address_prefix": targets.get(name, "*"),
            "destination_port_range": str(port),
            **_build_source_fields(sources),
        }
        for number, (name, protocol, port, sources) in enumerate(wanted)
        if _build_source_fields(sources)
    ]


def _is_deny_or_outbound(rule: Mapping[str, Any]) -> bool:
    return bool(rule["access"] == "Deny" or rule["direction"] == "Outbound")


def _build_source_fields(given: Sequence[str]) -> dict[str, Any]:
    """Return the source fields of a security rule. A keyword such as `*` must stand alone, whereas networks form a list."""
    ranges = [cidr for cidr in given if ":" not in cidr]
    words = [cidr for cidr in ranges if "/" not in cidr]
    return {"source_address_prefix": words[0]} if words else {"source_address_prefixes": ranges} if ranges else {}


def _build_image_fields(image: str) -> dict[str, Any]:
    """Return the machine's image field for a marketplace `PUBLISHER:OFFER:SKU:VERSION` or for the id of a custom image."""
    if image.count(":") != 3:
        return {"source_image_id": image}
    return {"source_image_reference": dict(zip(("publisher", "offer", "sku", "version"), image.split(":"), strict=True))}
