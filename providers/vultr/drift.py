"""Detects drift on Vultr: changed attachments of instances and volumes, and rules added to the firewall group."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

import ediri_vultr as vultr

from sloth.api import AddedRule, CloudReader, DriftRules, Found, LiveStack, NamePlan

from .client import Client

_SERVER = "vultr:index/instance:Instance"
_RULE = "vultr:index/firewallRule:FirewallRule"


def find_added_rules(live: LiveStack, reader: CloudReader) -> list[AddedRule]:
    """List the rules added to the firewall group, if it has too many. Calls the API directly, as Pulumi has no such function."""
    group = live.resources.get("firewall")
    own = {rule.id for rule in live.of_kind("FirewallRule")}
    if group is None or int(group.properties.get("ruleCount") or 0) <= len(own):
        return []
    return [
        AddedRule(token=_RULE, id=f"{group.id},{rule['id']}", name=_describe_rule(rule))
        for rule in Client(reader).list_all(f"firewalls/{group.id}/rules", "firewall_rules")
        if str(rule["id"]) not in own
    ]


def list_dns_addresses(plan: NamePlan, reader: CloudReader) -> Iterator[str]:
    """List the addresses in the DNS records of the API's name."""
    for record in Client(reader).list_all(f"domains/{plan.zone}/records", "records"):
        if record["type"] in ("A", "AAAA") and plan.whole(record["name"].lower()) == plan.host:
            yield record["data"]


def _describe_rule(rule: dict[str, Any]) -> str:
    return f"{rule['protocol']} {rule.get('port') or 'all'} from {rule['subnet']}/{rule['subnet_size']}"


def list_network_users(ours: Sequence[Found], reader: CloudReader) -> Iterator[Found]:
    """List instances in the VPC or in the firewall group."""
    shared = {item.id for item in ours if item.kind in ("network", "firewall")}
    everything = [{"name": "status", "values": ["active", "pending", "suspended", "resizing"]}]  # the function needs a filter
    for item in reader.ask(lambda: vultr.get_instances(filters=everything).instances) or ():
        if shared.intersection([item.firewall_group_id, *(item.vpc_ids or ())]):
            yield Found(kind="server", id=item.id, name=item.label or item.id, token=_SERVER)


RULES = DriftRules(
    restored=frozenset({"label", "firewallGroupId", "attachedToInstance"}),
    holder="attachedToInstance",
    misread=frozenset({"vultr:index/loadBalancer:LoadBalancer"}),  # resourceVultrLoadBalancerRead, 2.27.1
    added_rules=find_added_rules,
    addresses=list_dns_addresses,
    obstacles=list_network_users,
)
