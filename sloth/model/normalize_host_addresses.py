"""Normalizes the addresses of hosts, and detects hosts that are listed twice."""

from __future__ import annotations

import base64
import hashlib
from collections.abc import Iterator, Sequence
from ipaddress import IPv6Address
from typing import NamedTuple

DUPLICATE_HINT = "remove one of the two hosts; if they are two hosts in different networks, give each its `hostKey`"


def normalize_address(address: str) -> str:
    """Return the canonical form for comparing addresses: IPv6 addresses have many spellings, and DNS names ignore case."""
    try:
        parsed = IPv6Address(address)
    except ValueError:
        return address.lower()
    return str(parsed.ipv4_mapped or parsed)


class SshServer(NamedTuple):
    """An existing host as sloth knows it. `host_key`: a public key, a fingerprint, or "" if the spec names none."""

    address: str
    port: int
    host_key: str


def find_duplicate_hosts(servers: Sequence[SshServer]) -> Iterator[tuple[int, int]]:
    """Yield the indexes of an earlier and a later entry that may be the same host.

    Hosts in two home networks can have the same address. Only different host keys prove that they are different hosts.
    """
    by_place: dict[tuple[str, int], list[int]] = {}
    for index, server in enumerate(servers):
        if not server.address:
            continue
        earlier = by_place.setdefault((normalize_address(server.address), server.port), [])
        same = [other for other in earlier if not _are_keys_of_different_hosts(servers[other].host_key, server.host_key)]
        if same:
            yield same[0], index
        earlier.append(index)


def _are_keys_of_different_hosts(one: str, other: str) -> bool:
    """Return whether two SSH host keys prove different hosts.

    One host has a key of each type, and a fingerprint does not show its type.
    """
    types = {key.split()[0] for key in (one, other) if " " in key}
    return bool(one and other) and len(types) < 2 and _get_key_fingerprint(one) != _get_key_fingerprint(other)


def _get_key_fingerprint(key: str) -> str:
    """Return the fingerprint without its prefix and padding."""
    if key.startswith("SHA256:"):
        return key.removeprefix("SHA256:").rstrip("=")
    try:
        blob = base64.b64decode(key.split()[1])
    except ValueError:  # the login reports it
        return key
    return base64.b64encode(hashlib.sha256(blob).digest()).decode().rstrip("=")
