"""Rules for the API's virtual IP. Checks that need facts from the hosts are in `sloth.phases.virtual_ip_check`."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Address, IPv4Network

from sloth import registry
from sloth.config.format_validation_errors import Finding
from sloth.config.rules.context import Rule, RuleContext
from sloth.config.schema_assembly import DEFAULT_PROVIDER
from sloth.config.yaml_tree_with_positions import Path
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.spec import ClusterSpec

_FIELD: Path = ("spec", "kubernetes", "api", "virtualIP")


def check_providers(context: RuleContext) -> Iterator[Finding]:
    """Control-plane nodes must be on a network where ARP moves an address. Workers may be anywhere."""
    if context.spec.kubernetes.virtual_ip is None:
        return
    providers = {pool.provider for pool in context.spec.pools if pool.role == "control-plane"}
    for name in sorted(providers & set(registry.names("providers"))):
        plugin = registry.provider(name)
        if isinstance(plugin, Cloud):
            why = "a cloud's network does not let machines move an address"
            hint = "use `loadBalancer: provider` instead" if plugin.abilities.balancer else "use `hostname` instead"
        elif name == DEFAULT_PROVIDER:
            why = "its containers have one address for the API already"
            hint = "remove `virtualIP`"
        else:
            continue
        yield context.find(
            "config/virtual-ip",
            _FIELD,
            f"`virtualIP` cannot be used with control-plane nodes at {name}: {why}",
            hint,
            rule="control-plane nodes with a virtual IP are hosts on one network",
            depends=context.sizes(),
            key=True,
        )


def check_address(context: RuleContext) -> Iterator[Finding]:
    """The address must have no other use in the spec."""
    wanted = context.spec.kubernetes.virtual_ip
    use = _describe_address_conflict(wanted.address, context.spec) if wanted else ""
    if wanted and use:
        yield context.find(
            "config/virtual-ip",
            (*_FIELD, "address"),
            f"{wanted.address.strip()} is {use}",
            "use an unused address in the network of the control-plane nodes",
            rule="the virtual IP has no other use",
            value=wanted.address,
        )


def _describe_address_conflict(text: str, spec: ClusterSpec) -> str:
    try:
        address = IPv4Address(text)
    except ValueError:
        return "not an IPv4 address"
    if address.is_loopback or address.is_multicast or address.is_unspecified or address.is_link_local or address.is_reserved:
        return "a reserved address"
    ranges = {"mesh.cidr": spec.mesh.cidr, "network.pods": spec.network.pods, "network.services": spec.network.services}
    for field, network in ranges.items():
        if address in IPv4Network(network, strict=False):
            return f"in `spec.{field}` ({network})"
    for pool in spec.pools:
        for host in pool.hosts:
            if text in (host.address, host.private_address, *(endpoint.partition(":")[0] for endpoint in host.endpoints)):
                return f"an address of the host {pool.name}-{host.name}"
    return ""


RULES: tuple[Rule, ...] = (check_providers, check_address)
