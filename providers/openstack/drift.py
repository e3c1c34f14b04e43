"""Drift at an OpenStack cloud: rules that were added to the security group. Attachments are resources of their own."""

from __future__ import annotations

import os
from typing import Any

from pulumi_openstack import identity

from sloth.api import AddedRule, CloudReader, DriftRules, LiveStack

_RULE = "openstack:networking/secGroupRule:SecGroupRule"


def ask_scope() -> Any:
    """Ask for the plugin's own token and the catalogue of services."""
    return identity.get_auth_scope(name="sloth", set_token_id=True)


def find_added_rules(live: LiveStack, reader: CloudReader) -> list[AddedRule]:
    """List the group's incoming rules at the network service itself, because no function of the plugin does."""
    group = live.resources.get("firewall")
    if group is None:
        return []
    url = f"{_network_service(live.answer)}/v2.0/security-groups/{group.id}"
    answer = reader.get_json(url, {"X-Auth-Token": live.answer.token_id}, os.environ.get("OS_CACERT") or None)
    own = {resource.id for resource in live.resources.values() if resource.token == _RULE}
    return [
        AddedRule(token=_RULE, id=rule["id"], name=_describe(rule))
        for rule in answer["security_group"]["security_group_rules"]
        if rule["direction"] == "ingress" and rule["id"] not in own
    ]


def _network_service(scope: Any) -> str:
    for service in scope.service_catalogs or ():
        for endpoint in service.endpoints or ():
            is_near = not scope.region or endpoint.region == scope.region
            if service.type == "network" and endpoint.interface == "public" and is_near:
                return str(endpoint.url).rstrip("/").removesuffix("/v2.0")
    raise LookupError("the catalogue has no public endpoint of the network service")


def _describe(rule: dict[str, Any]) -> str:
    source = rule.get("remote_ip_prefix") or rule.get("remote_group_id") or "anywhere"
    return f"{rule.get('protocol') or 'any'} {rule.get('port_range_min') or 'all'} from {source}"


RULES = DriftRules(restored=frozenset({"name"}), question=ask_scope, added_rules=find_added_rules)
