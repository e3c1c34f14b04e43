"""A fake of AWS: EC2, load balancers and the tagging service in the region eu-central-1."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any

from tests.clouds.fakes import base, zones
from tests.clouds.fakes.rules import Item, Ref, Refused, Rules

RECORD = "aws:route53/record:Record"
VPC, SUBNET, INTERNET = "aws:ec2/vpc:Vpc", "aws:ec2/subnet:Subnet", "aws:ec2/internetGateway:InternetGateway"
TABLE, ROUTED = "aws:ec2/routeTable:RouteTable", "aws:ec2/routeTableAssociation:RouteTableAssociation"
GROUP, KEY, SPREAD = "aws:ec2/securityGroup:SecurityGroup", "aws:ec2/keyPair:KeyPair", "aws:ec2/placementGroup:PlacementGroup"
INSTANCE, VOLUME = "aws:ec2/instance:Instance", "aws:ebs/volume:Volume"
ATTACHED, ADDRESS, NAT = "aws:ec2/volumeAttachment:VolumeAttachment", "aws:ec2/eip:Eip", "aws:ec2/natGateway:NatGateway"
BALANCER, TARGETS = "aws:lb/loadBalancer:LoadBalancer", "aws:lb/targetGroup:TargetGroup"
LISTENER, TARGET = "aws:lb/listener:Listener", "aws:lb/targetGroupAttachment:TargetGroupAttachment"

REGION = "eu-central-1"
ZONES = tuple(f"{REGION}{letter}" for letter in "abc")
TYPES = {"m7i.large": ("x86_64", 2, 8192), "m7i.xlarge": ("x86_64", 4, 16384), "t4g.medium": ("arm64", 2, 4096),
         "g6.xlarge": ("x86_64", 4, 16384), "m7i.2xlarge": ("x86_64", 8, 32768)}  # fmt: skip
IMAGES = {
    "ami-0debian12": "debian-12-amd64-20260901-2100",
    "ami-0debian13": "debian-13-amd64-20260901-2100",
    "ami-0debian12arm": "debian-12-arm64-20260901-2100",
    "ami-0debian13arm": "debian-13-arm64-20260901-2100",
}
TEMPLATE = "aws:ec2/launchTemplate:LaunchTemplate"
SPREAD_SIZE = 7  # instances of a spread placement group in one zone
ACCOUNT = "123456789012"
# Kind -> how its ARN goes on; those without one are not told by the tagging service.
ARNS = {
    VPC: "ec2:vpc", SUBNET: "ec2:subnet", INTERNET: "ec2:internet-gateway", TABLE: "ec2:route-table", GROUP: "ec2:security-group",
    KEY: "ec2:key-pair", SPREAD: "ec2:placement-group", INSTANCE: "ec2:instance", VOLUME: "ec2:volume",
    ADDRESS: "ec2:elastic-ip", NAT: "ec2:natgateway", BALANCER: "elasticloadbalancing:loadbalancer/net",
    TARGETS: "elasticloadbalancing:targetgroup", TEMPLATE: "ec2:launch-template",
}  # fmt: skip


def _arn(token: str, ident: str) -> str:
    service, _, kind = ARNS[token].partition(":")
    return f"arn:aws:{service}:{REGION}:{ACCOUNT}:{kind}/{ident}"


def _prefixed(prefix: str) -> Any:
    return lambda fake, item: f"{prefix}-{fake.number():017x}"


def _with_arn(fake: Fake, item: Item) -> dict[str, Any]:
    return {"arn": _arn(item.token, item.id)}


def _balancer(fake: Fake, item: Item) -> dict[str, Any]:
    vpc = fake.items[SUBNET, item["subnets"][0]]["vpcId"]
    return {"arn": item.id, "dnsName": f"api-{fake.number()}.elb.{REGION}.amazonaws.com", "vpcId": vpc, "zoneId": ""}


def _key(fake: Fake, item: Item) -> dict[str, Any]:
    return {"arn": _arn(KEY, "key-0123456789abcdef0"), "keyPairId": "key-0123456789abcdef0", "fingerprint": "aa:bb"}


def _instance(fake: Fake, item: Item) -> dict[str, Any]:
    subnet = next(other for other in fake.all(SUBNET) if other.id == item.inputs["subnetId"])
    public = fake.address() if item.inputs.get("associatePublicIpAddress") else ""
    return {
        "arn": _arn(INSTANCE, item.id), "publicIp": public, "privateIp": fake.address(subnet["cidrBlock"]),
        "instanceState": "running",
        "availabilityZone": subnet["availabilityZone"], "primaryNetworkInterfaceId": f"eni-{fake.number():017x}",
    }  # fmt: skip


def _zone(fake: Fake, item: Item) -> str:
    return str(next(other["availabilityZone"] for other in fake.all(SUBNET) if other.id == item.inputs["subnetId"]))


def _why_no_instance(fake: Fake, item: Item) -> str:
    image = IMAGES.get(item.inputs["ami"], "")
    kind = TYPES[item.inputs["instanceType"]][0].replace("x86_64", "amd64")
    if kind not in image:
        return f"InvalidParameterValue: the architecture of {image} is not that of {item.inputs['instanceType']}"
    group = item.inputs.get("placementGroup")
    mates = [
        other for other in fake.all(INSTANCE) if group and other.inputs.get("placementGroup") == group and other.id != item.id
    ]
    if sum(other["subnetId"] == item.inputs["subnetId"] for other in mates) >= SPREAD_SIZE:
        return "InsufficientInstanceCapacity: the spread placement group is full in this zone"
    if len(str(item.inputs.get("userData", ""))) > 16384:
        return "InvalidParameterValue: User data is limited to 16384 bytes"
    return ""


def _nat(fake: Fake, item: Item) -> str:
    # source: sysdiglabs/terraform-aws-secure-for-cloud#52: some accounts have zones without NAT gateways
    zone = _zone(fake, item)
    return f"api error NotAvailableInZone: Nat Gateway is not available in {zone}" if zone in fake.constrained else ""


def _spans(fake: Fake, item: Item) -> str:
    # source: docs.aws.amazon.com/elasticloadbalancing/latest/network/availability-zones.html
    subnets = {other.id: other["availabilityZone"] for other in fake.all(SUBNET)}
    zones = [zone for ident in item.inputs["subnets"] if (zone := subnets[ident]) in fake.constrained]
    return f"api error InvalidSubnet: a subnet in the constrained zone {zones[0]} cannot be specified" if zones else ""


def _routed_already(fake: Fake, item: Item) -> str:
    twin = any(other["subnetId"] == item["subnetId"] and other.id != item.id for other in fake.all(ROUTED))
    return "api error Resource.AlreadyAssociated: the subnet has a route table already" if twin else ""


def _same_zone(fake: Fake, item: Item) -> str:
    volume = next(other for other in fake.all(VOLUME) if other.id == item.inputs["volumeId"])
    instance = next(other for other in fake.all(INSTANCE) if other.id == item.inputs["instanceId"])
    same = volume["availabilityZone"] == instance["availabilityZone"]
    return "" if same else "InvalidVolume.ZoneMismatch: the volume is not in the instance's zone"


def _attachable(fake: Fake, item: Item) -> str:
    taken = [other for other in fake.all(ATTACHED) if other["volumeId"] == item["volumeId"] and other.id != item.id]
    return f"VolumeInUse: {item['volumeId']} is already attached to an instance" if taken else _same_zone(fake, item)


class Fake(base.Fake):
    """Kinds, catalogues and functions of AWS."""

    plugin = "aws"
    scarce = "m7i.2xlarge"
    # source: aws/aws-sdk#676
    lags = {"aws:resourcegroupstaggingapi/getResources:getResources": 100}
    guesses = 37
    account = "111122223333"
    image = "ami-0debian13"
    retired = ("ami-0debian12", "ami-0debian12arm")  # as DigitalOcean and OVH have done
    credential = ("accessKey", "secretKey")
    spot_limit = 64  # vCPUs
    constrained = frozenset[str]()  # zones that are full: no NAT gateways, no balancers
    catalogues = {
        "dns zone": frozenset({zones.ZONE_ID}),
        "zone": frozenset(ZONES),
        "instance type": frozenset(TYPES),
        "InvalidAMIID": frozenset(IMAGES),
    }
    # source: docs.aws.amazon.com/AWSEC2/latest/APIReference/API_CreateSecurityGroup.html
    names = {GROUP: r"(?!sg-).{1,255}"}
    # source: docs.aws.amazon.com/AWSEC2/latest/UserGuide/Using_Tags.html, tag restrictions
    keys = r"(?!aws:)[\w .:/=+@-]{1,128}"
    # guess: not compared with the service yet
    texts = {
        **base.Fake.texts,
        "credentials": "api error AuthFailure: AWS was not able to validate the provided access credentials",
        "denied": "api error AccessDeniedException: User: arn:aws:iam::1:user/x is not authorized to perform: {right}",
        "quota": "api error VcpuLimitExceeded: You have requested more vCPU capacity than your current vCPU limit",
        "capacity": "api error InsufficientInstanceCapacity: not enough {size} in {location}",
        "rate-limit": "api error RequestLimitExceeded: Request limit exceeded. Retry-After: {seconds}",
        "in-use": "api error DependencyViolation: {what} has a dependent object: {by}",
        "not-found": "api error InvalidID.NotFound: {what} does not exist",
        "conflict": "api error InvalidGroup.Duplicate: {what} already exists",
    }
    # guess: not compared with the service yet
    rules = {
        RECORD: zones.record_set("zoneId", "name", "type", ident="{zoneId}_{name}_{type}"),
        VPC: Rules(id=_prefixed("vpc"), outputs=_with_arn, replaces=frozenset({"cidrBlock"})),
        INTERNET: Rules(id=_prefixed("igw"), outputs=_with_arn, refs={"vpcId": Ref(token=VPC)}),
        SUBNET: Rules(
            id=_prefixed("subnet"),
            outputs=_with_arn,
            refs={"vpcId": Ref(token=VPC)},
            known={"availabilityZone": "zone"},
            replaces=frozenset({"vpcId", "cidrBlock", "availabilityZone"}),
        ),
        TABLE: Rules(
            id=_prefixed("rtb"),
            outputs=_with_arn,
            refs={
                "vpcId": Ref(token=VPC),
                "routes[].gatewayId": Ref(token=INTERNET, holds=False),
                "routes[].natGatewayId": Ref(token=NAT, holds=False),
            },
            replaces=frozenset({"vpcId"}),
        ),
        ROUTED: Rules(
            alias=lambda item: f"{item['subnetId']}/{item['routeTableId']}",
            id=_prefixed("rtbassoc"),
            refs={"subnetId": Ref(token=SUBNET), "routeTableId": Ref(token=TABLE)},
            checks=_routed_already,
            replaces=frozenset({"subnetId"}),
        ),
        GROUP: Rules(
            id=_prefixed("sg"),
            outputs=_with_arn,
            refs={"vpcId": Ref(token=VPC)},
            unique="name",
            replaces=frozenset({"vpcId", "name", "description"}),
        ),
        KEY: Rules(
            id=lambda fake, item: str(item.inputs["keyName"]),
            outputs=_key,
            unique="keyName",
            replaces=frozenset({"keyName", "publicKey"}),
        ),
        SPREAD: Rules(
            id=lambda fake, item: str(item.inputs["name"]),
            outputs=_with_arn,
            unique="name",
            replaces=frozenset({"strategy", "name"}),
        ),
        ADDRESS: Rules(
            id=_prefixed("eipalloc"),
            outputs=lambda fake, item: {**_with_arn(fake, item), "publicIp": fake.address()},
            replaces=frozenset({"domain"}),
        ),
        NAT: Rules(
            id=_prefixed("nat"),
            refs={"allocationId": Ref(token=ADDRESS), "subnetId": Ref(token=SUBNET)},
            replaces=frozenset({"allocationId", "subnetId"}),
            checks=_nat,
        ),
        INSTANCE: Rules(
            id=_prefixed("i"),
            server=True,
            refs={
                "subnetId": Ref(token=SUBNET),
                "vpcSecurityGroupIds[]": Ref(token=GROUP),
                "keyName": Ref(token=KEY, holds=False),
                "placementGroup": Ref(token=SPREAD),
            },
            known={"instanceType": "instance type", "ami": "InvalidAMIID"},
            replaces=frozenset({
                "ami", "subnetId", "keyName", "placementGroup", "associatePublicIpAddress", "instanceMarketOptions",
                "rootBlockDevice.encrypted",
            }),
            location=_zone,
            size="instanceType",
            image="ami",
            user_data="userData",
            address="publicIp",
            outputs=_instance,
            checks=_why_no_instance,
        ),
        VOLUME: Rules(
            id=_prefixed("vol"), outputs=_with_arn, known={"availabilityZone": "zone"},
            replaces=frozenset({"availabilityZone", "encrypted"}),
        ),
        ATTACHED: Rules(
            id=_prefixed("vai"),
            refs={"instanceId": Ref(token=INSTANCE, holds=False), "volumeId": Ref(token=VOLUME)},
            replaces=frozenset({"instanceId", "volumeId", "deviceName"}),
            checks=_attachable,
            alias=lambda item: f"{item['deviceName']}:{item['volumeId']}:{item['instanceId']}",
        ),
        BALANCER: Rules(
            id=lambda fake, item: _arn(BALANCER, f"api-{fake.number():x}/{fake.number():016x}"),
            outputs=_balancer,
            refs={"subnets[]": Ref(token=SUBNET), "securityGroups[]": Ref(token=GROUP)},
            checks=_spans,
            replaces=frozenset({"name", "loadBalancerType", "internal"}),
            # source: terraform-provider-aws, customizeDiffLoadBalancerNLB
            replaces_if={"subnets": lambda old, new: not set(old or ()) <= set(new or ())},
        ),
        TARGETS: Rules(
            id=lambda fake, item: _arn(TARGETS, f"api-{fake.number():x}/{fake.number():016x}"),
            outputs=lambda fake, item: {"arn": item.id},
            refs={"vpcId": Ref(token=VPC)},
            replaces=frozenset({"name", "vpcId", "port", "protocol", "targetType"}),
        ),
        # Elastic Load Balancing API reference: CreateListener is idempotent.
        LISTENER: Rules(
            id=lambda fake, item: f"{item['loadBalancerArn'].replace(':loadbalancer/', ':listener/')}/{int(item['port']):016x}",
            again=True,
            outputs=lambda fake, item: {"arn": item.id},
            refs={"loadBalancerArn": Ref(token=BALANCER, by="arn", holds=False),
                  "defaultActions[].targetGroupArn": Ref(token=TARGETS, by="arn")},
            replaces=frozenset({"loadBalancerArn"}),
        ),
        # The same reference: a target is its id and port, and RegisterTargets has no error for one that is registered.
        TARGET: Rules(
            id=lambda fake, item: f"{item['targetGroupArn']},{item['targetId']},{int(item['port'])}",
            again=True,
            refs={"targetGroupArn": Ref(token=TARGETS, by="arn", holds=False), "targetId": Ref(token=INSTANCE, holds=False)},
            replaces=frozenset({"targetGroupArn", "targetId", "port"}),
        ),
    }  # fmt: skip

    def _tagged(self, token: str, tags: Mapping[str, Any] | None) -> Iterator[Item]:
        return (item for item in self.all(token) if (tags or {}).items() <= item.get("tags", {}).items())

    def _ids(self, token: str, args: Mapping[str, Any]) -> dict[str, Any]:
        return {"ids": [item.id for item in self._tagged(token, args.get("tags"))]}

    def _item(self, token: str, ident: str, *names: str) -> dict[str, Any]:
        # source: terraform-aws-modules/terraform-aws-eks#2045
        if (token, ident) not in self.items:
            raise Refused(f"reading {token.rpartition(':')[2]} ({ident}): couldn't find resource")
        return {"id": ident, **{name: self.items[token, ident][name] for name in names}}

    def _in_vpc(self, token: str, args: Mapping[str, Any]) -> dict[str, Any]:
        vpcs = next(rule["values"] for rule in args["filters"] if rule["name"] == "vpc-id")
        names = next((rule["values"] for rule in args["filters"] if rule["name"] == "group-name"), None)
        items = [each for each in self._tagged(token, args.get("tags")) if names is None or each["name"] in names]
        return {"ids": [each.id for each in items if (each["vpcId"] or self.items[SUBNET, each["subnetId"]]["vpcId"]) in vpcs]}

    def _instances(self, args: Mapping[str, Any]) -> dict[str, Any]:
        def fits(item: Item) -> bool:
            subnet = self.items.get((SUBNET, item["subnetId"]))
            values = {"vpc-id": [subnet and subnet["vpcId"]], "instance.group-id": item.get("vpcSecurityGroupIds", ())}
            return all(set(rule["values"]) & set(values[rule["name"]]) for rule in args.get("filters", ()))

        return {"ids": [item.id for item in self._tagged(INSTANCE, args.get("instanceTags")) if fits(item)]}

    def _resources(self, args: Mapping[str, Any]) -> dict[str, Any]:
        def fits(item: Item) -> bool:
            tags = item.get("tags", {})
            return all(tags.get(rule["key"]) in rule["values"] for rule in args.get("tagFilters", ()))

        told = [item for token in ARNS for item in self.all(token) if fits(item)]
        return {
            "resourceTagMappingLists": [
                {"resourceArn": item.get("arn") or _arn(item.token, item.id), "tags": item.get("tags", {})} for item in told
            ]
        }

    def _one(self, args: Mapping[str, Any]) -> dict[str, Any]:
        item = next((item for item in self.all(INSTANCE) if item.id == args["instanceId"]), None)
        if item is None:
            raise self.refuse("not-found", what=f"instance {args['instanceId']}")
        names = ("publicIp", "privateIp", "availabilityZone", "instanceState", "instanceType", "ami", "subnetId")
        names += ("disableApiTermination", "disableApiStop")
        return {"id": item.id, **{name: item[name] for name in names}}

    def _offers(self, args: Mapping[str, Any]) -> dict[str, Any]:
        wanted = [name for rule in args.get("filters", ()) for name in rule["values"]] or [*TYPES]
        pairs = [(name, zone) for name in wanted if name in TYPES for zone in ZONES]
        return {"instanceTypes": [name for name, _ in pairs], "locations": [zone for _, zone in pairs]}

    def _type(self, args: Mapping[str, Any]) -> dict[str, Any]:
        name = args["instanceType"]
        if name not in TYPES:
            raise self.refuse("not-found", what=f"instance type {name}")
        kind, cpus, memory = TYPES[name]
        return {"defaultVcpus": cpus, "memorySize": memory, "supportedArchitectures": [kind]}

    def _ami(self, args: Mapping[str, Any]) -> dict[str, Any]:
        patterns = [pattern.rstrip("*") for rule in args.get("filters", ()) for pattern in rule["values"]]
        found = [ident for ident, name in self.offered(IMAGES).items() if ident in patterns or name.startswith(tuple(patterns))]
        if not found or not (args.get("owners") or found[0] in patterns):
            raise self.refuse("not-found", what=f"image {patterns}: Your query returned no results")
        return {"id": found[0], "imageId": found[0]}

    def _zone(self, args: Mapping[str, Any]) -> dict[str, Any]:
        if args.get("name") != zones.ZONE:
            raise self.refuse("not-found", what=f"hosted zone {args.get('name')}")
        return {"name": zones.ZONE, "zoneId": zones.ZONE_ID, "privateZone": False}

    def _records(self, args: Mapping[str, Any]) -> dict[str, Any]:
        found = []
        for item in self.all(RECORD):
            quoted = [f'"{value}"' if item["type"] == "TXT" else value for value in item["records"]]
            name = f"{item['name']}."
            if re.search(args["nameRegex"], name):
                values = [{"value": value} for value in quoted]
                found.append({"name": name, "type": item["type"], "ttl": item["ttl"], "resourceRecords": values})
        return {"resourceRecordSets": found}

    def _quota(self, args: Mapping[str, Any]) -> dict[str, Any]:
        # source: cortexlabs/cortex#1878 and #1461: vCPUs of standard families, those of spot instances apart
        limits = {"L-1216C47A": self.limit, "L-34B43A08": self.spot_limit}
        if args["quotaCode"] not in limits:
            raise self.refuse("not-found", what=f"NoSuchResourceException {args['quotaCode']}")
        return {"value": float(limits[args["quotaCode"]])}

    # guess: not compared with the service yet
    functions = {
        "aws:index/getCallerIdentity:getCallerIdentity": lambda fake, args: {
            "accountId": fake.account,
            "arn": "arn:aws:iam::111122223333:user/sloth",
            "userId": "AIDA",
        },
        "aws:route53/getZone:getZone": _zone,
        "aws:route53/getRecords:getRecords": _records,
        "aws:index/getAvailabilityZones:getAvailabilityZones": lambda fake, args: {"names": [*ZONES]},
        "aws:ec2/getInstances:getInstances": _instances,
        "aws:ec2/getInstance:getInstance": _one,
        "aws:ec2/getSecurityGroups:getSecurityGroups": lambda fake, args: fake._in_vpc(GROUP, args),
        "aws:ec2/getSecurityGroup:getSecurityGroup": lambda fake, args: fake._item(GROUP, args["id"], "name"),
        "aws:lb/getLoadBalancer:getLoadBalancer": lambda fake, args: fake._item(
            BALANCER, args["arn"], "vpcId", "enableDeletionProtection"
        ),
        "aws:lb/getTargetGroup:getTargetGroup": lambda fake, args: fake._item(TARGETS, args["arn"], "vpcId"),
        "aws:ebs/getEbsVolumes:getEbsVolumes": lambda fake, args: fake._ids(VOLUME, args),
        "aws:ec2/getNatGateways:getNatGateways": lambda fake, args: fake._ids(NAT, args),
        "aws:resourcegroupstaggingapi/getResources:getResources": _resources,
        "aws:ec2/getInstanceTypeOfferings:getInstanceTypeOfferings": _offers,
        "aws:ec2/getInstanceType:getInstanceType": _type,
        "aws:ec2/getAmi:getAmi": _ami,
        "aws:servicequotas/getServiceQuota:getServiceQuota": _quota,
    }
