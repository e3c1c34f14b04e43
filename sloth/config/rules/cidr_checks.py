"""Checks that the spec's network ranges are valid, do not overlap, and are large enough."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Network
from itertools import combinations

from sloth import registry
from sloth.config.format_validation_errors import Finding
from sloth.config.rules.context import Rule, RuleContext
from sloth.config.yaml_tree_with_positions import Path, format_path, parse_path

POD_PREFIX = 24  # prefix length of one node's pod network
PRIVATE_NETWORKS = tuple(IPv4Network(text) for text in ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10"))

MESH: Path = ("spec", "mesh", "cidr")
PODS: Path = ("spec", "network", "pods")
SERVICES: Path = ("spec", "network", "services")
# Shortest and longest prefix. Services: kube-apiserver refuses more than 20 bits, and cluster DNS is the 10th address.
_SIZES = {MESH: (8, 30), PODS: (8, POD_PREFIX), SERVICES: (12, 28)}


def _get_cluster_networks(context: RuleContext) -> dict[Path, str]:
    return {MESH: context.spec.mesh.cidr, PODS: context.spec.network.pods, SERVICES: context.spec.network.services}


def check_cidrs(context: RuleContext) -> Iterator[Finding]:
    """Check for host bits, public networks and unusable sizes."""
    for path, text in _get_cluster_networks(context).items():
        network = IPv4Network(text, strict=False)
        shortest, longest = _SIZES[path]
        if str(network) != text:
            yield context.find(
                "config/cidr-host-bits",
                path,
                f"`{text}` is an address inside a network, not a network",
                f"use {network}",
                rule="the bits after the prefix are zero",
                value=text,
            )
        elif not shortest <= network.prefixlen <= longest:
            yield context.find(
                "config/cidr-size",
                path,
                f"`{format_path(path)}` is a /{network.prefixlen}",
                f"use {IPv4Network((int(network.network_address), 16), strict=False)}",
                rule=f"a prefix from /{shortest} to /{longest}",
                value=text,
            )
        elif not any(network.subnet_of(private) for private in PRIVATE_NETWORKS):
            yield context.find(
                "config/cidr-public",
                path,
                f"`{text}` is a public network: real hosts with these addresses could no longer be reached",
                "use a network from 10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16 or 100.64.0.0/10",
                rule="pods, services and mesh use private addresses",
                value=text,
            )


def check_overlap(context: RuleContext) -> Iterator[Finding]:
    """Networks of pods, services, mesh and providers must not overlap."""
    own = {path: IPv4Network(text, strict=False) for path, text in _get_cluster_networks(context).items()}
    if service := registry.managed(context.spec.kubernetes.distribution):
        del own[MESH]
        if not service.has_pod_network:
            del own[PODS]
    for first, second in combinations([*own.items(), *_list_provider_networks(context)], 2):
        one_provider = first[0][:3] == second[0][:3] and first[0][:2] == ("spec", "providers")
        if one_provider or not first[1].overlaps(second[1]):
            continue
        later, earlier = sorted((first, second), key=lambda item: (*context.places.of(item[0])[1:], item[0] in own), reverse=True)
        yield context.find(
            "config/cidr-overlap",
            later[0],
            f"`{format_path(later[0])}` ({later[1]}) overlaps `{format_path(earlier[0])}` ({earlier[1]})",
            f"use {_suggest_free_network([*own.values(), *(network for _, network in _list_provider_networks(context))])}",
            rule="pods, services, mesh and provider networks do not overlap",
            value=later[1],
            depends=(first[0], second[0]),
        )


def _list_provider_networks(context: RuleContext) -> list[tuple[Path, IPv4Network]]:
    found = []
    for name in sorted({pool.provider for pool in context.spec.pools} & set(registry.names("providers"))):
        for where, text in registry.provider(name).networks(context.spec).items():
            parts = parse_path(where) or ("spec", "providers", name)
            try:
                found.append((parts, IPv4Network(text, strict=False)))
            except ValueError:
                continue  # no network at all: the provider's schema or its own check says so
    return found


def _suggest_free_network(taken: list[IPv4Network]) -> str:
    """A free /16 in 10.0.0.0/8, starting at 10.42.0.0/16."""
    candidates = (IPv4Network(f"10.{number % 256}.0.0/16") for number in range(42, 42 + 256))
    return str(next((item for item in candidates if not any(item.overlaps(other) for other in taken)), "a smaller network"))


def check_capacity(context: RuleContext) -> Iterator[Finding]:
    """Check that the networks have room for a mesh address and a pod network for every node."""
    nodes = sum(pool.most for pool in context.spec.pools)
    mesh = IPv4Network(context.spec.mesh.cidr, strict=False)
    pods = IPv4Network(context.spec.network.pods, strict=False)
    room = {MESH: max(0, mesh.num_addresses - 2), PODS: 2 ** max(0, POD_PREFIX - pods.prefixlen)}
    what = {MESH: "addresses for nodes", PODS: f"pod networks (/{POD_PREFIX}, one per node)"}
    for path, network in ((MESH, mesh), (PODS, pods)):
        if nodes > room[path] and _SIZES[path][0] <= network.prefixlen <= _SIZES[path][1]:
            yield context.find(
                "config/capacity",
                path,
                f"{network} has {room[path]} {what[path]}, but the pools have {nodes} nodes",
                f"use a network that is at least a /{_compute_required_prefix(path, nodes)}",
                rule="every node has one mesh address and one pod network",
                value=network,
                depends=context.sizes(),
            )


def _compute_required_prefix(path: Path, nodes: int) -> int:
    """Return the longest prefix length that has room for `nodes` nodes."""
    return 32 - (nodes + 1).bit_length() if path == MESH else POD_PREFIX - (nodes - 1).bit_length()


RULES: tuple[Rule, ...] = (check_cidrs, check_overlap, check_capacity)
