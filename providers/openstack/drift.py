"""Detects drift on OpenStack: the ports' security groups, and additions to the security group, router, load balancer and DNS."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from pulumi_openstack import identity

from sloth.api import AddedRule, Addition, CloudReader, Corrections, DriftRules, Found, LiveStack, LiveValues, NamePlan

from .questions import find_other_servers

_RULE = "openstack:networking/secGroupRule:SecGroupRule"
_VERSIONS = {"network": "v2.0", "load-balancer": "v2.0", "dns": "v2"}  # by type of service
_CONTROLLER_GROUP_PREFIX = "lb-sg-"  # how the names of the controller manager's groups begin


def fetch_auth_scope() -> Any:
    """Return Pulumi's own Keystone token and the service catalogue."""
    return identity.get_auth_scope(name="sloth", set_token_id=True)


def find_added_rules(live: LiveStack, reader: CloudReader) -> list[AddedRule]:
    """List the incoming rules that others added to the security group. Calls Neutron directly, as Pulumi has no such function."""
    group = live.resources.get("firewall")
    if group is None:
        return []
    answer = _fetch_json(reader, live.answer, "network", f"security-groups/{group.id}")
    own = {rule.id for rule in live.of_kind("SecGroupRule")}
    return [
        AddedRule(token=_RULE, id=rule["id"], name=_describe_rule(rule))
        for rule in answer["security_group"]["security_group_rules"]
        if rule["direction"] == "ingress" and rule["id"] not in own
    ]


def find_detached_groups(live: LiveStack) -> LiveValues:
    """Find ports that lack the cluster's security group. Pulumi reads groups only into `allSecurityGroupIds`."""
    hidden = {}
    for name, resource in live.resources.items():
        attached = resource.properties.get("allSecurityGroupIds") or []
        if resource.token.endswith(":Port") and set(resource.properties.get("securityGroupIds") or ()) - set(attached):
            hidden[name] = {"securityGroupIds": attached}
    return hidden


def enable_port_security(live: LiveStack) -> Corrections:
    """Return the corrections that turn port security on again.

    A port without port security has no groups, so a port with groups is in a cloud that lacks the setting.
    """
    return {
        name: {"port_security_enabled": True}
        for name, port in live.resources.items()
        if port.token.endswith(":Port")
        and port.properties.get("portSecurityEnabled") is False
        and not port.properties.get("allSecurityGroupIds")
    }


def keep_allowed_cidr_order(live: LiveStack) -> Corrections:
    """Declare the listener's allowed networks in the cloud's order, because Pulumi would treat another order as a change."""
    listener = live.resources.get("balancer-listener")
    present = (listener.properties.get("allowedCidrs") or []) if listener else []
    wanted = [cidr for rule in live.plan.firewall_rules() if rule.name == "api" for cidr in rule.v4]
    if present == wanted or sorted(present) != sorted(wanted):
        return {}
    return {"balancer-listener": {"allowed_cidrs": present}}


def find_additions(live: LiveStack, reader: CloudReader) -> Iterator[Addition]:
    """Find the security groups of ports, routes, listeners and load balancer members that others have added."""
    yield from _find_added_security_groups(live, reader)
    for resource in live.of_kind("Router"):
        router = _fetch_json(reader, live.answer, "network", f"routers/{resource.id}")["router"]
        for route in router.get("routes") or ():
            yield Addition("route", f"{route['destination']} via {route['nexthop']} of {router['name']}", is_drift=False)
    own = {resource.id for resource in live.resources.values()}
    for resource in live.of_kind("LoadBalancer"):
        tree = _fetch_json(reader, live.answer, "load-balancer", f"lbaas/loadbalancers/{resource.id}/status")["statuses"][
            "loadbalancer"
        ]
        for listener in tree.get("listeners") or ():
            if listener["id"] not in own:
                yield Addition("listener", f"{listener['id']} of {tree['name']}")
                continue
            members = [member for pool in listener.get("pools") or () for member in pool.get("members") or ()]
            yield from (Addition("target", f"{item['address']} of {tree['name']}") for item in members if item["id"] not in own)


def _find_added_security_groups(live: LiveStack, reader: CloudReader) -> Iterator[Addition]:
    ports: dict[str, list[str]] = {}
    for port in live.of_kind("Port"):
        own = set(port.properties.get("securityGroupIds") or ())
        attached = set(port.properties.get("allSecurityGroupIds") or ())
        if own and own <= attached:  # else `up` sets the port's groups
            for ident in attached - own:
                ports.setdefault(ident, []).append(port.properties["name"])
    for ident, names in sorted(ports.items()):
        group = _fetch_json(reader, live.answer, "network", f"security-groups/{ident}")["security_group"]
        if not group["name"].startswith(_CONTROLLER_GROUP_PREFIX):
            yield Addition("firewall", f"{group['name']} on {', '.join(sorted(names))}", is_drift=False)


def list_dns_addresses(plan: NamePlan, reader: CloudReader) -> Iterator[str]:
    """List the addresses in the DNS records of the API's name."""
    scope = reader.ask(fetch_auth_scope)
    for zone in _fetch_json(reader, scope, "dns", f"zones?name={plan.zone}.")["zones"]:
        for records in _fetch_json(reader, scope, "dns", f"zones/{zone['id']}/recordsets?name={plan.host}.")["recordsets"]:
            if records["type"] in ("A", "AAAA") and records.get("action") != "DELETE":
                yield from records["records"]


def _fetch_json(reader: CloudReader, scope: Any, service: str, path: str) -> Any:
    url = f"{find_endpoint(scope, service)}/{_VERSIONS[service]}/{path}"
    return reader.get_json(url, {"X-Auth-Token": scope.token_id}, reader.variable("OS_CACERT") or None)


def find_endpoint(scope: Any, kind: str) -> str:
    """Return the URL of a service. Raises LookupError."""
    for service in scope.service_catalogs or ():
        for endpoint in service.endpoints or ():
            is_near = not scope.region or endpoint.region == scope.region
            if service.type == kind and endpoint.interface == "public" and is_near:
                return str(endpoint.url).rstrip("/").removesuffix("/v2.0").removesuffix("/v2")
    raise LookupError(f"the catalogue has no public endpoint of the {kind} service")


def _describe_rule(rule: dict[str, Any]) -> str:
    source = rule.get("remote_ip_prefix") or rule.get("remote_group_id") or "anywhere"
    return f"{rule.get('protocol') or 'any'} {rule.get('port_range_min') or 'all'} from {source}"


def list_network_users(ours: Sequence[Found], reader: CloudReader) -> list[Found]:
    """List the other servers in the network or in the security group."""
    return list(reader.ask(lambda: list(find_other_servers(ours))))


RULES = DriftRules(
    holder="attachments.instanceId",
    question=fetch_auth_scope,
    corrections=lambda live: {**enable_port_security(live), **keep_allowed_cidr_order(live)},
    hidden=find_detached_groups,
    added_rules=find_added_rules,
    additions=find_additions,
    addresses=list_dns_addresses,
    obstacles=list_network_users,
)
