"""Declares the Pulumi resources of a cluster on Google Cloud."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

import pulumi
from pulumi_gcp import compute, organizations

from sloth.api import CLUSTER_TAG, CloudPlan, ServerPlan, Shared, owning, user_data

from . import PLUGIN
from .firewall import declare_allow_rule, deny, node_tag, node_tags
from .metadata import CLOSED

_PROBERS = ["35.191.0.0/16", "209.85.152.0/22", "209.85.204.0/22"]  # health checks of passthrough balancers, says Google
_HYPERDISK_ONLY = r"[a-z]4[a-z]?-"  # machine types of the fourth generation: n4, c4a, c4d, m4
_SPOT = {
    "provisioning_model": "SPOT", "preemptible": True, "automatic_restart": False, "on_host_maintenance": "TERMINATE",
    "instance_termination_action": "DELETE",  # the next `sloth up` recreates it; one that is only stopped would stay away
}  # fmt: skip
# Cloud NAT serves those machines that have no address of their own.
_NAT_SETTINGS = {"nat_ip_allocate_option": "AUTO_ONLY", "source_subnetwork_ip_ranges_to_nat": "ALL_SUBNETWORKS_ALL_IP_RANGES"}
# A newer image, other user data, and options of new disks replace nothing. Metadata is sealed whole: user data comes back in it.
_PINNED = [*(f"bootDisk.initializeParams.{name}" for name in ("image", "size", "type", "labels")), 'metadata["user-data"]']
_SCOPES = ["https://www.googleapis.com/auth/cloud-platform"]  # the account's roles decide


def ground(plan: CloudPlan) -> Shared:
    """Declare the VPC and the subnet, and Cloud NAT for private nodes."""
    if plan.existing:
        return _get_existing_network_ids(plan)
    net = compute.Network(**plan.called("network"), **_build_tag_description(plan), auto_create_subnetworks=False).id
    common = {"region": PLUGIN.region(plan.location), **_build_tag_description(plan)}
    subnet = compute.Subnetwork(
        **plan.called("subnet"), network=net, ip_cidr_range=plan.network, private_ip_google_access=True, **common
    )
    shared = {"network": net, "subnet": subnet.id}
    if plan.private:
        router = compute.Router(**plan.called("router"), network=net, **common)
        nat = compute.RouterNat(**plan.called("nat"), region=common["region"], router=router.name, **_NAT_SETTINGS)
        owning(nat, defaults=["natIpAllocateOption", "sourceSubnetworkIpRangesToNat"])
        # Private machines come after their way out: the first thing that they do is to install packages.
        shared["private"] = _add_subnet_dependency(nat, subnet.id)
    return shared


def _get_existing_network_ids(plan: CloudPlan) -> Shared:
    """Return the existing network's ids as plain strings. Pulumi cannot change or delete a resource that is in no stack."""
    project = plan.existing.get("project") or plan.options.get("project") or organizations.get_client_config().project
    subnet = f"projects/{project}/regions/{PLUGIN.region(plan.location)}/subnetworks/{plan.existing['subnet']}"
    return {"network": f"projects/{project}/global/networks/{plan.existing['network']}", "subnet": subnet, "private": subnet}


def _add_subnet_dependency(resource: pulumi.CustomResource, subnet: Any) -> Any:
    """Return `subnet` as an output that depends on `resource`, so that every user of the subnet waits for `resource`."""
    if pulumi.runtime.is_dry_run():  # one that must be recreated has no id yet, which would look like another subnet
        return subnet
    return pulumi.Output.all(subnet, resource.id).apply(lambda both: both[0])


def network(plan: CloudPlan) -> Shared:
    """Declare the network, the firewall rules and a placement policy."""
    shared = ground(plan)
    net, common = shared["network"], {"region": PLUGIN.region(plan.location), **_build_tag_description(plan)}
    # A VPC refuses by itself what no rule lets in. The subnet has IPv4 only: IPv6 sources cannot occur.
    for rule in plan.firewall_rules():
        if rule.port and rule.v4:
            declare_allow_rule(plan, rule.name, net, rule.port, rule.protocol, source_ranges=rule.v4)
    # The most domains that there are: control planes stand on different hardware.
    spread = compute.ResourcePolicy(**plan.called("spread"), group_placement_policy={"availability_domain_count": 8}, **common)
    if plan.private and not plan.options.get("bastion"):  # private nodes are reached through public ones
        nodes = {"source_tags": node_tags(plan)} if plan.existing else {"source_ranges": [plan.network]}
        declare_allow_rule(plan, "jump", net, 22, "tcp", **nodes)
    if plan.existing:
        subnet = _add_subnet_dependency(deny(plan, "deny", net, node_tag(plan)), shared["subnet"])
        shared = {**shared, "subnet": subnet, "private": subnet}
    return {**shared, "spread": spread.id}


def server(plan: CloudPlan, server: ServerPlan, shared: Shared) -> Mapping[str, Any]:
    """Declare an instance with its volumes and a static address, so that its peers find the instance after a restart."""
    tags = labels(plan, server.name)
    asked, newest = plan.options.get("diskType", "pd-balanced"), re.match(_HYPERDISK_ONLY, server.size)
    like = {"type": "hyperdisk-balanced" if newest and asked.startswith("pd-") else asked, "labels": tags}
    subnet = shared["subnet" if server.public else "private"]
    inside = {} if server.public else {"address_type": "INTERNAL", "subnetwork": subnet}
    about = {"region": PLUGIN.region(plan.location), "labels": make_address_labels(plan, server), **inside}
    address = server.address.ip if server.address else compute.Address(**plan.called(f"{server.name}-address"), **about).address
    old = pulumi.ResourceOptions(ignore_changes=["type"])
    disks = [
        compute.Disk(**plan.called(f"{server.name}-{volume.name}"), zone=server.location, size=volume.size, **like, opts=old)
        for volume in server.volumes
    ]
    pinned = [*_PINNED, "attachedDisks"]  # a CSI driver, whoever installed it, adds some; drift.py restores the node's own
    plug = {"access_configs": [{"nat_ip": address}]} if server.public else {"network_ip": address}
    network_tags = [plan.named("targets")] if server.same_name else []  # the firewall rules of gcp-ccm apply to these
    if plan.existing:
        network_tags.append(node_tag(plan, target=server.same_name))
    if plan.existing and server.same_name:
        # Only its own addresses are closed: a Service's packets keep that of their load balancer.
        own = [pulumi.Output.concat(address, "/32"), *([plan.network] if server.public else [])]
        subnet = _add_subnet_dependency(
            deny(plan, f"{server.name}-deny", shared["network"], node_tag(plan, target=True), own), subnet
        )
    machine = compute.Instance(
        **plan.called(server.name),
        zone=server.location,
        machine_type=server.size,
        labels=tags,
        tags=network_tags or None,
        service_account={"email": server.identity, "scopes": _SCOPES} if server.identity else None,
        boot_disk={"initialize_params": {"image": server.image, "size": server.disk or plan.options.get("diskSize", 40), **like}},
        attached_disks=[{"source": disk.id, "device_name": disk.name} for disk in disks],
        network_interfaces=[{"subnetwork": subnet, **plug}],
        metadata={**CLOSED, "user-data": user_data(server)},
        resource_policies=shared["spread"] if server.role == "control-plane" else None,
        scheduling=_SPOT if server.spot else None,
        opts=pulumi.ResourceOptions(ignore_changes=pinned, additional_secret_outputs=["metadata"]),
    )
    # Groups of machines take ids when they are made, and only links when they are changed.
    outputs = {"id": machine.id, "link": machine.self_link, "private_address": machine.network_interfaces[0].network_ip}
    return {**outputs, "address": address if server.public else ""}


def make_address_labels(plan: CloudPlan, server: ServerPlan) -> dict[str, str]:
    """Return the labels of a server's address, by which the survey also finds the server."""
    # The plugin cannot remove a label from a kept address, so the label of an earlier server is overwritten.
    is_named = server.same_name or (server.address is not None and "sloth-instance" in server.address.tags)
    marks = {"sloth-zone": server.location, **({"sloth-instance": plan.named(server.name)} if is_named else {})}
    return {**labels(plan, server.name), **marks}


def balancer(plan: CloudPlan, shared: Shared, servers: Mapping[str, Mapping[str, Any]]) -> Any:
    """Declare a passthrough load balancer. It preserves the client's address, so the firewall's API rule still applies."""
    net, where = shared["network"], {"region": PLUGIN.region(plan.location)}
    zones = {item.name: item.location for item in plan.servers if item.name in plan.balance}
    members = {zone: [servers[name]["link"] for name in zones if zones[name] == zone] for zone in zones.values()}
    declare_allow_rule(plan, "balancer-probe", net, 6443, source_ranges=_PROBERS)
    groups = [
        compute.InstanceGroup(**plan.called(f"balancer-{zone}"), zone=zone, network=net, instances=ids)
        for zone, ids in sorted(members.items())
    ]
    probe = {"tcp_health_check": {"port": 6443}, "check_interval_sec": 5}
    check = compute.RegionHealthCheck(**plan.called("balancer-check"), **_build_tag_description(plan), **probe, **where)
    owning(check, defaults=["checkIntervalSec"])
    service = compute.RegionBackendService(
        **plan.called("balancer-service"),
        **_build_tag_description(plan),
        protocol="TCP",
        health_checks=check.id,
        backends=[{"group": group.self_link, "balancing_mode": "CONNECTION"} for group in groups],
        load_balancing_scheme="EXTERNAL",
        **where,
    )
    address = compute.Address(**plan.called("balancer-address"), labels=labels(plan), **where).address
    guards = []
    if plan.existing and any(item.same_name for item in plan.servers if item.name in plan.balance):
        # On targets of gcp-ccm, the network's own rules would apply to this address.
        guards.append(deny(plan, "balancer-deny", net, node_tag(plan, target=True), [pulumi.Output.concat(address, "/32")]))
    compute.ForwardingRule(
        **plan.called("balancer"),
        backend_service=service.id,
        load_balancing_scheme="EXTERNAL",
        ip_protocol="TCP",
        ports=["6443"],
        ip_address=address,
        opts=pulumi.ResourceOptions(depends_on=guards),
        labels=labels(plan),
        **where,
    )
    return address


def _build_tag_description(plan: CloudPlan) -> dict[str, Any]:
    """Return a description that contains the cluster's tag, for resources that have no labels."""
    return {"description": f"{CLUSTER_TAG}={plan.cluster}"}


def labels(plan: CloudPlan, node: str = "") -> dict[str, str]:
    """Convert the tags to labels of at most 63 lower-case letters, digits, `_` and `-`. A key begins with a letter."""
    words = {_sanitize_label(key).lstrip("0123456789_-"): _sanitize_label(value) for key, value in plan.tags(node).items()}
    return {key: value for key, value in words.items() if key}


def _sanitize_label(text: str) -> str:
    return re.sub(r"[^a-z0-9_-]", "-", text.lower())[:63]
