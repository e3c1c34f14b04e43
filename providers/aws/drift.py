"""Detects drift on AWS: security groups, added routes and policies, and changes to the API's load balancer.

The load balancer's zones, listeners and targets are checked.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from typing import Any

from sloth.api import (
    ANYWHERE,
    AddedEntry,
    Addition,
    CloudReader,
    Corrections,
    DriftRules,
    Found,
    LiveResource,
    LiveStack,
    open_aws_session,
)

from .protected import PROTECTIONS

_API_PORT = 6443
_SERVER = "aws:ec2/instance:Instance"
_GROUP = "aws:ec2/securityGroup:SecurityGroup"
# How descriptions of rules begin: those of aws-ccm for network balancers, and those of the AWS Load Balancer Controller.
_CONTROLLER_MARKS = ("kubernetes.io/rule/nlb/", "elbv2.k8s.aws/")


def compute_corrections(live: LiveStack) -> Corrections:
    """Return the corrections for properties that depend on the live resources."""
    return {**add_balancer_zones(live), **prune_service_rules(live)}


def prune_service_rules(live: LiveStack) -> Corrections:
    """Remove the rules that aws-ccm would not write from the security group for Services. Without aws-ccm, remove all rules."""
    rules = _get_service_rules(live)
    kept = [rule for rule in map(_keep_controller_sources, rules) if rule] if live.plan.ccm else []
    return {} if kept == rules else {"services": {"ingress": kept}}


def _keep_controller_sources(rule: Mapping[str, Any]) -> Mapping[str, Any] | None:
    """Return the part of a rule that allows a load balancer, or None.

    Ports prove nothing, because users open NodePorts and a health check may use any port.
    """
    if _is_classic_balancer_rule(rule):
        return {**rule, **{key: [] for key in ("cidrBlocks", "ipv6CidrBlocks", "prefixListIds") if rule.get(key)}}
    return rule if (rule.get("description") or "").startswith(_CONTROLLER_MARKS) else None


def _is_classic_balancer_rule(rule: Mapping[str, Any]) -> bool:
    """Return whether a rule allows all traffic from a group, as aws-ccm's undescribed rule for a Classic balancer does."""
    return rule["protocol"] == "-1" and bool(rule.get("securityGroups"))


def _get_service_rules(live: LiveStack) -> list[Mapping[str, Any]]:
    group = live.resources.get("services")
    return (group.properties.get("ingress") or []) if group else []


def add_balancer_zones(live: LiveStack) -> Corrections:
    """Add the subnet of each control plane's zone to the load balancer, which sends nothing to targets in other zones."""
    balancer = live.resources.get("api")
    if balancer is None:
        return {}
    names = {f"public-{server.location}" for server in live.plan.servers if server.name in live.plan.balance}
    needed = {live.resources[name].id for name in names if name in live.resources}
    present = set(balancer.properties.get("subnets") or ())
    if needed <= present:
        return {}
    return {"api": {"subnets": sorted(present | needed)}}


def find_added_routes(table: LiveResource) -> Iterator[AddedEntry]:
    """Find routes other than the default route, such as a route to a peered VPC."""
    if not table.token.endswith(":RouteTable"):
        return
    for route in table.properties.get("routes") or ():
        destination = route.get("cidrBlock") or route.get("ipv6CidrBlock") or route.get("destinationPrefixListId")
        if destination != ANYWHERE[0]:
            given = {key: value for key, value in route.items() if value}  # the plugin refuses its own empty texts
            yield AddedEntry("route", f"{destination} of {table.id}", "routes", given)


def find_added_policies(resources: Sequence[LiveResource]) -> Iterator[Addition]:
    """Find the policies that others have given to the cluster's roles."""
    parts = [item.properties for item in resources if item.token.endswith((":RolePolicyAttachment", ":RolePolicy"))]
    own = {(part.get("role"), part.get("policyArn") or part.get("name")) for part in parts}
    for role in (item for item in resources if item.token.endswith(":Role")):
        attached = role.properties.get("managedPolicyArns") or ()
        inline = [policy["name"] for policy in role.properties.get("inlinePolicies") or () if policy.get("name")]
        for name in (*attached, *inline):
            if (role.id, name) not in own:
                yield Addition("policy", f"{name} of role {role.id}", is_drift=False)


def find_additions(live: LiveStack, reader: CloudReader) -> list[Addition]:
    """List what others have added to the security group for Services and to the API's load balancer."""
    return [*_find_allowed_groups(live, reader), *_find_balancer_additions(live, reader)]


def _find_allowed_groups(live: LiveStack, reader: CloudReader) -> list[Addition]:
    """List the security groups that may reach all ports but lack the controller's tag.

    These groups stay allowed, because a Service can bring its own group.
    """
    admitted = {group for rule in _get_service_rules(live) if _is_classic_balancer_rule(rule) for group in rule["securityGroups"]}
    if not (admitted and live.plan.ccm):
        return []
    import pulumi_aws as aws

    owned = {f"kubernetes.io/cluster/{live.plan.cluster}": "owned"}
    others = admitted - set(reader.ask(lambda: aws.ec2.get_security_groups(tags=owned).ids))
    return [Addition("rule", f"for all traffic from {group} in {live.resources['services'].id}") for group in sorted(others)]


def list_network_users(ours: Sequence[Found], reader: CloudReader) -> list[Found]:
    """List the instances and security groups in the cluster's own VPC.

    In an existing VPC, list only the instances in the cluster's security groups.
    """
    vpcs = [item.id for item in ours if item.kind == "network"]
    groups = [item.id for item in ours if item.kind == "firewall"]
    if not (vpcs or groups):
        return []
    import pulumi_aws as aws

    inside: Any = {"name": "vpc-id", "values": vpcs} if vpcs else {"name": "instance.group-id", "values": groups}

    def list_groups(*filters: Any) -> set[str]:
        return set(aws.ec2.get_security_groups(filters=[inside, *filters]).ids or ()) if vpcs else set()

    def list_users() -> list[Found]:
        servers = aws.ec2.get_instances(filters=[inside], instance_state_names=["pending", "running", "stopping", "stopped"]).ids
        firewalls = list_groups() - list_groups({"name": "group-name", "values": ["default"]})  # that one goes with its VPC
        return [
            *(Found(kind="server", id=ident, name=ident, token=_SERVER) for ident in servers or ()),
            *(Found(kind="firewall", id=ident, name=ident, token=_GROUP) for ident in sorted(firewalls)),
        ]

    return list(reader.ask(list_users))


def _find_balancer_additions(live: LiveStack, reader: CloudReader) -> list[Addition]:
    """List added listeners and targets through the Elastic Load Balancing API, because Pulumi has no function for that."""
    if "api" not in live.resources:
        return []
    with _open_elb_client(live, reader) as client:
        return list(_list_extra_balancer_parts(live, client))


def find_lost_listener(live: LiveStack, reader: CloudReader) -> dict[tuple[str, str], str]:
    """Find the API's listener if Pulumi's state lacks it, because a port can have only one listener."""
    if "api" not in live.resources or "api-listener" in live.resources:
        return {}
    with _open_elb_client(live, reader) as client:
        own = [listener for listener in _list_listeners(live, client) if _is_own_listener(listener, live)]
    return {("aws:lb/listener:Listener", "api-listener"): own[0]["ListenerArn"]} if own else {}


def _is_own_listener(listener: Mapping[str, Any], live: LiveStack) -> bool:
    """Return whether `listener` is the stored listener or, if none is stored, forwards the API port to the cluster's targets."""
    if stored := live.of_kind("Listener"):
        return any(listener["ListenerArn"] == own.id for own in stored)
    groups = {action.get("TargetGroupArn") for action in listener.get("DefaultActions", ())}
    return listener["Port"] == _API_PORT and any(group.id in groups for group in live.of_kind("TargetGroup"))


def _list_listeners(live: LiveStack, client: Any) -> Iterator[Mapping[str, Any]]:
    for page in client.get_paginator("describe_listeners").paginate(LoadBalancerArn=live.resources["api"].id):
        yield from page["Listeners"]


@contextmanager
def _open_elb_client(live: LiveStack, reader: CloudReader) -> Iterator[Any]:
    """Yield an Elastic Load Balancing client. Raises LookupError, also if a request of the client fails."""
    try:
        from botocore.exceptions import BotoCoreError, ClientError
    except ImportError:
        raise LookupError("boto3 is missing: install sloth's extra `aws` again") from None
    region = live.resources["api"].id.split(":")[3]  # of its ARN
    try:
        with closing(_create_elb_client(reader, region)) as client:
            yield client
    except (BotoCoreError, ClientError, ValueError) as error:
        raise LookupError(str(error)) from None


def _list_extra_balancer_parts(live: LiveStack, client: Any) -> Iterator[Addition]:
    balancer = live.resources["api"]
    for listener in _list_listeners(live, client):
        if not _is_own_listener(listener, live):
            yield Addition("listener", f"{listener['Port']} of {balancer.id}")
    targets = {(part.properties["targetId"], part.properties.get("port")) for part in live.of_kind("TargetGroupAttachment")}
    targets |= {(live.resources[name].id, _API_PORT) for name in live.plan.balance if name in live.resources}  # after an import
    for group in live.of_kind("TargetGroup"):
        for entry in client.describe_target_health(TargetGroupArn=group.id)["TargetHealthDescriptions"]:
            target = entry["Target"]
            # A node that has left is listed until its connections have ended.
            if (target["Id"], target["Port"]) not in targets and entry["TargetHealth"]["State"] != "draining":
                yield Addition("target", f"{target['Id']}:{target['Port']} of {group.id}")


def _create_elb_client(reader: CloudReader, region: str) -> Any:
    from botocore.config import Config

    endpoint = reader.endpoint("", "AWS_ENDPOINT_URL_ELASTIC_LOAD_BALANCING_V2", "AWS_ENDPOINT_URL")
    return open_aws_session(reader.variable, region).create_client(
        "elbv2",
        endpoint_url=endpoint or None,
        config=Config(connect_timeout=10, read_timeout=30, retries={"mode": "standard"}),
    )


RULES = DriftRules(
    corrections=compute_corrections,
    entries=find_added_routes,
    attached=find_added_policies,
    additions=find_additions,
    protections=PROTECTIONS,
    pinned={"aws:lb/loadBalancer:LoadBalancer": "subnets"},  # or `subnetMappings`
    lost_parts=find_lost_listener,
    obstacles=list_network_users,
)
