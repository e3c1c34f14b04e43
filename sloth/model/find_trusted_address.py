"""Finds the network of `spec.mesh.trusted` that a host is on."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from ipaddress import IPv4Address, IPv4Network
from typing import NamedTuple


class TrustedAddress(NamedTuple):
    """A host's address, and the entry of the spec that contains it."""

    network: str
    address: str


def find_trusted_address(networks: Sequence[str], private_address: str, address: str) -> TrustedAddress | None:
    """Return the first of a host's two addresses that is in one of the networks."""
    for text in (private_address, address):
        for network in networks:
            with suppress(ValueError):  # a name, an IPv6 address, or none
                if IPv4Address(text) in IPv4Network(network):
                    return TrustedAddress(network, text)
    return None
