"""What other people have in every fake account. It is written out here, so that no change of sloth's programs can alter it."""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from dataclasses import dataclass
from ipaddress import ip_network
from typing import Any

from tests.clouds.fakes import aws, azure, digitalocean, eks, gcp, gke, hcloud, linode, openstack, vultr
from tests.clouds.fakes.account import Store
from tests.clouds.fakes.rules import Item


@dataclass(frozen=True)
class Neighbour:
    """Somebody with a network, a firewall, a server, a detached disk and a load balancer."""

    fake: Any
    name: str
    cidr: str
    tags: dict[str, str]

    def add(self, token: str, **inputs: Any) -> Item:
        """Create a resource without the checks, which would load the SDK. test_accounts.py runs them."""
        item = Item(token, "", f"of {self.name}", inputs)
        self.fake.store(item)
        return item

    def labels(self, separator: str) -> dict[str, str]:
        """The tags for a cloud that allows no colon in a key."""
        return {key.replace(":", separator): value for key, value in self.tags.items()}

    @property
    def words(self) -> list[str]:
        """The tags for a cloud whose tags have no values."""
        return [f"{key}:{value}" for key, value in self.tags.items()]


def build(fake: Any) -> Store:
    """Create the neighbours' resources, with ids and addresses that the fake itself never hands out."""
    if fake.plugin not in _CLOUDS:
        return {}
    module, populate = _CLOUDS[fake.plugin]
    scratch = module.Fake()
    scratch._numbers = itertools.count(3_000_001)
    scratch._hosts["203.0.113.0/24"] = ip_network("192.0.2.0/24").hosts()
    for number, (name, tags) in enumerate(_owners(fake)):
        neighbour = Neighbour(scratch, name, f"172.29.{number}.0/24", tags)
        populate(neighbour)
        if isinstance(fake, eks.Fake):
            _eks(neighbour)
        if isinstance(fake, gke.Fake):
            _gke(neighbour)
    return scratch.own


def _owners(fake: Any) -> Iterator[tuple[str, dict[str, str]]]:
    cluster = fake.namesake
    yield "billing", {}
    # Another cluster of sloth, whose names begin like ours. One of our very name would make the first `up` refuse.
    yield f"{cluster}-2", {"sloth:cluster": f"{cluster}-2", "sloth:id": "2222222222222222"}
    # Another tool's cluster of our name. At AWS, Kubernetes' controllers give ours the same tags.
    at_aws = {f"kubernetes.io/cluster/{cluster}": "owned", "elbv2.k8s.aws/cluster": cluster, "KubernetesCluster": cluster}
    yield cluster, at_aws if fake.plugin == "aws" else {"cluster": cluster}


def _aws(who: Neighbour) -> None:
    def add(token: str, part: str, **inputs: Any) -> Item:
        return who.add(token, tags={**who.tags, "Name": f"{who.name}-{part}"}, **inputs)

    zone = aws.ZONES[0]
    vpc = add(aws.VPC, "network", cidrBlock=who.cidr)
    subnet = add(aws.SUBNET, "subnet", vpcId=vpc.id, cidrBlock=who.cidr, availabilityZone=zone)
    group = add(aws.GROUP, "firewall", vpcId=vpc.id, name=f"nodes.{who.name}")
    address = add(aws.ADDRESS, "address")
    add(aws.INTERNET, "gateway", vpcId=vpc.id)
    add(aws.TABLE, "routes", vpcId=vpc.id)
    add(aws.NAT, "nat", allocationId=address.id, subnetId=subnet.id)
    add(aws.KEY, "admin", keyName=who.name, publicKey=who.name)
    add(aws.INSTANCE, "control-1", subnetId=subnet.id, instanceType="m7i.large", ami=who.fake.image)
    add(aws.VOLUME, "dynamic-pvc-1", availabilityZone=zone, size=500)
    add(aws.BALANCER, "balancer", subnets=[subnet.id], securityGroups=[group.id]).outputs["vpcId"] = vpc.id
    add(aws.TARGETS, "targets", vpcId=vpc.id, port=443, protocol="TCP")


def _hcloud(who: Neighbour) -> None:
    named = {"name": who.name, "labels": who.labels(".dev/")}
    network = who.add(hcloud.NETWORK, ipRange=who.cidr, **named)
    subnet = who.add(hcloud.SUBNET, networkId=int(network.id), ipRange=who.cidr, networkZone="eu-central", type="cloud")
    server = who.add(hcloud.SERVER, serverType="cx23", image=who.fake.image, location="fsn1", **named)
    balancer = who.add(hcloud.BALANCER, loadBalancerType="lb11", location="fsn1", **named)
    who.add(hcloud.JOINED, serverId=int(server.id), subnetId=subnet.id)
    who.add(hcloud.TARGET, loadBalancerId=int(balancer.id), serverId=int(server.id), type="server")
    who.add(hcloud.FIREWALL, **named)
    who.add(hcloud.KEY, publicKey=who.name, **named)
    who.add(hcloud.VOLUME, size=500, location="fsn1", **named)
    who.add(hcloud.VOLUME, name=f"pvc-{server.id}", size=10, serverId=int(server.id))


def _gcp(who: Neighbour) -> None:
    region = "europe-west3"
    named = {"name": who.name, "labels": who.labels("-")}
    network = who.add(gcp.NETWORK, name=who.name)
    subnet = who.add(gcp.SUBNET, name=who.name, region=region, network=network.id, ipCidrRange=who.cidr)
    address = who.add(gcp.ADDRESS, region=region, **named)
    machine = {
        "machineType": "e2-standard-2",
        "bootDisk": {"initializeParams": {"image": who.fake.image}},
        "networkInterfaces": [{"subnetwork": subnet.id}],
    }
    who.add(gcp.INSTANCE, zone=f"{region}-a", **machine, **named)
    who.add(gcp.FIREWALL, name=f"k8s-fw-{who.name}", network=network.id, sourceRanges=["0.0.0.0/0"])
    who.add(gcp.DISK, name=f"{who.name}-pvc-1", labels=named["labels"], zone=f"{region}-a")
    who.add(gcp.RULE, region=region, ipAddress=address["address"], **named)


def _azure(who: Neighbour) -> None:
    named = {"name": who.name, "location": "westeurope", "tags": who.tags}
    who.add(azure.RESOURCES, **named)
    named["resourceGroupName"] = who.name
    who.add(azure.NETWORK, addressSpaces=[who.cidr], **named)
    subnet = who.add(
        azure.SUBNET, name="nodes", resourceGroupName=who.name, virtualNetworkName=who.name, addressPrefixes=[who.cidr]
    )
    place = {"name": "first", "subnetId": subnet.id, "privateIpAddressAllocation": "Dynamic"}
    interface = who.add(azure.INTERFACE, ipConfigurations=[place], **named)
    machine = {
        "size": "Standard_D2s_v5",
        "adminSshKeys": [{"username": "ops", "publicKey": who.name}],
        "osDisk": {"name": f"{who.name}-system", "caching": "None"},
        "sourceImageId": "their-own",
    }
    who.add(azure.MACHINE, networkInterfaceIds=[interface.id], **machine, **named)
    who.add(azure.GUARD, **named)
    who.add(azure.DISK, createOption="Empty", storageAccountType="Premium_LRS", **named)
    who.add(azure.BALANCER, **named)


def _digitalocean(who: Neighbour) -> None:
    named = {"name": who.name, "region": "fra1"}
    vpc = who.add(digitalocean.VPC, ipRange=who.cidr, **named)
    disk = who.add(digitalocean.VOLUME, name=f"pvc-{vpc.id}", region="fra1", size=10)
    machine = {"size": "s-1vcpu-2gb", "image": who.fake.image, "volumeIds": [disk.id]}
    droplet = who.add(digitalocean.DROPLET, vpcUuid=vpc.id, tags=who.words, **machine, **named)
    who.add(digitalocean.FIREWALL, name=who.name, inboundRules=[{"protocol": "icmp", "sourceAddresses": [who.cidr]}])
    who.add(digitalocean.KEY, name=who.name, publicKey=who.name)
    who.add(digitalocean.VOLUME, size=500, tags=who.words, **named)
    who.add(digitalocean.BALANCER, vpcUuid=vpc.id, dropletIds=[int(droplet.id)], **named)


def _linode(who: Neighbour) -> None:
    named = {"label": who.name, "region": "de-fra-2", "tags": who.words}
    vpc = who.add(linode.VPC, label=who.name, region="de-fra-2")
    subnet = who.add(linode.SUBNET, label=who.name, vpcId=int(vpc.id), ipv4=who.cidr)
    machine = {"type": "g6-nanode-1", "image": who.fake.image, "authorizedKeys": [who.name]}
    server = who.add(linode.INSTANCE, interfaces=[{"purpose": "vpc", "subnetId": int(subnet.id)}], **machine, **named)
    who.add(linode.FIREWALL, label=who.name, tags=who.words, inboundPolicy="DROP", outboundPolicy="ACCEPT")
    who.add(linode.VOLUME, size=500, **named)
    who.add(linode.VOLUME, label=f"pvc-{server.id}", region="de-fra-2", size=10, linodeId=int(server.id))
    who.add(linode.BALANCER, vpcs=[{"subnetId": int(subnet.id)}], **named)


def _vultr(who: Neighbour) -> None:
    named = {"label": who.name, "region": "fra"}
    vpc = who.add(vultr.VPC, description=who.name, region="fra", v4Subnet=who.cidr.partition("/")[0], v4SubnetMask=24)
    machine = {"plan": "vc2-1c-2gb", "osId": int(who.fake.image), "vpcIds": [vpc.id]}
    server = who.add(vultr.INSTANCE, label=f"{who.name}-control-1", region="fra", tags=who.words, **machine)
    rule = {"frontendProtocol": "tcp", "frontendPort": 443, "backendProtocol": "tcp", "backendPort": 443}
    who.add(vultr.GROUP, description=who.name)
    who.add(vultr.KEY, name=who.name, sshKey=who.name)
    who.add(vultr.DISK, blockType="high_perf", sizeGb=500, **named)
    who.add(vultr.BALANCER, vpc=vpc.id, attachedInstances=[server.id], forwardingRules=[rule], **named)


def _openstack(who: Neighbour) -> None:
    def add(token: str, part: str, **inputs: Any) -> Item:
        return who.add(token, name=f"{who.name}-{part}", tags=who.words, **inputs)

    network = add(openstack.NETWORK, "network")
    subnet = add(openstack.SUBNET, "subnet", networkId=network.id, cidr=who.cidr)
    port = add(openstack.PORT, "control-1-port", networkId=network.id, fixedIps=[{"subnetId": subnet.id}])
    machine = {"flavorName": "m1.small", "imageId": who.fake.image, "availabilityZone": "nova"}
    add(openstack.SERVER, "control-1", networks=[{"port": port.id}], **machine)
    add(openstack.ROUTER, "router")
    add(openstack.GROUP, "firewall")
    add(openstack.BALANCER, "balancer", vipSubnetId=subnet.id)
    who.add(openstack.KEY, name=who.name, publicKey=who.name)
    who.add(openstack.VOLUME, name=f"{who.name}-pvc-1", size=500, metadata=who.tags)


def _eks(who: Neighbour) -> None:
    """Add what sloth would sweep if it lay in our VPC."""
    subnet = who.fake.all(aws.SUBNET)[-1]
    arn = f"arn:aws:elasticloadbalancing:{aws.REGION}:{aws.ACCOUNT}:loadbalancer/classic-{who.name}"
    who.fake.put(eks.CLASSIC, f"classic-{who.name}", arn=arn, subnets=[subnet.id], tags=who.tags)
    who.fake.put(eks.INTERFACE, f"eni-{who.name}", subnetId=subnet.id, tags={"cluster.k8s.amazonaws.com/name": who.name})


def _gke(who: Neighbour) -> None:
    """Add what sloth would sweep if it lay in our network."""
    subnet = who.fake.all(gcp.SUBNET)[-1]
    zone = f"{subnet['region']}-a"
    name = f"k8s1-{who.name}"
    ident = f"projects/{gcp.PROJECT}/zones/{zone}/networkEndpointGroups/{name}"
    who.fake.put(gke.ENDPOINTS, ident, name=name, zone=zone, network=subnet["network"], subnetwork=subnet.id)


_CLOUDS = {
    "aws": (aws, _aws),
    "azure": (azure, _azure),
    "digitalocean": (digitalocean, _digitalocean),
    "gcp": (gcp, _gcp),
    "hcloud": (hcloud, _hcloud),
    "linode": (linode, _linode),
    "openstack": (openstack, _openstack),
    "vultr": (vultr, _vultr),
}
