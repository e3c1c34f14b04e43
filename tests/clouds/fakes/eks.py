"""A fake of EKS with IAM roles, on the network of the fake AWS.

[P] is hashicorp/terraform-provider-aws, internal/service/eks; [B] is botocore's model `eks`; [G] is the EKS user guide.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler
from typing import Any
from urllib.parse import parse_qsl, quote, urlsplit

from tests.clouds.fakes import aws
from tests.clouds.fakes.control_plane import json_server, serving
from tests.clouds.fakes.rules import Item, Ref, Refused, Rules
from tests.clouds.fakes.service import MINORS, Pool, Service, kubernetes_taints, minor, only

CLUSTER, POOL, ADDON = "aws:eks/cluster:Cluster", "aws:eks/nodeGroup:NodeGroup", "aws:eks/addon:Addon"
ENTRY, POLICY = "aws:eks/accessEntry:AccessEntry", "aws:eks/accessPolicyAssociation:AccessPolicyAssociation"
ROLE, ATTACHMENT = "aws:iam/role:Role", "aws:iam/rolePolicyAttachment:RolePolicyAttachment"
INTERFACE, CLASSIC = "aws:ec2/networkInterface:NetworkInterface", "aws:elb/loadBalancer:LoadBalancer"
IDENTITY = "aws:eks/podIdentityAssociation:PodIdentityAssociation"
IAM = f"arn:aws:iam::{aws.Fake.account}"
# Access key -> its secret and its role.
KEYS = {"FIRST": ("first-secret-key", f"{IAM}:role/ci/first"), "SECOND": ("second-secret-key", f"{IAM}:role/second")}
ENDS = {"1.34": "2026-12-02", "1.35": "2027-03-27", "1.36": "2027-08-02", "1.37": "2027-12-01"}
ZONE_IDS = dict(zip(aws.ZONES, ("euc1-az2", "use1-az3", "euc1-az1"), strict=True))  # the second is one that EKS refuses
_IN_CLUSTER = {"clusterName": Ref(token=CLUSTER, holds=False)}


def _subnets(fake: Fake, ids: Iterable[str]) -> list[Item]:
    return [fake.items[aws.SUBNET, ident] for ident in ids]


def _lacks(fake: Fake, arn: str, policy: str) -> bool:
    return not any(arn.endswith(f"/{each['role']}") and each["policyArn"].endswith(policy) for each in fake.all(ATTACHMENT))


def _first(refusals: Mapping[str, Any]) -> str:
    # guess: the words of most refusals
    return next((f"InvalidParameterException: {text}" for text, refused in refusals.items() if refused), "")


def _why_no_cluster(fake: Fake, item: Item) -> str:
    # source: [G] network-reqs, update-cluster; [B] CreateCluster, UpdateClusterVersion
    old, config = fake.items.get((CLUSTER, item.id)), item["vpcConfig"]
    zones = {subnet["availabilityZone"] for subnet in _subnets(fake, config["subnetIds"])}
    step = minor(item["version"]) - minor(old["version"]) if old else 0
    behind = step and any(each["version"] != old["version"] for each in fake.all(POOL))
    return _first({
        f"unsupported Kubernetes version {item['version']}": item["version"] not in MINORS,
        "Subnets specified must be in at least two different AZs": len(zones) < 2,
        "UnsupportedAvailabilityZoneException": any(ZONE_IDS[zone] == "use1-az3" for zone in zones),
        "publicAccessCidrs must be IPv4": any(":" in cidr for cidr in fake.sources(item)),
        "The provided role doesn't have the Amazon EKS Managed Policies": _lacks(fake, item["roleArn"], "AmazonEKSClusterPolicy"),
        "Unsupported Kubernetes minor version update": step not in (0, 1),
        "Nodegroups must have the cluster's version first": behind,
    })  # fmt: skip


def _why_no_pool(fake: Fake, item: Item) -> str:
    # source: [G] managed-node-groups, network-reqs; [B] CreateNodegroup, UpdateNodegroupVersion
    old, cluster = fake.items.get((POOL, item.id)), fake.items[CLUSTER, item["clusterName"]]
    moves = not old or old["version"] != item["version"]
    public = [subnet for subnet in _subnets(fake, item["subnetIds"]) if "-public-" in subnet["tags"]["Name"]]
    closed = "0.0.0.0/0" not in fake.sources(cluster) and not cluster["vpcConfig"].get("endpointPrivateAccess")
    arm = aws.TYPES[item["instanceTypes"][0]][0] == "arm64"
    release = item.inputs.get("releaseVersion")
    if old and (moves or release not in (None, old["releaseVersion"])):
        fake.drain(item["nodeGroupName"])
    return _first({
        "A nodegroup must get the cluster's version": moves and item["version"] != cluster["version"],
        "releaseVersion is not valid for the version": release and not release.startswith(f"{item['version']}."),
        "Disk size must be specified within the launch template": item["launchTemplate"] and item.inputs.get("diskSize"),
        "maxSize must be at least 1": item["scalingConfig"]["maxSize"] < 1,
        "the instance type is not valid for the amiType": arm != ("ARM" in item["amiType"]),
        "Ec2SubnetInvalidConfiguration: no public IP addresses": any(not each["mapPublicIpOnLaunch"] for each in public),
        "NodeCreationFailure: Instances failed to join": closed or _lacks(fake, item["nodeRoleArn"], "AmazonEKSWorkerNodePolicy"),
        "NodeCreationFailure: Unhealthy nodes": not old and (ADDON, f"{cluster.id}:vpc-cni") not in fake.items,
    })  # fmt: skip


def _why_no_addon(fake: Fake, item: Item) -> str:
    # source: pulumi/pulumi-eks#1819: a Deployment without nodes stays DEGRADED until the plugin gives up
    if item["addonName"] in ("coredns", "snapshot-controller", "aws-ebs-csi-driver") and not fake.nodes():
        return "timeout while waiting for state to become 'ACTIVE' (last state: 'DEGRADED', timeout: 20m0s)"
    return ""


def _created(fake: Fake, item: Item) -> dict[str, Any]:
    # source: pulumi/pulumi-eks#779: EKS creates a security group
    # guess: its tag
    if not any(group.id == f"sg-{item.id}" for group in fake.all(aws.GROUP)):
        vpc = _subnets(fake, item["vpcConfig"]["subnetIds"])[0]["vpcId"]
        fake.put(aws.GROUP, f"sg-{item.id}", vpcId=vpc, tags={f"kubernetes.io/cluster/{item.id}": "owned"})
    url, authority = fake.endpoint()
    return {"endpoint": url, "certificateAuthority": {"data": authority}, "status": "ACTIVE"}


def _release(fake: Fake, item: Item) -> dict[str, Any]:
    # source: [P] node_group.go: it is sent only when it changes, and a new pool or version gets the newest
    old = fake.items.get((POOL, item.id))
    kept = old["releaseVersion"] if old and old["version"] == item["version"] else None
    return {"releaseVersion": item.inputs.get("releaseVersion") or kept or f"{item['version']}.2-{fake.image_day}"}


def _kubelet(version: str) -> str:
    return f"{version}.2-eks-1"


class Fake(Service, aws.Fake):
    """`caller` is the access key of the engine's plugin, whose environment a fake cannot see."""

    cluster_type, pool_type = CLUSTER, POOL
    exclusive = (CLUSTER,)  # source: aws/aws-cdk#33452
    finalizer = "ingress.k8s.aws/resources"
    guesses = 21
    caller = "FIRST"
    image_day = "20261201"  # of the newest image of nodes
    names = {CLUSTER: r"[0-9A-Za-z][\w-]{0,99}", ROLE: r"[\w+=,.@-]{1,64}"}  # source: [B], and botocore's model `iam`
    texts = {
        **aws.Fake.texts,
        # source: aws/aws-cdk#33452
        "busy": "409, ResourceInUseException: Cannot VersionUpdate because cluster currently has update 1f in progress",
        # source: ministryofjustice/cloud-platform#3432
        "eviction": "PodEvictionFailure: Reached max retries while trying to evict pods from nodes in node group {pool}",
        # source: moto, moto/eks/models.py
        "conflict": "StatusCode: 409, ResourceInUseException: {what} already exists",
    }
    # source: [P] cluster.go, node_group.go; ids: the SDK, under Import
    rules = {
        **only(aws.Fake.rules, aws.VPC, aws.INTERNET, aws.SUBNET, aws.TABLE, aws.ROUTED, aws.ADDRESS, aws.NAT),
        **only(aws.Fake.rules, aws.GROUP, aws.BALANCER, aws.TARGETS, aws.VOLUME),
        ROLE: Rules(
            id=lambda fake, item: item["name"], outputs=lambda fake, item: {"arn": f"{IAM}:role/{item.id}"},
            replaces=frozenset({"name"}),
        ),
        # guess: attaching twice is no error
        ATTACHMENT: Rules(
            id=lambda fake, item: f"{item['role']}/{item['policyArn']}", refs={"role": Ref(token=ROLE)}, again=True,
            replaces=frozenset({"role", "policyArn"}),
        ),
        CLUSTER: Rules(
            id=lambda fake, item: item["name"], outputs=_created, checks=_why_no_cluster,
            refs={"roleArn": Ref(token=ROLE, by="arn", holds=False), "vpcConfig.subnetIds[]": Ref(token=aws.SUBNET)},
            replaces=frozenset({
                "name", "roleArn", "bootstrapSelfManagedAddons", "accessConfig.bootstrapClusterCreatorAdminPermissions",
                "kubernetesNetworkConfig.serviceIpv4Cidr", "kubernetesNetworkConfig.ipFamily",
            }),
            replaces_if={"encryptionConfig": lambda old, new: new is None},
            # source: hashicorp/terraform-provider-aws#39058
            imported={"bootstrapSelfManagedAddons": False, "accessConfig.bootstrapClusterCreatorAdminPermissions": False},
        ),
        POOL: Rules(
            id=lambda fake, item: f"{item['clusterName']}:{item['nodeGroupName']}", checks=_why_no_pool,
            outputs=_release, computed=frozenset({"releaseVersion"}),
            refs={
                "clusterName": Ref(token=CLUSTER), "subnetIds[]": Ref(token=aws.SUBNET),
                "nodeRoleArn": Ref(token=ROLE, by="arn", holds=False),
            },
            known={"instanceTypes[]": "instance type"}, size="instanceTypes[]",
            replaces=frozenset({
                "clusterName", "instanceTypes", "amiType", "capacityType", "diskSize", "subnetIds", "nodeRoleArn",
                "nodeGroupName", "remoteAccess", "launchTemplate.id",
            }),
        ),
        # source: botocore's model `ec2`, CreateLaunchTemplate
        aws.TEMPLATE: Rules(
            id=lambda fake, item: f"lt-{fake.number():017x}", outputs=lambda fake, item: {"latestVersion": 1},
            unique="name", replaces=frozenset({"name"}),
        ),
        ADDON: Rules(
            id=lambda fake, item: f"{item['clusterName']}:{item['addonName']}", refs=_IN_CLUSTER, checks=_why_no_addon,
            replaces=frozenset({"clusterName", "addonName"}), imported={"resolveConflictsOnUpdate": None},
        ),
        IDENTITY: Rules(
            id=lambda fake, item: f"a-{fake.number():017x}", alias=lambda item: f"{item['clusterName']},{item.id}",
            refs=_IN_CLUSTER, replaces=frozenset({"clusterName", "namespace", "serviceAccount"}),
        ),
        ENTRY: Rules(
            id=lambda fake, item: f"{item['clusterName']}:{item['principalArn']}", refs=_IN_CLUSTER,
            replaces=frozenset({"clusterName", "principalArn"}),
            checks=lambda fake, item: _first({"The principalArn parameter format is not valid": ":sts:" in item["principalArn"]}),
        ),
        # guess: associating twice is no error
        POLICY: Rules(
            id=lambda fake, item: f"{item['clusterName']}#{item['principalArn']}#{item['policyArn']}", again=True,
            refs={**_IN_CLUSTER, "principalArn": Ref(token=ENTRY, by="principalArn", holds=False)},
            replaces=frozenset({"clusterName", "principalArn", "policyArn", "accessScope"}),
        ),
        # source: aws/amazon-vpc-cni-k8s#1223
        INTERFACE: Rules(refs={"subnetId": Ref(token=aws.SUBNET), "securityGroups[]": Ref(token=aws.GROUP)}),
        # source: eksctl-io/eksctl#7589
        CLASSIC: Rules(refs={"subnets[]": Ref(token=aws.SUBNET), "securityGroups[]": Ref(token=aws.GROUP)}),
    }  # fmt: skip

    def delete(self, token: str, ident: str) -> None:
        """A node group leaves an interface, which keeps EKS from deleting its security group with the cluster."""
        # source: aws/amazon-vpc-cni-k8s#1223; aws/aws-k8s-tester#416
        item = self.items.get((token, ident))
        if token == aws.GROUP and self.cluster and ident == f"sg-{self.cluster.id}":
            raise self.refuse("in-use", what=ident, by="the control plane's interfaces")
        if token in (aws.SUBNET, aws.TABLE):  # guess: their associations go with them
            self.forget(each for each in self.all(aws.ROUTED) if ident in (each["subnetId"], each["routeTableId"]))
        super().delete(token, ident)
        if item and token == POOL:
            tags = {"cluster.k8s.amazonaws.com/name": item["clusterName"]}
            place = {"subnetId": item["subnetIds"][0], "securityGroups": [f"sg-{item['clusterName']}"]}
            self.put(INTERFACE, f"eni-{self.number():017x}", **place, tags=tags)
        if item and token == CLUSTER:
            self.forget(each for kind in (ADDON, ENTRY, IDENTITY, POLICY) for each in self.all(kind))
            self.forget(group for group in self.all(aws.GROUP) if group.id == f"sg-{ident}" and not any(self._users(group)))

    def pools(self) -> Iterator[Pool]:
        for pool in self.all(POOL):
            marks = {"labels": pool.get("labels", {}), "taints": kubernetes_taints(pool.get("taints", ()))}
            count = pool["scalingConfig"]["desiredSize"]
            yield Pool(name=pool["nodeGroupName"], count=count, version=_kubelet(pool["version"]), **marks)

    def sources(self, cluster: Item) -> Iterable[str]:
        # source: [P] cluster.go, expandVpcConfigRequest: an empty list is not sent, and the default is everybody
        return cluster["vpcConfig"].get("publicAccessCidrs") or ["0.0.0.0/0"]

    def authenticate(self, token: str) -> str:
        """Checks the signature itself, without botocore."""
        # source: kubernetes-sigs/aws-iam-authenticator, pkg/token/token.go
        if not (self.cluster and token.startswith("k8s-aws-v1.")):
            return ""
        url = urlsplit(base64.urlsafe_b64decode(token.removeprefix("k8s-aws-v1.") + "==").decode())
        query = dict(parse_qsl(url.query))
        given, (key, _, scope) = query.pop("X-Amz-Signature"), query["X-Amz-Credential"].partition("/")
        secret, role = KEYS.get(key, ("", ""))
        words = "&".join(f"{name}={quote(value, safe='')}" for name, value in sorted(query.items()))
        headers = f"host:{url.netloc}\nx-k8s-aws-id:{self.cluster.id}\n\nhost;x-k8s-aws-id"
        request = hashlib.sha256(f"GET\n/\n{words}\n{headers}\n{hashlib.sha256().hexdigest()}".encode()).hexdigest()
        signed = f"AWS4{secret}".encode()
        for part in (*scope.split("/"), f"AWS4-HMAC-SHA256\n{query['X-Amz-Date']}\n{scope}\n{request}"):
            signed = hmac.digest(signed, part.encode(), "sha256")
        fresh = datetime.now(UTC) - datetime.fromisoformat(query["X-Amz-Date"]) < timedelta(minutes=15)
        right = query["Action"] == "GetCallerIdentity" and url.netloc == f"sts.{aws.REGION}.amazonaws.com"
        admins = {each["principalArn"] for each in self.all(POLICY)} & {each["principalArn"] for each in self.all(ENTRY)}
        return role if signed.hex() == given and fresh and right and role in admins else ""

    def upgrade_itself(self, version: str) -> None:
        # source: [B] UpgradePolicyRequest
        # guess: node groups stay
        self.cluster.inputs["version"] = self.cluster.outputs["version"] = version

    def make_balancer(self, name: str) -> list[Item]:
        """One of the AWS Load Balancer Controller, and a classic one as for a Service."""
        # source: eksctl-io/eksctl#7589
        # guess: their tags
        subnets = self.cluster["vpcConfig"]["subnetIds"]
        vpc, arn = _subnets(self, subnets)[0]["vpcId"], f"arn:aws:elasticloadbalancing:{aws.REGION}:{aws.ACCOUNT}"
        marks = {"vpcId": vpc, "tags": {"elbv2.k8s.aws/cluster": self.cluster.id}}
        group = self.put(aws.GROUP, f"sg-{self.number():017x}", **marks)
        place = {"subnets": subnets, "securityGroups": [group.id]}
        balancer, targets = f"{arn}:loadbalancer/app/k8s-{name}/1", f"{arn}:targetgroup/k8s-{name}/1"
        owned = {f"kubernetes.io/cluster/{self.cluster.id}": "owned"}
        return [
            group,
            self.put(aws.BALANCER, balancer, arn=balancer, **place, **marks),
            self.put(aws.TARGETS, targets, arn=targets, **marks),
            self.put(CLASSIC, f"a{name}", arn=f"{arn}:loadbalancer/a{name}", **place, tags=owned),
        ]

    @contextmanager
    def credentials(self) -> Iterator[dict[str, str]]:
        with serving(json_server(self._answer)) as port:
            yield {**self.key_of("FIRST"), "AWS_ENDPOINT_URL_EKS": f"http://127.0.0.1:{port}"}

    def _answer(self, request: BaseHTTPRequestHandler, body: bytes) -> tuple[int, Any]:
        # source: [B] ListPodIdentityAssociations, DescribePodIdentityAssociation
        if request.path == f"/clusters/{self.cluster.id}":  # source: [B] DescribeCluster
            config = self.cluster["encryptionConfig"]
            return 200, {"cluster": {"encryptionConfig": [config]} if config else {}}
        with self._whole_account():
            rows = {each.id: {**each.inputs, "associationId": each.id} for each in self.all(IDENTITY)}
        ident = request.path.rpartition("/")[2]
        return 200, {"association": rows[ident]} if ident in rows else {"associations": list(rows.values())}

    def key_of(self, name: str) -> dict[str, str]:
        """The environment of this operator, who is the plugin's caller from now on."""
        self.caller = name
        return {"AWS_ACCESS_KEY_ID": name, "AWS_SECRET_ACCESS_KEY": KEYS[name][0]}

    def _get_cluster(self, args: Mapping[str, Any]) -> dict[str, Any]:
        told = self._item(CLUSTER, args["name"], "version", "status", "endpoint", "tags", "vpcConfig", "certificateAuthority")
        told |= self._item(CLUSTER, args["name"], "deletionProtection")
        authority = told.pop("certificateAuthority")
        return {**told, "certificateAuthorities": [authority]}

    def _get_pool(self, args: Mapping[str, Any]) -> dict[str, Any]:
        told = self._item(
            POOL, f"{args['clusterName']}:{args['nodeGroupName']}", "version", "scalingConfig", "amiType", "releaseVersion"
        )
        scaling = told.pop("scalingConfig")
        template = self.items[POOL, told["id"]]["launchTemplate"]
        return {**told, "status": "ACTIVE", "scalingConfigs": [scaling], "launchTemplates": [template] if template else []}

    def _get_parameter(self, args: Mapping[str, Any]) -> dict[str, Any]:
        # source: [G] retrieve-ami-id
        kind = "amazon-linux-2023/(x86_64|arm64)/(standard|nvidia)"
        found = re.fullmatch(rf"/aws/service/eks/optimized-ami/(1\.\d+)/{kind}/recommended/release_version", args["name"])
        if not found:
            raise Refused(f"reading SSM Parameter ({args['name']}): couldn't find resource")
        return {"value": f"{found[1]}.2-{self.image_day}"}

    def _all_tagged(self, args: Mapping[str, Any]) -> dict[str, Any]:
        rows = self._resources(args)["resourceTagMappingLists"]
        classic = self._tagged(CLASSIC, {rule["key"]: rule["values"][0] for rule in args["tagFilters"]})
        rows += [{"resourceArn": each["arn"], "tags": each["tags"]} for each in classic]
        services = args.get("resourceTypeFilters")
        return {"resourceTagMappingLists": [row for row in rows if not services or row["resourceArn"].split(":")[2] in services]}

    # guess: not compared with the service yet; the SDK checks their properties
    functions = {
        **only(aws.Fake.functions, *(token for token in aws.Fake.functions if ":route53/" not in token)),
        "aws:index/getCallerIdentity:getCallerIdentity": lambda fake, args: {
            "accountId": fake.account,
            "arn": f"arn:aws:sts::{fake.account}:assumed-role/{fake.caller.lower()}/session",
        },
        "aws:iam/getSessionContext:getSessionContext": lambda fake, args: {
            "issuerArn": KEYS[args["arn"].split("/")[1].upper()][1]
        },
        "aws:index/getAvailabilityZones:getAvailabilityZones": lambda fake, args: {
            "names": [zone for zone, ident in ZONE_IDS.items() if ident not in args.get("excludeZoneIds", ())]
        },
        "aws:resourcegroupstaggingapi/getResources:getResources": _all_tagged,
        "aws:iam/getRole:getRole": lambda fake, args: fake._item(ROLE, args["name"], "arn", "tags"),
        "aws:iam/getRolePolicyAttachments:getRolePolicyAttachments": lambda fake, args: {
            "attachedPolicies": [
                {"policyArn": each["policyArn"]} for each in fake.all(ATTACHMENT) if each["role"] == args["roleName"]
            ]
        },
        "aws:eks/getCluster:getCluster": _get_cluster,
        "aws:eks/getNodeGroups:getNodeGroups": lambda fake, args: {"names": [pool.name for pool in fake.pools()]},
        "aws:eks/getNodeGroup:getNodeGroup": _get_pool,
        "aws:ec2/getLaunchTemplate:getLaunchTemplate": lambda fake, args: fake._item(aws.TEMPLATE, args["id"]),
        "aws:ssm/getParameter:getParameter": _get_parameter,
        "aws:eks/getAddon:getAddon": lambda fake, args: fake._item(ADDON, f"{args['clusterName']}:{args['addonName']}"),
        "aws:eks/getAddonVersion:getAddonVersion": lambda fake, args: {"version": f"v{args['kubernetesVersion']}.0-eksbuild.1"},
        "aws:eks/getClusterVersions:getClusterVersions": lambda fake, args: {
            "clusterVersions": [
                {"clusterVersion": each, "endOfStandardSupportDate": f"{ENDS[each]}T00:00:00Z"} for each in MINORS
            ]
        },
        "aws:ec2/getNetworkInterfaces:getNetworkInterfaces": lambda fake, args: fake._in_vpc(INTERFACE, args),
        "aws:ec2/getSubnet:getSubnet": lambda fake, args: fake._item(aws.SUBNET, args["id"], "vpcId"),
        "aws:elb/getLoadBalancer:getLoadBalancer": lambda fake, args: fake._item(CLASSIC, args["name"], "subnets"),
    }
