"""Detects drift on Linode, and reattaches firewalls.

A firewall lists its devices, while a device names its firewall only when the device is created.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import count
from typing import Any

import pulumi_linode as linode

from sloth.api import Addition, CloudReader, Corrections, DriftRules, Found, LiveStack, NamePlan

_SERVER = "linode:index/instance:Instance"


def attach_firewalls(live: LiveStack) -> Corrections:
    """Put all servers and the load balancer behind their firewalls again."""
    servers = {int(found.id) for found in live.found if found.machine is not None}
    balancers = {int(resource.id) for name, resource in live.resources.items() if name == "balancer"}
    corrections = {}
    for name, key, needed in (("firewall", "linodes", servers), ("balancer-firewall", "nodebalancers", balancers)):
        properties = live.resources[name].properties if name in live.resources else {}
        attached = {int(ident) for ident in properties.get(key) or ()}
        if needed - attached:
            corrections[name] = {key: sorted(attached | needed)}
    return corrections


def find_additions(live: LiveStack, reader: CloudReader) -> Iterator[Addition]:
    """Find further ports and nodes of the load balancer."""
    ports = {port.id for port in live.of_kind("NodeBalancerConfig")}
    targets = {target.id for target in live.of_kind("NodeBalancerNode")}
    for balancer in live.of_kind("NodeBalancer"):
        path = f"nodebalancers/{balancer.id}/configs"
        label = balancer.properties["label"]
        for port in list_all_pages(reader, path):
            if str(port["id"]) not in ports:
                yield Addition("listener", f"{port['port']} of {label}")
                continue
            for target in list_all_pages(reader, f"{path}/{port['id']}/nodes"):
                if str(target["id"]) not in targets:
                    yield Addition("target", f"{target['address']} of {label}")


def list_dns_addresses(plan: NamePlan, reader: CloudReader) -> Iterator[str]:
    """List the addresses in the DNS records of the API's name."""
    for domain in list_all_pages(reader, "domains"):
        if domain["domain"] == plan.zone:
            for record in list_all_pages(reader, f"domains/{domain['id']}/records"):
                if record["type"] in ("A", "AAAA") and plan.whole(record["name"].lower()) == plan.host:
                    yield record["target"]


def list_all_pages(reader: CloudReader, path: str, version: str = "v4") -> Iterator[Any]:
    """Yield the rows of all pages."""
    url = reader.endpoint("https://api.linode.com", "LINODE_URL")
    headers = {"Authorization": f"Bearer {reader.variable('LINODE_TOKEN')}"}
    for page in count(1):
        answer = reader.get_json(f"{url}/{version}/{path}?page_size=500&page={page}", headers)
        yield from answer["data"]
        if page >= answer["pages"]:
            return


def list_network_users(ours: Sequence[Found], reader: CloudReader) -> list[Found]:
    """List the other Linodes in the VPC or behind the firewalls."""
    own = {(item.kind, item.id) for item in ours}

    def list_servers() -> Any:
        subnets = [subnet for vpc in linode.get_vpcs().vpcs or () if ("network", vpc.id) in own for subnet in vpc.subnets or ()]
        firewalls = [item for item in linode.get_firewalls().firewalls or () if ("firewall", str(int(item.id))) in own]
        ids = {str(int(server.id)) for subnet in subnets for server in subnet.linodes or ()}
        ids |= {str(int(ident)) for firewall in firewalls for ident in firewall.linodes or ()}
        others = sorted(ident for ident in ids if ("server", ident) not in own)
        return linode.get_instances(filters=[{"name": "id", "values": others}]).instances if others else ()

    return [Found(kind="server", id=str(int(item.id)), name=item.label, token=_SERVER) for item in reader.ask(list_servers) or ()]


RULES = DriftRules(
    holder="linodeId",
    # With an outdated map of devices, any update detaches volumes (linode/instance/helpers.go, updateInstanceConfigs).
    resent=frozenset({"configs", "disks", "bootConfigLabel"}),
    corrections=attach_firewalls,
    additions=find_additions,
    addresses=list_dns_addresses,
    obstacles=list_network_users,
)
