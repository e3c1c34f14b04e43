"""Validates cloud settings: network access, private machines, spot machines, DNS names and etcd timeouts."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import ip_network

from sloth import registry
from sloth.clouds.track_machine_cloud_identity import find_cloud
from sloth.config.format_validation_errors import Finding
from sloth.config.rules.cidr_checks import PRIVATE_NETWORKS
from sloth.config.rules.context import Rule, RuleContext
from sloth.config.rules.pools import HOSTS_PROVIDER
from sloth.config.schema_assembly import DEFAULT_PROVIDER
from sloth.config.yaml_tree_with_positions import Path
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.octodns_provider_list import SERVICES, is_octodns
from sloth.model.spec import PoolSpec

_HEARTBEAT, _ELECTION, _LONGEST = 100, 1000, 50000  # milliseconds: etcd's defaults, and the longest election timeout it takes
_BEATS = 5  # etcd does not start when fewer heartbeats fit into the election timeout (server/embed/config.go)


def check_access_networks(context: RuleContext) -> Iterator[Finding]:
    """Entries of `spec.access` must be networks."""
    given = context.spec.access
    lists: dict[Path, tuple[str, ...]] = {("ssh",): given.ssh, ("api",): given.api}
    lists |= {("ports", index, "from"): each.sources for index, each in enumerate(given.ports)}
    for path, words in lists.items():
        for index, word in enumerate(words):
            fault = _suggest_valid_cidr(word) if word != "auto" else ""
            if fault:
                yield context.find(
                    "config/access-network",
                    ("spec", "access", *path, index),
                    f"`{word}` is not a network",
                    fault,
                    rule="a CIDR whose bits after the prefix are zero, or `auto`",
                    value=word,
                )


def check_open_ports(context: RuleContext) -> Iterator[Finding]:
    """Refuse a port that is opened twice. Clouds either refuse a second firewall rule or silently widen the first rule."""
    taken = {("tcp", 22): "access.ssh", ("tcp", 6443): "access.api", ("udp", context.spec.mesh.port): "mesh.port"}
    for index, each in enumerate(context.spec.access.ports):
        own = f"access.ports[{index}]"
        if (owner := taken.setdefault((each.protocol, each.port), own)) != own:
            summary = f"{each.protocol.upper()} port {each.port} is opened by spec.{owner} already"
            yield context.find(
                "config/duplicate",
                ("spec", "access", "ports", index),
                summary,
                "remove this entry",
                rule="one entry for each port",
            )


def _suggest_valid_cidr(word: str) -> str:
    """Return a hint that suggests a valid CIDR for `word`, or "" if `word` is valid."""
    try:
        network = ip_network(word, strict=False)
    except ValueError:
        return "use a network such as 198.51.100.0/24"
    return (
        ""
        if str(network) == word.lower()
        else f"use {network}, or for a single address {word.partition('/')[0]}/{network.max_prefixlen}"
    )


def refuse_spot_control_plane(context: RuleContext) -> Iterator[Finding]:
    """Spot machines cannot be control-plane nodes."""
    for index, pool in enumerate(context.spec.pools):
        if pool.role == "control-plane" and pool.options.get("spot"):
            yield context.find(
                "config/spot-control-plane",
                context.pool_path(index, "spot"),
                f"control-plane pool `{pool.name}` uses spot machines, which the cloud can reclaim at any time",
                "remove `spot` from the pool",
                rule="spot machines are for workers only: a control plane that loses its quorum can lose its data",
                value=True,
                depends=(context.pool_path(index, "role"),),
            )


def check_private_pool_access(context: RuleContext) -> Iterator[Finding]:
    """Private machines need a bastion, or a public machine at the same cloud."""
    pools = context.spec.pools
    open_at = {pool.provider for pool in pools if pool.count and pool.options.get("public") is not False}
    open_at |= {name for name, options in context.spec.providers.items() if options.get("bastion")}
    for index, pool in enumerate(pools):
        if pool.options.get("public") is False and pool.provider not in open_at:
            yield context.find(
                "config/no-public-node",
                context.pool_path(index, "public"),
                f"the nodes of pool `{pool.name}` cannot be reached, because no node at {pool.provider} has a public address",
                f"remove `public: false` from one pool at {pool.provider}"
                + (f", or set spec.providers.{pool.provider}.bastion" if _can_use_bastion(pool.provider) else ""),
                rule="sloth connects to private machines through a bastion, or a public one at the same cloud",
                value=False,
                depends=tuple(
                    context.pool_path(number, field) for number in range(len(pools)) for field in ("provider", "public")
                ),
            )


def check_bastion(context: RuleContext) -> Iterator[Finding]:
    """A cloud's bastion must be able to reach the nodes."""
    spec = context.spec
    rule = "a bastion is in the existing network or routed to it, and spec.access.ssh allows it"
    for provider, options in spec.providers.items():
        if not options.get("bastion") or not _can_use_bastion(provider):
            continue
        path = ("spec", "providers", provider, "bastion")
        if not options.get("existing"):
            summary = "the bastion has no route into a network that sloth creates"
            yield context.find("config/bastion", path, summary, f"set spec.providers.{provider}.existing", rule=rule)
        elif not any(_overlaps_private_network(word, options.get("network", "")) for word in spec.access.ssh):
            summary = "the nodes' firewall would block the bastion: spec.access.ssh has no private address"
            hint = "add the bastion's private address to spec.access.ssh, such as 10.20.0.5/32"
            yield context.find("config/bastion", path, summary, hint, rule=rule, depends=(("spec", "access"),))


def _can_use_bastion(provider: str) -> bool:
    cloud = find_cloud(provider)
    return bool(cloud and cloud.abilities.existing)


def _overlaps_private_network(source: str, network: str) -> bool:
    """Return whether the CIDR `source` overlaps a private range or `network`, and so may reach a private machine."""
    inside = [cidr for cidr in (*map(str, PRIVATE_NETWORKS), network) if not _suggest_valid_cidr(cidr)]
    return not _suggest_valid_cidr(source) and any(ip_network(source).overlaps(ip_network(cidr)) for cidr in inside)


def check_api_load_balancer(context: RuleContext) -> Iterator[Finding]:
    """Check that all control-plane nodes are at one provider with load balancers, which reach only that provider's machines."""
    if context.spec.kubernetes.load_balancer != "provider":
        return
    pools = [(index, pool) for index, pool in enumerate(context.spec.pools) if pool.role == "control-plane"]
    names = sorted({pool.provider for _, pool in pools})
    unable = [name for name in names if not _has_load_balancer(name)]
    if unable or len(names) > 1:
        why = (
            f"{unable[0]} has none"
            if unable
            else f"control-plane nodes are at {' and '.join(names)}, and each load balancer reaches only its own provider"
        )
        yield context.find(
            "config/load-balancer",
            ("spec", "kubernetes", "api", "loadBalancer"),
            f"cannot put a load balancer in front of the API: {why}",
            "set `loadBalancer: none`: every node has its own load balancer, and clients fail over",
            rule="all control-plane pools must be at one provider that has load balancers",
            value="provider",
            depends=tuple(context.pool_path(index, "provider") for index, _ in pools),
        )


def refuse_closed_api_balancer(context: RuleContext) -> Iterator[Finding]:
    """Refuse an API load balancer if `spec.access.api` is empty.

    Without a list of networks, some load balancers are open to everybody.
    """
    if context.spec.access.api or context.spec.kubernetes.load_balancer != "provider":
        return
    yield context.find(
        "config/closed-balancer",
        ("spec", "access", "api"),
        "the API has a load balancer, but nobody may reach it from outside",
        "remove spec.kubernetes.api.loadBalancer, or allow networks: `api: [auto]`",
        rule="a load balancer needs networks in spec.access.api",
        value=[],
        depends=(("spec", "kubernetes", "api", "loadBalancer"),),
    )


def check_api_dns_name(context: RuleContext) -> Iterator[Finding]:
    """Check that the API's DNS name has a supported DNS service, lies in the DNS zone, and has a public address."""
    spec, base = context.spec, ("spec", "network", "dns")
    dns, host = spec.network.dns, spec.kubernetes.hostname
    if not dns.provider:
        return
    publishers = [each for each in registry.names("providers") if _has_dns_service(each)]
    if dns.provider not in publishers and not is_octodns(dns.provider):
        yield context.find(
            "config/dns-provider",
            (*base, "provider"),
            f"{dns.provider} has no DNS service",
            f"use one of {', '.join([*publishers, *SERVICES])}",
            rule="a cloud with a supported DNS service, or a provider of octoDNS",
            value=dns.provider,
        )
    if not host.endswith(f".{dns.zone}") and host != dns.zone:
        yield context.find(
            "config/dns-zone",
            (*base, "zone"),
            f"`{host}` is not in the zone {dns.zone}" if host else "the hostname is missing",
            f"spec.kubernetes.api.hostname: api.{dns.zone}",
            rule="spec.kubernetes.api.hostname must be the zone or end with it",
            value=dns.zone,
            depends=(("spec", "kubernetes", "api", "hostname"),),
        )
    pools = [(index, pool) for index, pool in enumerate(spec.pools) if pool.role == "control-plane" and pool.count]
    if all(not _can_be_public(pool, spec.kubernetes.load_balancer) for _, pool in pools):
        only_local = all(pool.provider == DEFAULT_PROVIDER for _, pool in pools)
        yield context.find(
            "config/dns-targets",
            (*base, "provider"),
            "the DNS name would have no address: no control-plane node has a public one",
            "remove spec.network.dns: local containers have no public address"
            if only_local
            else "remove `public: false` from one control-plane pool, or set spec.kubernetes.api.loadBalancer: provider",
            rule="the name points to a load balancer, or to control-plane nodes with public addresses",
            depends=tuple(context.pool_path(index, field) for index, _ in pools for field in ("provider", "public")),
        )


def _has_dns_service(provider: str) -> bool:
    plugin = registry.provider(provider)
    return isinstance(plugin, Cloud) and plugin.abilities.dns


def _can_be_public(pool: PoolSpec, balancer: str) -> bool:
    """Return whether the pool's machines can be reached at a public address. Local containers cannot."""
    return pool.provider != DEFAULT_PROVIDER and (balancer == "provider" or pool.options.get("public") is not False)


def _has_load_balancer(name: str) -> bool:
    if name not in registry.names("providers"):
        return True  # said elsewhere
    plugin = registry.provider(name)
    return plugin.abilities.balancer if isinstance(plugin, Cloud) else name != HOSTS_PROVIDER


def check_etcd_timeouts(context: RuleContext) -> Iterator[Finding]:
    """Etcd's timeouts must be consistent."""
    args = context.spec.kubernetes.args.get("etcd", {})
    given = [
        args.get(flag, str(default)) for flag, default in (("heartbeat-interval", _HEARTBEAT), ("election-timeout", _ELECTION))
    ]
    if not all(word.isdigit() for word in given):
        return  # etcd says so
    beat, election = map(int, given)
    if election < _BEATS * beat or election > _LONGEST:
        yield context.find(
            "config/etcd-timeouts",
            ("spec", "kubernetes", "etcd", "args"),
            f"etcd does not start with an election timeout of {election} ms and a heartbeat interval of {beat} ms",
            f'use election-timeout: "{min(10 * beat, _LONGEST)}"',
            rule=f"the election timeout must be at least {_BEATS} heartbeats (10 are usual) and at most {_LONGEST} ms",
        )


RULES: tuple[Rule, ...] = (
    check_access_networks,
    check_open_ports,
    refuse_spot_control_plane,
    check_private_pool_access,
    check_bastion,
    check_api_load_balancer,
    refuse_closed_api_balancer,
    check_api_dns_name,
    check_etcd_timeouts,
)
