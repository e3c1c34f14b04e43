"""Checks that an existing subnet's security group blocks other hosts but allows the cluster's own traffic.

AKS's own security group on the nodes allows the whole virtual network and must not be edited. sloth must not change the existing
subnet either.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from ipaddress import IPv4Network, ip_network
from itertools import product
from typing import Any

_PROTECTED_PORTS = ((22, 22), (10250, 10250), (30000, 32767))  # SSH, the kubelet, NodePorts
_ALL_PORTS = (0, 65535)
_WHOLE_NETWORK = {"*", "0.0.0.0/0", "virtualnetwork"}
_NO_NEIGHBOURS = {"azureloadbalancer", "internet"}  # nodes have no public addresses


def find_openings(rules: Sequence[Any], subnet: Sequence[str], allowed: Sequence[str]) -> Iterator[str]:
    """Describe how sources outside `allowed` can reach SSH, kubelets or NodePorts. Stops at the first deny-all rule."""
    for rule in _sort_inbound_rules(rules):
        if rule.access.lower() == "deny":
            if _matches_all_node_traffic(rule, subnet):
                return
        elif _has_protected_port(rule) and not _has_only_allowed_sources(rule, allowed):
            yield f"its rule {rule.name} allows others to reach SSH, kubelets or NodePorts"
    yield "no rule denies all from VirtualNetwork, so Azure's AllowVnetInBound allows every neighbour"


def find_blockades(rules: Sequence[Any], subnet: Sequence[str], pods: str) -> Iterator[str]:
    """Describe the cluster's own traffic that a general denial blocks. The overlay does not encapsulate, so rules apply to pods.

    The flows are those of Microsoft Learn, "Azure CNI Overlay networking", "Network security groups".
    """
    general = [rule for rule in _sort_inbound_rules(rules) if _has_all_ports(rule)]
    for source, target in (*product(subnet, [*subnet, pods]), (pods, pods)):
        first = next(
            (
                rule
                for rule in general
                if _covers_network(_get_source_prefixes(rule), source)
                and _covers_network(_get_destination_prefixes(rule), target)
            ),
            None,
        )
        if first and first.access.lower() == "deny":
            yield f"its rule {first.name} blocks the cluster's own traffic from {source} to {target}"


def _sort_inbound_rules(rules: Sequence[Any]) -> list[Any]:
    return sorted((rule for rule in rules if rule.direction.lower() == "inbound"), key=lambda rule: rule.priority)


def _covers_network(prefixes: set[str], cidr: str) -> bool:
    networks = [prefix for prefix in prefixes if "/" in prefix and ":" not in prefix]
    return bool(prefixes & _WHOLE_NETWORK) or _is_within_networks(cidr, networks)


def _matches_all_node_traffic(rule: Any, subnet: Sequence[str]) -> bool:
    has_nodes = all(_covers_network(_get_destination_prefixes(rule), cidr) for cidr in subnet)
    return has_nodes and _has_all_ports(rule) and bool(_get_source_prefixes(rule) & _WHOLE_NETWORK)


def _has_all_ports(rule: Any) -> bool:
    return rule.protocol == "*" and rule.source_port_range in ("*", "0-65535") and _ALL_PORTS in _parse_port_ranges(rule)


def _has_protected_port(rule: Any) -> bool:
    overlaps = any(first <= high and low <= last for first, last in _parse_port_ranges(rule) for low, high in _PROTECTED_PORTS)
    return overlaps and rule.protocol.lower() in ("*", "tcp", "udp")


def _has_only_allowed_sources(rule: Any, allowed: Sequence[str]) -> bool:
    """Return whether all sources of the rule are allowed. A rule for application security groups has no source to check."""
    sources = _get_source_prefixes(rule)
    return bool(sources) and all(_is_within_networks(source, allowed) for source in sources - _NO_NEIGHBOURS)


def _is_within_networks(source: str, allowed: Sequence[str]) -> bool:
    try:
        network = ip_network(source, strict=False)
    except ValueError:  # a service tag
        return False
    return not isinstance(network, IPv4Network) or any(network.subnet_of(IPv4Network(cidr, strict=False)) for cidr in allowed)


def _get_source_prefixes(rule: Any) -> set[str]:
    return _merge_rule_values(rule.source_address_prefix, rule.source_address_prefixes)


def _get_destination_prefixes(rule: Any) -> set[str]:
    return _merge_rule_values(rule.destination_address_prefix, rule.destination_address_prefixes)


def _parse_port_ranges(rule: Any) -> list[tuple[int, int]]:
    ranges = [text.split("-") for text in _merge_rule_values(rule.destination_port_range, rule.destination_port_ranges)]
    return [_ALL_PORTS if ends == ["*"] else (int(ends[0]), int(ends[-1])) for ends in ranges]


def _merge_rule_values(single: str | None, several: Sequence[str] | None) -> set[str]:
    return {value.lower() for value in (single, *(several or ())) if value}
