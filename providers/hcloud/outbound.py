"""Implements the option `outbound`. Once a Hetzner firewall has an outgoing rule, it blocks all other outgoing traffic."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from ipaddress import ip_network
from typing import Any, NamedTuple

from sloth.api import ANYWHERE, CloudPlan, ClusterSpec, SlothError, not_possible

_WHERE = "spec.providers.hcloud.outbound"
_MAX_RULES, _MAX_NETWORKS = 50, 500  # of both directions together (docs.hetzner.com/cloud/firewalls/overview)
_NEEDED = (("icmp", ""), ("udp", "53"), ("tcp", "53"), ("udp", "123"), ("tcp", "80"), ("tcp", "443"))


class Outbound(NamedTuple):
    """Outgoing traffic that the firewall allows."""

    protocol: str
    port: str  # or a range; "" for ICMP
    destinations: Sequence[str]


def outbound_rules(options: Mapping[str, Any], mesh_port: int) -> list[Outbound]:
    """List the outgoing rules that nodes need or the spec adds, with each port once. Empty if all outgoing traffic is allowed."""
    if "outbound" not in options:
        return []
    allowed = {key: set(ANYWHERE) for key in (*_NEEDED, ("udp", str(mesh_port)))}
    for rule in options["outbound"]:
        allowed.setdefault((rule.get("protocol", "tcp"), str(rule["port"])), set()).update(rule.get("to", ANYWHERE))
    return [Outbound(protocol, port, sorted(networks)) for (protocol, port), networks in allowed.items()]


def check_outbound(spec: ClusterSpec, options: Mapping[str, Any]) -> Iterator[SlothError]:
    """Refuse rules that Hetzner would refuse, or that would have no effect."""
    rules = outbound_rules(options, spec.mesh.port)
    if not rules:
        return
    for rule in rules:
        yield from _check_rule(rule)
    access: dict[str, Any] = {"access_ssh": spec.access.ssh, "access_api": spec.access.api, "open_ports": spec.access.ports}
    incoming = CloudPlan(cluster="", network="", options={}, servers=(), **access).firewall_rules()
    sizes = [*(len(each.sources) for each in incoming), *(len(each.destinations) for each in rules)]
    if len(sizes) > _MAX_RULES or sum(sizes) > _MAX_NETWORKS:
        text = f"{len(sizes)} rules with {sum(sizes)} networks exceed a firewall's limits of {_MAX_RULES} and {_MAX_NETWORKS}"
        yield not_possible(_WHERE, text, "use ranges of ports, and larger networks")
    # An entry may put the autoscaler elsewhere.
    scales = any(pool.autoscale for pool in spec.pools) and all(entry.name != "autoscaler" for entry in spec.addons)
    is_filtered = any(pool.provider == "hcloud" and pool.role == "control-plane" for pool in spec.pools)
    if scales and is_filtered and not any(_allows_ssh(rule) for rule in rules):
        yield not_possible(_WHERE, "the control plane could not log in to autoscaled nodes", "add the rule {port: 22}")
    if options.get("existing") and any(pool.provider == "hcloud" and pool.options.get("public") is False for pool in spec.pools):
        yield not_possible(
            _WHERE, "private nodes in an existing network pass no firewall of sloth's", "filter at your NAT gateway"
        )


def _allows_ssh(rule: Outbound) -> bool:
    first, _, last = rule.port.partition("-")
    return rule.protocol == "tcp" and int(first) <= 22 <= int(last or first)


def _check_rule(rule: Outbound) -> Iterator[SlothError]:
    first, _, last = rule.port.partition("-")
    if last and not int(first) < int(last) <= 65535:
        yield not_possible(_WHERE, f"{rule.port} is no range of ports", "write it like 8000-8100")
    if set(rule.destinations) > set(ANYWHERE):
        yield not_possible(
            _WHERE, f"{rule.protocol} port {rule.port} is open to everywhere, so `to` has no effect", "remove that rule"
        )
    for cidr in rule.destinations:
        try:
            ip_network(cidr)
        except ValueError:
            yield not_possible(_WHERE, f"{cidr} is no network", "write it like 198.51.100.0/24")
