"""Rejects a virtual IP that the nodes cannot hold or that is already in use, before any node is changed."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from sloth.addon_manager.validate_metallb_addresses import describe_off_network_ranges
from sloth.errors import ConfigError, raise_all
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.phase_and_request_types import PhaseRun, Say
from sloth.model.virtual_ip import UNKNOWN, VirtualIpFacts

_FIELD = "spec.kubernetes.api.virtualIP"
_CHOOSE_ANOTHER = f"set {_FIELD}.address to an unused address outside the range of DHCP"


@dataclass(frozen=True)
class CheckVirtualIp:
    """A phase that validates the virtual IP against the facts from the inspection, without querying any node."""

    title: str = "Check the virtual IP"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Validate the virtual IP, and raise the problems of all nodes together."""
        refuse_unusable_virtual_ip(cluster)
        wanted = cluster.spec.kubernetes.virtual_ip
        installed = {facts.installed for facts in read_virtual_ip_facts(cluster).values()}
        for address in sorted(installed - {"", wanted.address if wanted else ""}):
            yield Say(text=f"the API leaves {address}: kubeconfigs with that address must be written again", warning=True)
        # Nodes report their networks only for the virtual IP. Warn only if all nodes did, because a node that did not may have
        # the missing network.
        reported = [VirtualIpFacts.read(cluster.fact(node.name)).networks for node in cluster.nodes]
        if reported and all(reported):
            for text in describe_off_network_ranges(cluster.spec, [own.network for networks in reported for _, own in networks]):
                yield Say(text=text, warning=True)
        return cluster


def read_virtual_ip_facts(cluster: Cluster) -> dict[str, VirtualIpFacts]:
    """Return the facts that each control-plane node reported about the virtual IP."""
    return {node.name: VirtualIpFacts.read(cluster.fact(node.name)) for node in cluster.answering_control_plane}


def is_installed(cluster: Cluster) -> bool:
    """Return whether the spec has a virtual IP, and at least one node is already set up for that address."""
    wanted = cluster.spec.kubernetes.virtual_ip
    return wanted is not None and any(facts.installed == wanted.address for facts in read_virtual_ip_facts(cluster).values())


def refuse_unusable_virtual_ip(cluster: Cluster) -> None:
    """Raise ConfigError, or ManyErrors, if the spec's virtual IP cannot be set up."""
    wanted = cluster.spec.kubernetes.virtual_ip
    if wanted is None:
        return
    for node in cluster.nodes:
        if node.machine.address == wanted.address:  # spec validation sees only a host's SSH alias
            raise ConfigError("vip/in-use", f"{wanted.address} is the address of {node.name}", where=_FIELD, hint=_CHOOSE_ANOTHER)
    seen = read_virtual_ip_facts(cluster)
    # A machine that exists only in a plan has no facts.
    nodes = [node for node in cluster.control_plane if cluster.fact(node.name).values]
    problems = [problem for node in nodes for problem in _check_host(node, seen[node.name], wanted.address)]
    # Skip the conflict check once the address belongs to the cluster, because a leaving node may hold the address, and a conflict
    # must not block repairs.
    if not problems and not is_installed(cluster):
        problems = [problem for node in nodes for problem in _check_unused(node, seen[node.name], wanted.address)][:1]
    raise_all(f"{wanted.address} cannot be the virtual IP", problems)


def _check_host(node: Node, facts: VirtualIpFacts, address: str) -> Iterator[ConfigError]:
    if any(str(own.ip) == address for _, own in facts.networks):
        summary = f"{node.name}: it has the address {address} already, and not from sloth"
        yield ConfigError("vip/in-use", summary, where=_FIELD, hint=_CHOOSE_ANOTHER)
    elif facts.keepalived == "same-address":
        summary = f"{node.name}: its own keepalived has {address} in /etc/keepalived"
        yield ConfigError("vip/in-use", summary, where=_FIELD, hint=_CHOOSE_ANOTHER)
    elif not facts.source:
        yield ConfigError(
            "vip/no-network",
            f"{node.name}: {address} is not a host address in a network of {facts.interface or 'its interfaces'}",
            detail="\n".join(f"{interface}: {own}" for interface, own in facts.networks),
            where=_FIELD,
            hint=f"set {_FIELD} to an address and interface in a network of all control-plane nodes",
        )
    if facts.keepalived == "dormant":
        yield ConfigError(
            "vip/keepalived-config",
            f"{node.name}: installing the package keepalived would start it with the host's /etc/keepalived/keepalived.conf",
            where=node.name,
            hint=f"rename that file on {node.name}, or install the package yourself",
        )


def _check_unused(node: Node, facts: VirtualIpFacts, address: str) -> Iterator[ConfigError]:
    if facts.other == UNKNOWN:
        yield ConfigError(
            "vip/unchecked",
            f"{node.name}: it could not ask on {facts.interface} whether {address} is in use",
            where=node.name,
            hint=f"sloth ssh {node.name} -- ip link show {facts.interface}",
        )
    elif facts.other:
        yield ConfigError(
            "vip/in-use",
            f"{address} is in use by another machine",
            detail=f"{facts.other} responded to the ARP request of {node.name} on {facts.interface}",
            where=_FIELD,
            hint=_CHOOSE_ANOTHER,
        )
