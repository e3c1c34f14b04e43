"""Finds subnet routes of the tailnet that would disconnect a host that accepts them. Pure functions.

On Linux, Tailscale's rules precede the main routing table, so Tailscale's routes override even more specific routes of the host.
For the cause and the fix, see tailscale.com/docs/reference/troubleshooting/network-configuration/lan-traffic-overlapping-subnets.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from ipaddress import IPv4Network, IPv6Network, ip_network

from sloth.errors import ConnectError
from sloth.mesh.interface_name_and_paths import OWN, SHARED
from sloth.mesh.tailscale.node_steps import INTERFACE, SCRIPT
from sloth.model.node import Node
from sloth.model.node_step_types import Ask
from sloth.model.text_formatting import make_printable
from sloth.node_setup.file_templates import Texts

Network = IPv4Network | IPv6Network
_FIRST_RULE = 5200  # the priority at which Tailscale's rules begin
_DEVICES = (ip_network("100.64.0.0/10"), ip_network("fd7a:115c:a1e0::/48"))  # their own addresses are routed in any case
_TUNNELS = (INTERFACE, OWN.interface, SHARED.interface, "lo")


@dataclass
class _Routing:
    """The parsed routes of the tailnet and networks of the host."""

    is_accepted: bool = False
    offered: list[tuple[Network, str]] = field(default_factory=list)  # with the device that serves it
    needed: list[tuple[Network, str]] = field(default_factory=list)  # with what it is to the host
    bypassed: list[Network] = field(default_factory=list)


def ask_for_routes(node: Node) -> Ask:
    """Return the step that reads the tailnet's routes, the host's networks, and the origins of its SSH connections."""
    text = Texts(__package__).text("routes.sh", SCRIPT=SCRIPT, SSH_PORT=str(node.machine.port))
    return Ask(title="compare the tailnet's routes with the host's", run=text)


def refuse_covering_routes(node: Node, answer: str) -> None:
    """Raise ConnectError if `--accept-routes` would cut the host off from one of its networks, or from sloth."""
    routing = _parse_routing(answer)
    if routing.is_accepted:  # its owner's choice, or a node that runs: nothing would change
        return
    covered = list(_find_lost_ranges(node, routing))
    if not covered:
        return
    rules = dict.fromkeys(f"ip -{lost.version} rule add to {lost} priority 2500 lookup main" for lost, _ in covered)
    raise ConnectError(
        "mesh/route-covers-host",
        f"{node.name}: a subnet route of the tailnet would cut the host off, so its routes were not accepted",
        detail="\n".join([*dict.fromkeys(line for _, line in covered), "to keep them local, run at every boot:", *rules]),
        where=node.name,
        hint="hide these routes from the nodes in the tailnet's policy, or add these rules on the host; then `sloth up`",
    )


def _find_lost_ranges(node: Node, routing: _Routing) -> Iterator[tuple[Network, str]]:
    """Yield each range that the host would lose, with a line of evidence."""
    pods = ip_network(node.lease.pod_cidr)
    for route, device in routing.offered:
        # An exit node's routes count only if it is chosen. A device with the node's own pods is `mesh/routes-taken`.
        if route.prefixlen == 0 or route == pods:
            continue
        if route.num_addresses == 1 and any(map(route.overlaps, _DEVICES)):
            continue
        for network, what in [(pods, "its pod network"), *routing.needed]:
            if not route.overlaps(network):
                continue
            lost = max(route, network, key=lambda each: each.prefixlen)
            if not any(rule.overlaps(lost) and rule.prefixlen <= lost.prefixlen for rule in routing.bypassed):
                yield lost, f"{device} advertises {route}, which overlaps {network}, {what}"


def _parse_routing(answer: str) -> _Routing:
    routing = _Routing()
    for line in answer.splitlines():
        match line.split(maxsplit=2):
            case ["accepted"]:
                routing.is_accepted = True
            case ["route", route, *device]:
                routing.offered.append((ip_network(route, strict=False), make_printable("".join(device)) or "a device"))
            case ["network", network, link] if link not in _TUNNELS:
                routing.needed.append((ip_network(network, strict=False), f"its network on {link}"))
            case ["caller", address, link] if link not in _TUNNELS:
                routing.needed.append((ip_network(address), "from which SSH is connected"))
            case ["bypass", network, priority] if int(priority) < _FIRST_RULE:
                routing.bypassed.append(ip_network(network, strict=False))
    return routing
