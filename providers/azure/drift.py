"""Detects drift on Azure: additions to the load balancer, the subnets and the API's DNS name."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial

from pulumi_azure import dns, lb

from sloth.api import Addition, CloudReader, DriftRules, Found, LiveStack, NamePlan, one

from .tokens import fetch_token, get_resource_manager_url


def find_additions(live: LiveStack, reader: CloudReader) -> Iterator[Addition]:
    """Find route tables on the nodes' subnets, and further rules and members of the load balancer."""
    own = {resource.id.lower() for resource in live.resources.values()}
    for network in live.of_kind("VirtualNetwork"):
        for subnet in network.properties.get("subnets") or ():
            if subnet.get("routeTableId") and subnet["id"].lower() in own:
                yield Addition("route", f"table {subnet['routeTableId']} on {subnet['name']}", is_drift=False)
    for balancer in live.of_kind("LoadBalancer"):
        for front in balancer.properties.get("frontendIpConfigurations") or ():
            rules = [*(front.get("loadBalancerRules") or ()), *(front.get("inboundNatRules") or ())]
            yield from (Addition("listener", rule) for rule in rules if rule.lower() not in own)
    members = {member.properties["name"] for member in live.of_kind("BackendAddressPoolAddress")}
    for pool in live.of_kind("BackendAddressPool"):
        name = pool.properties["name"]
        found = reader.ask(partial(lb.get_backend_address_pool, name=name, loadbalancer_id=pool.properties["loadbalancerId"]))
        for member in found.backend_addresses or ():
            if member.name not in members:
                yield Addition("target", f"{member.ip_address or member.name} of {name}")


def list_dns_addresses(plan: NamePlan, reader: CloudReader) -> list[str]:
    """List the IPv4 and IPv6 addresses in the DNS records of the API's name."""
    found = reader.ask(partial(_read_record_sets, plan))
    return [address for records in found if records for address in records.records or [records.target_resource_id] if address]


def _read_record_sets(plan: NamePlan) -> list[object]:
    zone = dns.get_zone(name=plan.zone)
    where = {"name": plan.label(plan.host), "zone_name": zone.name, "resource_group_name": zone.resource_group_name}
    return [one("not found", function, **where) for function in (dns.get_a_record, dns.get_aaaa_record)]


def list_network_users(ours: Sequence[Found], reader: CloudReader) -> Iterator[Found]:
    """List the resources with an address in the network or using a security group: mostly interfaces, in any resource group."""
    headers = {"Authorization": f"Bearer {fetch_token(reader)}"}
    for item in (item for item in ours if item.kind in ("network", "firewall")):
        try:
            live = reader.get_json(f"{get_resource_manager_url(reader)}{item.id}?api-version=2024-05-01", headers)["properties"]
        except LookupError as error:
            if "HTTP Error 404" in str(error):  # the survey still lists deleted ones
                continue
            raise
        subnets = live.get("subnets") or ()
        addresses = [address for subnet in subnets for address in subnet.get("properties", {}).get("ipConfigurations") or ()]
        for user in (*addresses, *subnets, *(live.get("networkInterfaces") or ())):
            path = user["id"].split("/")[:9]  # the resource that this is a part of
            yield Found(
                kind="interface" if path[-2].lower() == "networkinterfaces" else "resource", id="/".join(path), name=path[-1]
            )


RULES = DriftRules(
    # Each update of a machine fails if the state has the reboot settings of Azure's Update Manager without its patch mode.
    resent=frozenset({"patchMode", "patchAssessmentMode"}),
    additions=find_additions,
    addresses=list_dns_addresses,
    obstacles=list_network_users,
)
