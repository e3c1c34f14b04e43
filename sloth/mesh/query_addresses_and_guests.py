"""Queries a node for its own addresses, its keepalives and its peers that are not nodes, and parses the output."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from ipaddress import ip_address

from sloth.mesh.routes import is_private, is_public
from sloth.model.node import Machine
from sloth.model.node_inspection_facts import Facts
from sloth.node_setup.file_templates import Texts

PING_SAMPLE_SIZE = 50  # a node pings so many of its peers in one look (also in templates/mesh/sloth-mesh)
SURVEY = Texts(__package__).text("survey.sh", SAMPLE=str(PING_SAMPLE_SIZE))


@dataclass(frozen=True, kw_only=True)
class Guest:
    """A client or a node of a linked cluster, as one node sees it."""

    address: str
    handshake: int | None  # seconds ago; None = none since the node's interface came up
    verdict: str = ""  # of a linked node: `ok`, `narrow` if only small packets come back, or `silent`


@dataclass(frozen=True, kw_only=True)
class ConfiguredGuests:
    """The guests in a node's running configuration, by public key."""

    clients: Mapping[str, Guest]
    linked: Mapping[str, Guest]
    is_complete: bool  # False: `linked` is a sample


def read_configured_guests(fact: Facts) -> ConfiguredGuests | None:
    """Return the node's guests, or None if the node has not listed them."""
    count = fact.get("guests.linked_count")
    if not count.isdigit():
        return None
    linked = _read_guests(fact, "guests.linked.")
    return ConfiguredGuests(clients=_read_guests(fact, "guests.client."), linked=linked, is_complete=len(linked) >= int(count))


def _read_guests(fact: Facts, prefix: str) -> dict[str, Guest]:
    guests = {}
    for address, text in fact.below(prefix).items():
        key, age, verdict, *_ = [*text.split(), "", "", ""]
        guests[key] = Guest(address=address, handshake=int(age) if age.isdigit() else None, verdict=verdict)
    return guests


def has_foreign_address(machine: Machine, fact: Facts) -> bool:
    """Whether an existing host is known by an IP address that none of its interfaces has."""
    own = fact.get("mesh.addresses").split()
    if not own or not machine.existing or not (is_private(machine.address) or is_public(machine.address)):
        return False
    return str(ip_address(machine.address)) not in own


def find_new_address(machine: Machine, fact: Facts) -> str:
    """Return the host address that seems to have replaced the address in the spec, or "" if there is none.

    Both addresses must be of the same kind, because a host with a public address in the spec and a private address on its
    interface is behind NAT.
    """
    if not has_foreign_address(machine, fact):
        return ""
    kind = (is_private(machine.address), ":" in machine.address)
    return next((own for own in fact.get("mesh.uplink").split() if (is_private(own), ":" in own) == kind), "")
