"""Rules for `spec.mesh.links` and `spec.mesh.clients`."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Network

from sloth.config.format_validation_errors import Finding
from sloth.config.rules.cidr_checks import MESH
from sloth.config.rules.context import Rule, RuleContext
from sloth.config.yaml_tree_with_positions import Path
from sloth.mesh.wireguard_client_config import PREFIX, client_address
from sloth.model.spec import LinkSpec

LINKS: Path = ("spec", "mesh", "links")
CLIENTS: Path = ("spec", "mesh", "clients")


def check_links_supported(context: RuleContext) -> Iterator[Finding]:
    spec = context.spec
    if spec.mesh.links and spec.network.cni != "mesh":
        summary = f"links need the pod network `mesh`, but spec.network.cni is `{spec.network.cni}`"
        yield context.find("config/mesh-link", LINKS, summary, "remove spec.mesh.links", rule="a link filters that network")


def check_links(context: RuleContext) -> Iterator[Finding]:
    seen = {context.spec.name}
    for index, link in enumerate(context.spec.mesh.links):
        if link.cluster in seen:
            summary = f"`{link.cluster}` is this cluster, or is linked already"
            rule = "each link names another cluster"
            yield context.find("config/mesh-link", (*LINKS, index, "cluster"), summary, "remove this link", rule=rule)
        seen.add(link.cluster)
        if problem := _find_services_as_problem(link):
            rule = "`servicesAs` is a private network with an address for each of `services`"
            yield context.find("config/mesh-link", (*LINKS, index), *problem, rule=rule)


def _find_services_as_problem(link: LinkSpec) -> tuple[str, str] | None:
    """Return the summary and hint for an invalid `services` or `servicesAs` of a link, or None if both are valid."""
    if not link.services_as:
        return ("`services` needs `servicesAs`", "remove `services`: this link reaches all of them") if link.services else None
    if not link.services:
        return "`servicesAs` needs the list `services`", "add the Services to reach, as in `services: [shop/db]`"
    network = IPv4Network(link.services_as, strict=False)
    private = network.is_private and not (network.is_loopback or network.is_reserved or network.is_link_local)
    if str(network) != link.services_as or not private or network.num_addresses - 2 < len(link.services):
        return f"`{link.services_as}` is not a private network with room for the Services", "use one such as 10.143.0.0/16"
    return None


def check_clients(context: RuleContext) -> Iterator[Finding]:
    """Check that the mesh has room for clients, and that each client has a unique name, key and address."""
    mesh = context.spec.mesh
    room = IPv4Network(mesh.cidr, strict=False).num_addresses - (1 << 32 - PREFIX)
    if mesh.clients and sum(pool.most for pool in context.spec.pools) >= room:
        summary = f"{mesh.cidr} has no room for clients beside the nodes"
        rule = f"clients take the last /{PREFIX} of the mesh"
        yield context.find("config/mesh-client", CLIENTS, summary, "remove spec.mesh.clients", rule=rule, depends=(MESH,))
    owners: dict[object, str] = {}
    for index, client in enumerate(mesh.clients):
        own = {"name": client.name, "key": client.public_key, "address": client_address(mesh.cidr, client.public_key)}
        if same := next((what for what, value in own.items() if value in owners), ""):
            yield context.find(
                "config/mesh-client",
                (*CLIENTS, index),
                f"client `{client.name}` has the same {same} as `{owners[own[same]]}`",
                "remove it, and make another with `sloth mesh client`",
                rule="each client has its own name, and an address that follows from its key",
            )
        owners |= dict.fromkeys(own.values(), client.name)


RULES: tuple[Rule, ...] = (check_links_supported, check_links, check_clients)
