"""Declares the Pulumi resources of a cluster on AWS."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from ipaddress import ip_network
from typing import Any

import pulumi
import pulumi_aws as aws

from sloth.api import ANYWHERE, CloudPlan, ServerPlan, Shared, fitting, owning, user_data

from .existing import get_network_ids, has_public_subnet, subnet_key
from .roles import declare_profile

# The next `sloth up` recreates it; one that is only stopped would stay away.
_SPOT = {"market_type": "spot", "spot_options": {"instance_interruption_behavior": "terminate", "spot_instance_type": "one-time"}}


def ground(plan: CloudPlan, *, managed: bool = True) -> Shared:
    """Declare the VPC, subnets and NAT.

    Every zone gets a subnet, because subnets are free and a node in a new zone then does not change the other nodes.
    """
    if plan.existing:
        return get_network_ids(plan)
    vpc = aws.ec2.Vpc(**_build_name_and_tags(plan, "network"), cidr_block=plan.network, enable_dns_hostnames=True)
    way_out = aws.ec2.InternetGateway(**_build_name_and_tags(plan, "internet"), vpc_id=vpc.id)
    # No local or wavelength zones: they are rented apart and lack half of the sizes.
    usual = [{"name": "opt-in-status", "values": ["opt-in-not-required"]}]
    zones = sorted(aws.get_availability_zones(state="available", filters=usual).names)
    public = _declare_subnets(plan, "public", vpc, zones, managed, gateway_id=way_out.id)
    private = {}
    if plan.private:
        address = aws.ec2.Eip(
            **_build_name_and_tags(plan, "nat-address"), domain="vpc", opts=pulumi.ResourceOptions(depends_on=[way_out])
        )
        # Where nodes are: some zones have no NAT gateways. It stays there, whoever comes and goes.
        nat_args = {"subnet_id": public[f"public-{plan.location}"], "opts": pulumi.ResourceOptions(ignore_changes=["subnetId"])}
        nat = aws.ec2.NatGateway(**_build_name_and_tags(plan, "nat"), allocation_id=address.id, **nat_args)
        private = _declare_subnets(plan, "private", vpc, zones, managed, nat_gateway_id=nat.id)
    return {**public, **private, "vpc": vpc.id}


def network(plan: CloudPlan) -> Shared:
    """Declare the resources that all nodes share: network, security groups, key pair, placement group and instance profiles."""
    shared = ground(plan, managed=False)
    # AWS keeps names that begin with `sg-` for itself.
    name = f"nodes-{plan.cluster}" if plan.cluster.startswith("sg-") else plan.named("nodes")
    about = {"name": name, "description": "Nodes of the cluster", "vpc_id": shared["vpc"]}
    out = [_build_rule("everything", "-1", ANYWHERE, 0)]
    group = aws.ec2.SecurityGroup(**_build_name_and_tags(plan, "nodes"), **about, ingress=_rules(plan), egress=out)
    owning(group, defaults=["egress"])
    key = aws.ec2.KeyPair(**_build_name_and_tags(plan, "key"), key_name=plan.named("key"), public_key=plan.ssh_public_key)
    # Seven instances per zone at most: enough for control planes; workers are left out, Kubernetes bears the loss of one.
    spread = aws.ec2.PlacementGroup(**_build_name_and_tags(plan, "spread"), name=plan.named("spread"), strategy="spread")
    profiles = {f"profile-{pool}": declare_profile(plan, pool, labels(plan)) for pool in plan.roles}
    services = {"services": _declare_services_group(plan, f"{name}.services", shared["vpc"])} if plan.existing else {}
    return {**shared, **profiles, **services, "group": group.id, "key": key.key_name, "spread": spread.name}


def _declare_services_group(plan: CloudPlan, name: str, vpc: Any) -> Any:
    """Declare the security group in which aws-ccm allows its load balancers.

    A rule for the whole VPC would also allow other hosts. The group exists even without the addon, because a group cannot be
    deleted while an instance uses it. drift.py checks the group's rules.
    """
    about = _build_name_and_tags(plan, "services")
    if plan.ccm:
        about["tags"][f"kubernetes.io/cluster/{plan.cluster}"] = "shared"
    return aws.ec2.SecurityGroup(**about, name=name, description="Load balancers of Services", vpc_id=vpc).id


def server(plan: CloudPlan, server: ServerPlan, shared: Shared) -> Mapping[str, Any]:
    """Declare one instance and its volumes."""
    tags = _build_name_and_tags(plan, server.name, server.name)["tags"]
    size = server.disk or int(plan.options.get("disk") or 40)
    system = {"encrypted": True, "volume_type": "gp3", "volume_size": size, "tags": tags}
    disks = [_declare_volume(plan, server, index) for index in range(len(server.volumes))]
    made = aws.ec2.Instance(
        server.name,
        ami=server.image,
        instance_type=server.size,
        tags={**tags, f"kubernetes.io/cluster/{plan.cluster}": "shared"} if plan.ccm else tags,  # aws-ccm sees no others
        subnet_id=shared[subnet_key(server.location, public=server.public)],
        associate_public_ip_address=server.public,
        vpc_security_group_ids=_list_security_groups(plan, server, shared),
        iam_instance_profile=shared[f"profile-{server.pool}"] if server.pool in plan.roles else None,
        key_name=shared["key"],
        placement_group=shared["spread"] if server.role == "control-plane" else None,
        user_data=user_data(server),
        # Only the host itself asks the metadata service: a token is needed, and its answer does not travel on to pods.
        metadata_options={"http_endpoint": "enabled", "http_tokens": "required", "http_put_response_hop_limit": 1},
        root_block_device=system,
        instance_market_options=_SPOT if server.spot else None,
        # A new image would replace the instance and new user-data stop it; both come with `--replace` only. Volumes first, so
        # that they are deleted last. A stopped instance has no public address, which the plugin reads as a changed setting.
        opts=pulumi.ResourceOptions(ignore_changes=["ami", "user_data", "associate_public_ip_address"], depends_on=disks),
    )
    needed = ["metadataOptions", *(["iamInstanceProfile"] if server.pool in plan.roles else [])]
    defaults = ["metadataOptions.httpEndpoint", "rootBlockDevice.volumeType"]
    owning(made, needed=needed, defaults=defaults, shared=["vpcSecurityGroupIds"], computed=["publicIp", "publicDns"])
    for index, (volume, disk) in enumerate(zip(server.volumes, disks, strict=True)):
        # Nothing on it is kept when a volume goes, and a disk that is still mounted would never be let go otherwise.
        name, device = f"{server.name}-{volume.name}-attachment", f"/dev/sd{chr(ord('f') + index)}"
        attachment = {"device_name": device, "instance_id": made.id, "volume_id": disk.id}
        aws.ec2.VolumeAttachment(name, **attachment, force_detach=True)
    if server.address:  # reassociation lets a run repeat an association that an interrupted run has not recorded
        aws.ec2.EipAssociation(
            f"{server.name}-association", allocation_id=server.address.id, instance_id=made.id, allow_reassociation=True
        )
    address = server.address.ip if server.address else made.public_ip
    return {"id": made.id, "address": address if server.public else "", "private_address": made.private_ip}


def _list_security_groups(plan: CloudPlan, server: ServerPlan, shared: Shared) -> list[Any]:
    """List an instance's security groups: sloth's, then those of the spec."""
    own = [shared["group"], shared["services"]] if plan.existing else [shared["group"]]
    return [*own, *plan.groups.get(server.pool, ())]


def balancer(plan: CloudPlan, shared: Shared, servers: Mapping[str, Mapping[str, Any]]) -> Any:
    """Declare the API's load balancer for TCP 6443. It is in the nodes' security group, whose API rule applies to it."""
    made = aws.lb.LoadBalancer(  # without a name: 32 characters are too few for that of every cluster
        **_build_name_and_tags(plan, "api"),
        load_balancer_type="network",
        security_groups=[shared["group"]],
        enable_cross_zone_load_balancing=True,
        **_choose_balancer_subnets(plan, shared),
    )
    targets = aws.lb.TargetGroup(
        **_build_name_and_tags(plan, "api-targets"),
        vpc_id=shared["vpc"],
        port=6443,
        protocol="TCP",
        target_type="instance",
        # A node may reach itself through the balancer only if the address that it sees is not its own.
        preserve_client_ip="false",
        health_check={"protocol": "TCP", "interval": 10},
    )
    owning(made, shared=["securityGroups"])
    owning(targets, defaults=["healthCheck.interval"], needed=["proxyProtocolV2"])
    # Their ids are their ARNs, and the only outputs that the plan of an update always knows.
    forward = {"port": 6443, "protocol": "TCP", "default_actions": [{"type": "forward", "target_group_arn": targets.id}]}
    aws.lb.Listener(**_build_name_and_tags(plan, "api-listener"), load_balancer_arn=made.id, **forward)
    for name, item in servers.items():
        aws.lb.TargetGroupAttachment(f"{name}-target", target_group_arn=targets.id, target_id=item["id"], port=6443)
    return made.dns_name


def _choose_balancer_subnets(plan: CloudPlan, shared: Shared) -> dict[str, Any]:
    if plan.existing:
        public = has_public_subnet(shared)
        keys = [key for key in sorted(shared) if key.startswith(subnet_key("", public=public))]
        return {"internal": not public, "subnets": [shared[key] for key in keys]}
    # Not in every zone: some are closed to balancers. It would have to be recreated to leave one, so these count
    # only at first: drift.py adds the zones of later control planes.
    subnets = [shared[f"public-{zone}"] for zone in sorted(plan.places)]
    return {"subnets": subnets, "opts": pulumi.ResourceOptions(ignore_changes=["subnets"])}


def _declare_subnets(plan: CloudPlan, kind: str, vpc: Any, zones: list[str], managed: bool, **gateway: Any) -> dict[str, Any]:
    """Declare a subnet and its route in each zone. The zone's letter determines the subnet's address range."""
    table = aws.ec2.RouteTable(**_build_name_and_tags(plan, kind), vpc_id=vpc.id, routes=[{"cidr_block": ANYWHERE[0], **gateway}])
    parts = list(ip_network(plan.network).subnets(prefixlen_diff=5))
    made = {}
    for zone in zones:
        name, part = f"{kind}-{zone}", ord(zone[-1]) - ord("a") + (16 if kind == "private" else 0)
        subnet_args = {"vpc_id": vpc.id, "availability_zone": zone, "cidr_block": str(parts[part])}
        about = _build_name_and_tags(plan, name)
        if managed:  # its node groups take addresses as the subnet says, and its controllers find subnets by this tag
            about["map_public_ip_on_launch"] = kind == "public"
            about["tags"][f"kubernetes.io/role/{'elb' if kind == 'public' else 'internal-elb'}"] = "1"
        subnet = aws.ec2.Subnet(**about, **subnet_args)
        # The association's word for it: so servers come after their way out, and can install packages when they boot.
        made[name] = aws.ec2.RouteTableAssociation(f"{name}-route", subnet_id=subnet.id, route_table_id=table.id).subnet_id
    return made


def _declare_volume(plan: CloudPlan, server: ServerPlan, index: int) -> Any:
    volume = server.volumes[index]
    named = _build_name_and_tags(plan, f"{server.name}-{volume.name}", server.name)
    made = aws.ebs.Volume(**named, availability_zone=server.location, size=volume.size, type="gp3", encrypted=True)
    return owning(made, defaults=["type"])


def _rules(plan: CloudPlan) -> list[Any]:
    """Return the rules for allowed incoming traffic. The security group blocks the rest, also from inside the VPC."""
    rules = {
        # Private nodes are reached through public ones; the balancer asks from inside.
        "jump": _build_rule("SSH among nodes", "tcp", (), 22, itself=True),
        "api": _build_rule("Kubernetes API", "tcp", (), 6443, itself=True),
    }
    for rule in plan.firewall_rules():
        sources = rule.v4 if rule.protocol == "icmp" else rule.sources  # ICMP of IPv6 is another protocol
        rules[rule.name] = _build_rule(rule.text, rule.protocol, sources, rule.port or -1, itself=rule.name == "api")
    node_ports = {**_build_rule("NodePorts", "tcp", [plan.network], 30000), "to_port": 32767}
    services = [node_ports] if plan.ccm and not plan.existing else []
    order = ("mesh", "icmp", "ssh", "jump", "api", *(rule.name for rule in plan.port_rules()))
    return [rules[name] for name in order if name in rules] + services


def _build_rule(what: str, protocol: str, sources: Sequence[str], port: int, *, itself: bool = False) -> dict[str, Any]:
    old, new = [cidr for cidr in sources if ":" not in cidr], [cidr for cidr in sources if ":" in cidr]
    return {
        "description": what,
        "protocol": protocol,
        "from_port": port,
        "to_port": port,
        "cidr_blocks": old,
        "ipv6_cidr_blocks": new,
        "self": itself,
    }


def _build_name_and_tags(plan: CloudPlan, name: str, node: str = "") -> dict[str, Any]:
    """Logical name and tags of a resource; the console shows the tag `Name`."""
    return {"resource_name": name, "tags": {**labels(plan, node), "Name": plan.named(name)}}


def labels(plan: CloudPlan, node: str = "") -> dict[str, str]:
    """Return the tags of the cluster or of `node`, with keys adjusted to AWS's limits."""
    return fitting(plan.tags(node), "(?!)", most=128)
