"""Refuses `spec.mesh.trusted` wherever the setting would have no effect."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Network

from sloth.config.format_validation_errors import Finding
from sloth.config.rules.context import RuleContext
from sloth.model.find_trusted_address import find_trusted_address
from sloth.model.spec import ClusterSpec

_DELETE = "delete `trusted`"


def check_trusted_networks(context: RuleContext) -> Iterator[Finding]:
    """Check that each trusted network is a valid network that two or more existing hosts use."""
    spec = context.spec
    for index, network in enumerate(spec.mesh.trusted):
        fault = _find_cluster_fault(spec) or _find_network_fault(network, spec)
        if fault:
            what, hint = fault
            yield context.find(
                "config/mesh-trusted",
                ("spec", "mesh", "trusted", index),
                f"the trusted network `{network}` {what}",
                hint,
                rule="an IPv4 network of two or more existing hosts, with WireGuard and the pod network `mesh`",
                value=network,
                depends=(("spec", "pools"), ("spec", "network"), ("spec", "mesh", "cidr"), ("spec", "mesh", "kind")),
            )


def _find_cluster_fault(spec: ClusterSpec) -> tuple[str, str] | None:
    if not any(pool.hosts for pool in spec.pools):
        return "has no effect: it is for existing hosts, not for clouds or local clusters", _DELETE
    if spec.mesh.kind == "tailscale":
        return "has no effect on Tailscale", _DELETE
    if spec.network.cni != "mesh":
        return f"has no effect with `cni: {spec.network.cni}`", _DELETE
    return None


def _find_network_fault(text: str, spec: ClusterSpec) -> tuple[str, str] | None:
    try:
        network = IPv4Network(text)
    except ValueError:
        return "is not an IPv4 network", "write its first address and its prefix, like 192.168.77.0/24"
    ranges = {"mesh.cidr": spec.mesh.cidr, "network.pods": spec.network.pods, "network.services": spec.network.services}
    for field, own in ranges.items():
        if network.overlaps(IPv4Network(own, strict=False)):
            return f"overlaps `spec.{field}` ({own})", "name only the hosts' own network, like 192.168.77.0/24"
    hosts = [host for pool in spec.pools for host in pool.hosts]
    addresses = {find_trusted_address(spec.mesh.trusted, host.private_address, host.address) for host in hosts}
    if sum(each.network == text for each in addresses if each) < 2:
        return "has no effect: fewer than two hosts use it", "give its hosts a `privateAddress` in it, or delete it"
    return None
