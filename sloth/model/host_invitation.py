"""The record's entry for inviting a host that accepts no incoming connections. The private key is only in the host's script."""

from __future__ import annotations

import time
from dataclasses import dataclass
from ipaddress import IPv4Network
from typing import Literal

# Link-local, so that no network routes it. Clouds and DNS caches use other parts of 169.254.0.0/16.
RANGE = IPv4Network("169.254.208.0/20")
NUMBERS = range(1, RANGE.num_addresses // 2)

# `called`: a host has used it and waits. The last three are closed, and stay in the record until the entry node knows.
State = Literal["open", "called", "adopted", "cancelled", "removed"]


@dataclass(frozen=True, kw_only=True)
class Invitation:
    """The data that sloth needs to find an invited host's connection on the entry node, and to close the invitation there."""

    node: str
    entry: str  # the node that takes the call
    entry_key: str  # that node's public mesh key, by which the host knows it
    login_key: str  # the cluster's public SSH key, which the script lets in
    number: int  # unique on the entry node
    key: str  # public half of the one-time WireGuard key
    expires: int  # seconds since the epoch, by the clock of the machine that ran `nodes invite`
    fingerprints: tuple[str, ...] = ()  # of the SSH host keys by which the host was known beforehand
    state: State = "open"

    @property
    def caller_address(self) -> str:
        """The link-local address of whichever host connects with the one-time key."""
        return str(RANGE[2 * self.number])

    @property
    def waiting_address(self) -> str:
        """The link-local address of the host that has used the invitation, until the host is adopted."""
        return str(RANGE[2 * self.number + 1])

    @property
    def is_closed(self) -> bool:
        return self.state not in ("open", "called")

    @property
    def until(self) -> str:
        return time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime(self.expires))
