"""Checks whether a connection comes from sloth's gateway, whose pods a headless Service lists in the cluster's DNS.

The gateway connects straight to a pod, so its address arrives unchanged. NetworkPolicies rest on the same fact.
"""

from __future__ import annotations

import asyncio
import math
import os
import socket
from functools import cache, lru_cache
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network
from time import monotonic

from sloth.micro.route_types_and_checks import GATEWAY_NAMESPACE_VARIABLE, GATEWAY_PODS, PEERS_VARIABLE

FRESH_SECONDS = 5  # after which a name is looked up again, in the background
IDLE_SECONDS = 30  # without a lookup, after which requests wait for the next
STALE_SECONDS = 300  # how long addresses count while DNS fails: another pod may get one of them
PAUSE_SECONDS = 1  # between two lookups of a name, however many strangers call
WAIT_SECONDS = 1  # from the start of a lookup
_MAX_POD_NAMES = 256

Address = IPv4Address | IPv6Address


class _CachedHostName:
    """The addresses of one host name."""

    def __init__(self, name: str) -> None:
        self._name, self._addresses = name, set[Address]()
        self._read_at = self._began_at = self._ended_at = -math.inf
        self._lookup: asyncio.Task[None] | None = None
        self._full_name = ""
        self._find_pod_name = lru_cache(_MAX_POD_NAMES)(_CachedHostName)

    async def has(self, address: Address) -> bool:
        if await self._resolves_to(address):
            return True
        if not self._full_name.startswith(f"{GATEWAY_PODS}."):
            return False
        # A DNS cache hides a new pod for 30 s. CoreDNS also gives each pod of the Service a name, which no cache has yet.
        label = str(address).replace(".", "-").replace(":", "-")
        return await self._find_pod_name(f"{label}.{self._full_name}.")._resolves_to(address)  # the last dot: no search domains

    async def _resolves_to(self, address: Address) -> bool:
        age, is_known = monotonic() - self._ended_at, address in self._addresses
        if not self._lookup and age > (FRESH_SECONDS if is_known else PAUSE_SECONDS):
            self._began_at = monotonic()
            self._lookup = asyncio.create_task(self._look_up())
        if self._lookup and (age > IDLE_SECONDS or not is_known):
            await asyncio.wait([self._lookup], timeout=max(0, self._began_at + WAIT_SECONDS - monotonic()))
        return address in self._addresses and monotonic() - self._read_at < STALE_SECONDS

    async def _look_up(self) -> None:
        try:
            loop = asyncio.get_running_loop()
            found = await loop.getaddrinfo(self._name, None, type=socket.SOCK_STREAM, flags=socket.AI_CANONNAME)
            self._full_name = found[0][3].rstrip(".")
            self._addresses = {ip_address(each[4][0]) for each in found}
            self._read_at = monotonic()
        except (OSError, ValueError) as error:
            if getattr(error, "errno", None) != socket.EAI_AGAIN:
                self._addresses = set()
        finally:
            self._lookup, self._ended_at = None, monotonic()


class GatewayPeers:
    """The gateway's addresses, from a list or else from environment variables. `text` is empty if neither names an address."""

    def __init__(self, text: str = "") -> None:
        self.text = text or read_peer_list()
        self._networks: list[IPv4Network | IPv6Network] = []
        self._names: list[_CachedHostName] = []
        for entry in self.text.replace(",", " ").split():
            try:
                self._networks.append(ip_network(entry))
            except ValueError:
                self._names.append(_CachedHostName(entry))

    async def include(self, peer: str) -> bool:
        """Return whether `peer` is an address of the gateway. An address that cannot be confirmed does not count."""
        try:
            address = ip_address(peer)
        except ValueError:
            return False
        address = getattr(address, "ipv4_mapped", None) or address
        return any(address in each for each in self._networks) or any([await each.has(address) for each in self._names])


def read_peer_list() -> str:
    """Return the gateway's host names and networks from the environment variables, or ""."""
    namespace = os.environ.get(GATEWAY_NAMESPACE_VARIABLE)
    return os.environ.get(PEERS_VARIABLE) or (f"{GATEWAY_PODS}.{namespace}.svc" if namespace else "")


@cache
def get_shared_peers(text: str) -> GatewayPeers:
    """Return the one instance for this list, so that requests share its lookups."""
    return GatewayPeers(text)
