"""Rules for the mesh's relays and the hosts' endpoints and private addresses."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Network, IPv6Address, ip_address

from sloth.config.format_validation_errors import Finding
from sloth.config.rules.context import Rule, RuleContext
from sloth.config.rules.trusted_networks import check_trusted_networks
from sloth.model.spec import ClusterSpec


def check_relays(context: RuleContext) -> Iterator[Finding]:
    """Check that each relay names a pool or a node."""
    pools = context.spec.pools
    known = {pool.name for pool in pools} | {f"{pool.name}-{host.name}" for pool in pools for host in pool.hosts}
    numbered = {pool.name for pool in pools if not pool.hosts}
    for index, name in enumerate(context.spec.mesh.relays or ()):
        pool, _, number = name.rpartition("-")
        if name not in known and not (pool in numbered and number.isdigit()):
            yield context.find(
                "config/mesh-relay",
                ("spec", "mesh", "relays", index),
                f"`{name}` is neither a pool nor a node",
                f"use one of {', '.join(sorted(known))}, or `relays: auto`",
                rule="relays are names of pools and nodes",
                value=name,
                depends=(("spec", "pools"),),
            )


def check_endpoints(context: RuleContext) -> Iterator[Finding]:
    """Check the hosts' endpoints for errors that the schema's pattern misses: ports out of range and invalid IP addresses."""
    for index, pool in enumerate(context.spec.pools):
        for host_index, host in enumerate(pool.hosts):
            for number, endpoint in enumerate(host.endpoints):
                if not _is_endpoint(endpoint):
                    yield context.find(
                        "config/mesh-endpoint",
                        context.pool_path(index, "hosts", host_index, "endpoints", number),
                        f"`{endpoint}` is not an address with a port",
                        "write it like home.example.org:51820, 203.0.113.7:51820 or [2001:db8::7]:51820",
                        rule="a DNS name or an IP address, and a port from 1 to 65535",
                        value=endpoint,
                    )


def _is_endpoint(text: str) -> bool:
    host, _, port = text.rpartition(":")
    if host.startswith("[") or host.replace(".", "").isdigit():
        try:
            if ip_address(host.strip("[]")).version != (6 if host.startswith("[") else 4):
                return False
        except ValueError:
            return False
    return port.isdigit() and 0 < int(port) < 65536


def check_private_addresses(context: RuleContext) -> Iterator[Finding]:
    """Check that each `privateAddress` is a valid host address outside the cluster's own networks.

    Hosts at two sites may have the same address.
    """
    for index, pool in enumerate(context.spec.pools):
        for host_index, host in enumerate(pool.hosts):
            fault = _find_address_fault(host.private_address, context.spec) if host.private_address else None
            if fault:
                what, hint = fault
                yield context.find(
                    "config/private-address",
                    context.pool_path(index, "hosts", host_index, "privateAddress"),
                    f"the privateAddress `{host.private_address}` {what}",
                    hint,
                    rule="an IP address of the host, outside the networks of mesh, pods and Services",
                    value=host.private_address,
                    depends=(("spec", "mesh", "cidr"), ("spec", "network", "pods"), ("spec", "network", "services")),
                )


def _find_address_fault(text: str, spec: ClusterSpec) -> tuple[str, str] | None:
    """Return the problem with a private address and a hint to fix the problem, or None if the address is valid."""
    example = "write the host's address on the private network, like 192.168.77.11"
    try:
        address = ip_address(text)
    except ValueError:
        return "is not an IP address", example
    is_mapped = isinstance(address, IPv6Address) and address.ipv4_mapped is not None
    is_special = address.is_loopback or address.is_unspecified or address.is_multicast or address.is_link_local
    if is_mapped or is_special or text == "255.255.255.255":
        return "is not an address at which other hosts reach this one", example
    if spec.mesh.kind == "tailscale":
        return "has no effect: Tailscale finds a private network by itself", "remove it"
    ranges = {"mesh.cidr": spec.mesh.cidr, "network.pods": spec.network.pods, "network.services": spec.network.services}
    for field, network in ranges.items():
        if address in IPv4Network(network, strict=False):
            return f"is in `spec.{field}` ({network})", f"choose another range for `spec.{field}`"
    return None


def check_missing_addresses(context: RuleContext) -> Iterator[Finding]:
    """Require an `address` for each host that cannot join by invitation. Only workers of a WireGuard mesh can be invited."""
    has_tailnet = context.spec.mesh.kind == "tailscale"
    for index, pool in enumerate(context.spec.pools):
        for host_index, host in enumerate(pool.hosts):
            if not host.address and (has_tailnet or pool.role == "control-plane"):
                yield context.find(
                    "config/no-address",
                    context.pool_path(index, "hosts", host_index),
                    f"host `{host.name}` has no `address`, which {'Tailscale' if has_tailnet else 'a control-plane node'} needs",
                    "add the address at which SSH reaches it",
                    rule="only workers of a WireGuard mesh can join by `sloth nodes invite`",
                    depends=(("spec", "mesh", "kind"), context.pool_path(index, "hosts", host_index, "address")),
                )


RULES: tuple[Rule, ...] = (
    check_relays,
    check_endpoints,
    check_private_addresses,
    check_missing_addresses,
    check_trusted_networks,
)
