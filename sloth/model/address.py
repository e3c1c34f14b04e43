"""Addresses of hosts."""

from __future__ import annotations

from ipaddress import IPv6Address


def normalize_address(address: str) -> str:
    """Return the one spelling by which addresses are compared: an IPv6 address has many, and a DNS name has no case."""
    try:
        parsed = IPv6Address(address)
    except ValueError:
        return address.lower()
    return str(parsed.ipv4_mapped or parsed)
