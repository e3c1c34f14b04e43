"""Finds addresses that MetalLB may give to a Service, though the spec has another use for them."""

from __future__ import annotations

from ipaddress import ip_address, ip_network

from sloth.model.spec import ClusterSpec


def taken_address_warning(spec: ClusterSpec) -> str:
    """Return a warning if MetalLB's addresses include the virtual IP or a host's: two machines would answer for it."""
    entries = [entry for entry in spec.addons if entry.name == "metallb" and entry.enabled and not entry.external]
    ranges = [text for entry in entries for text in entry.values.get("addresses", ())]
    hosts = [(f"{pool.name}-{host.name}", host) for pool in spec.pools for host in pool.hosts]
    uses: dict[str, str] = {}
    if len(hosts) > 1:  # a single host can share its address with Services
        uses = {address: name for name, host in hosts for address in (host.address, host.private_address)}
    if spec.kubernetes.virtual_ip:
        uses[spec.kubernetes.virtual_ip.address] = "the virtual IP"
    taken = [f"{address} ({use})" for address, use in uses.items() if any(_includes(text, address) for text in ranges)]
    if not taken:
        return ""
    return f"addon metallb can take away {', '.join(taken)}: list only unused addresses in its value `addresses`"


def _includes(addresses: str, address: str) -> bool:
    first, dash, last = addresses.partition("-")
    try:
        if dash:
            return int(ip_address(first)) <= int(ip_address(address)) <= int(ip_address(last))
        return ip_address(address) in ip_network(addresses, strict=False)
    except ValueError:  # a host's name, or a range that MetalLB refuses itself
        return False
