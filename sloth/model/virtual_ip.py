"""`spec.kubernetes.api.virtualIP`, and what nodes report about it."""

from __future__ import annotations

from dataclasses import dataclass
from ipaddress import IPv4Address, IPv4Interface

from sloth.model.node_inspection_facts import Facts

INSTALLED = "vip.installed"
UNKNOWN = "unknown"


@dataclass(frozen=True, kw_only=True)
class VirtualIpSpec:
    """An address of the API that moves between the control-plane nodes."""

    address: str  # IPv4, without prefix length
    interface: str = ""  # "" = on each node, the one whose network contains the address


@dataclass(frozen=True, kw_only=True)
class VirtualIpFacts:
    """A control-plane node's facts about the virtual IP.

    Without a virtual IP in the spec, only the first two fields are reported.
    """

    installed: str  # the address that it is set up for
    is_stamped: bool
    address: str  # the one that it was asked about
    interface: str
    networks: tuple[tuple[str, IPv4Interface], ...]  # its own addresses, with their interfaces
    macs: frozenset[str]
    runs: bool  # the unit is active and enabled
    is_loaded: bool  # it has read its current files
    holds: bool
    other: str  # MAC address of another machine that answers for the address, or UNKNOWN
    yields: str  # MAC address of a holder whose advertisements do not arrive
    keepalived: str  # the host's own: `dormant` (configured, not installed), `same-address` or ""
    router_ids: frozenset[int]  # of the host's own keepalived

    @staticmethod
    def read(facts: Facts) -> VirtualIpFacts:
        """Parse the virtual IP's facts from a node's inspection."""
        pairs = (word.rpartition("=") for word in facts.get("vip.networks").split())
        return VirtualIpFacts(
            installed=facts.get(INSTALLED),
            is_stamped=bool(facts.get("stamp.virtual-ip")),
            address=facts.get("vip.address"),
            interface=facts.get("vip.interface"),
            networks=tuple((interface, IPv4Interface(own)) for interface, _, own in pairs),
            macs=frozenset(facts.get("vip.macs").split()),
            runs=facts.get("vip.unit") == "active enabled",
            is_loaded=bool(facts.get("vip.loaded")),
            holds=bool(facts.get("vip.held")),
            other=facts.get("vip.other", UNKNOWN),
            yields=facts.get("vip.yields"),
            keepalived=facts.get("vip.keepalived"),
            router_ids=frozenset(map(int, facts.get("vip.router_ids").split())),
        )

    @property
    def source(self) -> str:
        """The node's own address in the network of the virtual IP; "" if it has none on that interface."""
        for interface, own in self.networks:
            if interface == self.interface and own.network[0] < IPv4Address(self.address) < own.network[-1]:
                return str(own.ip)
        return ""
