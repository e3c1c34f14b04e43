"""Validates the addresses that MetalLB may assign to Services. MetalLB knows neither the hosts' addresses nor their network."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network

from sloth.model.spec import AddonSpec, ClusterSpec


def list_metallb_ranges(addons: Iterable[AddonSpec]) -> list[str]:
    """Return the entries of MetalLB's value `addresses`, if it is among these addons."""
    entries = [entry for entry in addons if entry.name == "metallb" and entry.enabled and not entry.external]
    return [text for entry in entries for text in entry.values.get("addresses", ())]


def find_range_fault(text: str, others: Sequence[str], spec: ClusterSpec) -> str:
    """Return why the entry `text` of MetalLB's `addresses` cannot be used together with `others`, or "" if it is usable."""
    span = _parse_address_range(text)
    if not span:
        return "is neither FIRST-LAST in rising order nor a network"
    if "/" in text and span.start != int(ip_address(text.partition("/")[0])):
        network = ip_network(text, strict=False)
        return f"means {network[0]}-{network[-1]}"
    ranges = {"mesh.cidr": spec.mesh.cidr, "network.pods": spec.network.pods, "network.services": spec.network.services}
    rivals = {own: f"`spec.{field}` ({own})" for field, own in ranges.items()} | {other: f"`{other}`" for other in others}
    for rival, title in rivals.items():
        if _overlaps(span, _parse_address_range(rival)):
            return f"overlaps {title}"
    taken = [] if _is_single_address(span) else _list_taken_addresses(span, spec)
    return f"includes {', '.join(taken)}" if taken else ""


def describe_taken_addresses(spec: ClusterSpec) -> str:
    """Return a warning if the virtual IP or a host's address is listed by itself. This may be intended, as on routed servers."""
    singles = filter(_is_single_address, map(_parse_address_range, list_metallb_ranges(spec.addons)))
    taken = [name for span in singles for name in _list_taken_addresses(span, spec)]
    if not taken:
        return ""
    return f"addon metallb can take away {', '.join(taken)}: list only unused addresses in its value `addresses`"


def describe_removed_addresses(before: ClusterSpec, spec: ClusterSpec) -> Iterator[str]:
    """Yield a warning for each entry that loses addresses. MetalLB reassigns their Services at once, in no fixed order."""
    staying = sorted(map(_parse_address_range, list_metallb_ranges(spec.addons)), key=lambda span: span.start)
    for text in list_metallb_ranges(before.addons):
        rest = _parse_address_range(text)
        for span in staying:
            if rest.start in span:
                rest = range(span.stop, rest.stop)
        if rest:
            yield (
                f"addon metallb gives up addresses of {text}, and their Services get others or none: "
                "afterwards, compare DNS records and forwarded ports with `sloth kube get services -A`"
            )


def describe_off_network_ranges(spec: ClusterSpec, networks: Sequence[IPv4Network]) -> Iterator[str]:
    """Yield a warning for each IPv4 address range of MetalLB that lies outside all node networks.

    Services in such a range look healthy, but no neighbouring machine sends traffic to these Services.
    """
    for text in list_metallb_ranges(spec.addons):
        if ":" not in text and not any(_overlaps(_parse_address_range(text), _network_to_range(network)) for network in networks):
            yield f"addon metallb: {text} is in no network of the nodes, so only a route of your own leads to its Services"


def _list_taken_addresses(span: range, spec: ClusterSpec) -> list[str]:
    hosts = [(f"{pool.name}-{host.name}", host) for pool in spec.pools for host in pool.hosts]
    uses: dict[str, str] = {}
    if len(hosts) > 1:  # a single host can share its address with Services
        uses = {address: name for name, host in hosts for address in (host.address, host.private_address)}
    if spec.kubernetes.virtual_ip:
        uses[spec.kubernetes.virtual_ip.address] = "the virtual IP"
    return [
        f"{address} ({use})" for address, use in uses.items() if _overlaps(span, _parse_address_range(f"{address}-{address}"))
    ]


def _parse_address_range(text: str) -> range:
    """Parse an entry to a range of numeric addresses.

    The range is empty if MetalLB would reject the entry (`ParseCIDR` in its internal/config/config.go).
    """
    with suppress(ValueError):
        if text.partition("/")[2].isdigit():
            return _network_to_range(ip_network(text, strict=False))
        first, last = map(ip_address, text.split("-"))
        if first.version == last.version:
            return range(int(first), int(last) + 1)
    return range(0)


def _network_to_range(network: IPv4Network | IPv6Network) -> range:
    return range(int(network[0]), int(network[-1]) + 1)


def _is_single_address(span: range) -> bool:
    return span.stop == span.start + 1  # len() overflows for IPv6


def _overlaps(one: range, other: range) -> bool:
    return max(one.start, other.start) < min(one.stop, other.stop)
