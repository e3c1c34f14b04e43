"""Endpoints from DNS SRV records (RFC 2782): `dns:shop.svc.cluster.local` asks for `_http._tcp.NAME.shop.svc.cluster.local`."""

from __future__ import annotations

import asyncio
import ipaddress
from collections.abc import AsyncGenerator
from typing import Any, Literal
from urllib.parse import urlsplit

import dns.asyncresolver
import dns.name
import dns.resolver
from msgspec import Struct

from sloth.micro.registries.registry_protocol import Endpoint, Registry
from sloth.micro.urls import format_url

_MIN_REFRESH_SECONDS, _MAX_REFRESH_SECONDS = 1, 5  # seconds between two lookups; between these, the records' TTL


class DnsOptions(Struct, frozen=True, forbid_unknown_fields=True):
    """The options in the query string of a `dns:` registry URL."""

    port: str = "http"  # its name
    scheme: Literal["http", "https"] = "http"
    nameserver: str = ""  # ADDRESS[:PORT]; else those of /etc/resolv.conf

    def __post_init__(self) -> None:
        if self.nameserver:
            _split_nameserver(self.nameserver)


def _split_nameserver(text: str) -> tuple[str, int]:
    parts = urlsplit(f"//{text}")
    return str(ipaddress.ip_address(parts.hostname or "")), parts.port or 53


class DnsRegistry(Registry):
    """A registry that reads DNS SRV records. It uses the records with the lowest priority value, and weights them equally."""

    def __init__(self, domain: str, options: DnsOptions) -> None:
        self._domain, self._options = domain, options
        self._resolver = dns.asyncresolver.Resolver(configure=not options.nameserver)
        self._resolver.lifetime = 3
        if options.nameserver:
            address, self._resolver.port = _split_nameserver(options.nameserver)
            self._resolver.nameservers = [address]

    async def watch(self, name: str) -> AsyncGenerator[list[Endpoint], None]:
        while True:
            endpoints, seconds = await self.resolve(name)
            yield endpoints
            await asyncio.sleep(seconds)

    async def resolve(self, name: str) -> tuple[list[Endpoint], float]:
        """Return a service's endpoints, and the seconds until they should be looked up again."""
        host = f"{name}.{self._domain}".rstrip(".")
        records, ttl = await self._query(f"_{self._options.port}._tcp.{host}", "SRV")
        records = [each for each in records if each.target != dns.name.root]  # "." says that there is no such service
        best = min((each.priority for each in records), default=0)
        records = [each for each in records if each.priority == best]
        addresses = await asyncio.gather(*(self._find_addresses(each.target) for each in records))
        urls = {
            format_url(self._options.scheme, address, record.port)
            for record, found in zip(records, addresses, strict=True)
            for address in found
        }
        return [Endpoint(url, server_name=host) for url in sorted(urls)], min(
            max(ttl, _MIN_REFRESH_SECONDS), _MAX_REFRESH_SECONDS
        )

    async def _find_addresses(self, target: dns.name.Name) -> list[str]:
        records = (await self._query(target, "A"))[0] or (await self._query(target, "AAAA"))[0]
        return [each.address for each in records]

    async def _query(self, name: str | dns.name.Name, kind: str) -> tuple[list[Any], int]:
        try:
            answer = await self._resolver.resolve(name, kind, search=not self._domain)
        except (dns.resolver.NXDOMAIN, dns.resolver.NoAnswer):
            return [], 0
        return list(answer), answer.rrset.ttl if answer.rrset else 0
