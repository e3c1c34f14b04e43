"""Checks the DNS records, firewall and load balancer through which visitors reach the cluster's websites."""

from __future__ import annotations

import socket
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from ipaddress import ip_address

from sloth.applications.render_site_ingress import PRIVATE_DOMAINS, choose_request_host, is_within_domains
from sloth.health.app_observation_types import ServedCertificate, Site, Visit
from sloth.health.applications.http_probe import SECONDS, Stream, probe_site, read_certificate
from sloth.kube.threads import together
from sloth.model.timeout_factor import stretched

HTTPS_PORT = 443
_CONNECT_SECONDS = 2.0  # in `status`; long enough for one lost SYN


@dataclass
class PublicRoute:
    """The result of trying to reach a site from this computer."""

    url: str
    visit: Visit | None = None  # None unless a request for the URL reached the cluster
    resolved: list[str] = field(default_factory=list)  # the addresses of the first domain
    records: list[str] = field(default_factory=list)  # the DNS records to create, in zone file format
    problems: list[str] = field(default_factory=list)


def check_public_route(site: Site, local: str = "") -> PublicRoute:
    """Send a request to each of the site's domains. `local` is the ingress `host:port` if the cluster runs on this computer."""
    route = PublicRoute(site.url)
    if local:
        host, _, port = local.rpartition(":")
        route.url = site.list_urls(int(port))[0]
        tried = [probe_site(partial(_connect, host, int(port)), domain, site.domains, site.path) for domain in site.domains]
        visits = [visit if visit.certificate else None for visit in tried]
    elif site.visit.certificate if site.visit else site.addresses:
        own = {address for name in site.addresses for address in resolve_hostname(name)}
        visits = [_check_domain(route, site, domain, own) for domain in site.domains]
    else:
        return route
    route.visit = visits[0]
    judged = site.visit or route.visit
    if not (judged and judged.failure):  # otherwise the application health check reports the failure
        pairs = zip(site.domains, visits, strict=True)
        route.problems += [f"from this computer, {domain} {visit.failure}" for domain, visit in pairs if visit and visit.failure]
    return route


def resolve_hostname(name: str) -> list[str]:
    """Resolve a hostname to its addresses, in the order in which a client would try them."""
    try:
        return list(dict.fromkeys(str(entry[4][0]) for entry in socket.getaddrinfo(name, None, type=socket.SOCK_STREAM)))
    except (OSError, UnicodeError):
        return []


def fetch_certificate(address: str, domain: str) -> ServedCertificate | None:
    """Return the certificate that an address serves for the domain, or None if the TLS handshake fails."""
    return read_certificate(partial(_connect, address, HTTPS_PORT, _CONNECT_SECONDS), domain, _CONNECT_SECONDS).certificate


def _check_domain(route: PublicRoute, site: Site, domain: str, own: set[str]) -> Visit | None:
    """Send a request to a domain, and return the result if the request reached the cluster.

    Any problems that are found are added to `route`.
    """
    found = sorted(resolve_hostname(choose_request_host(domain)), key=lambda address: address not in own)
    if domain == site.domains[0]:
        route.resolved = found
    tried = [address for address in found if address == found[0] or address not in own]
    visits = together(
        [partial(probe_site, partial(_connect, address, HTTPS_PORT), domain, site.domains, site.path) for address in tried]
    )
    is_direct = not own.isdisjoint(found)
    # If the domain points to a router or another node, only the certificate shows that the request reached this cluster.
    known = [visit.certificate for visit in (site.visit, visits[0] if is_direct else None) if visit and visit.certificate]
    if arrived := next((visit for visit in visits if visit.certificate in known), None):
        if stray := [address for address, visit in zip(tried, visits, strict=True) if visit.certificate not in known]:
            state = f"also points at {' and '.join(stray)}, where this computer does not find the site"
            route.problems.append(f"{domain} {state}: unless that leads to the cluster, delete the record")
        return arrived
    if is_direct:
        route.problems.append(f"from this computer, {domain} {visits[0].failure}: check that port 443 of {found[0]} is open")
        return None
    records = _list_dns_records(domain, site.addresses)
    route.records += records
    state = f"points at {found[0]}; unless that forwards to the cluster, set" if found else "is not in DNS yet; create"
    wanted = f"the record{'s' * (len(records) > 1)} {' and '.join(records)}" if records else "a record with the address of a node"
    if " CNAME " in wanted:  # a name such as example.co.uk may be a zone apex without looking like one
        wanted += " (ALIAS at the apex of a zone)"
    is_behind_router = (
        own and not any(ip_address(each).is_global for each in own) and not is_within_domains(domain, PRIVATE_DOMAINS)
    )
    note = " (for the internet, use the public address that leads there)" if is_behind_router else ""
    route.problems.append(f"{domain} {state} {wanted}{note}")
    return None


def _list_dns_records(domain: str, addresses: Sequence[str]) -> list[str]:
    try:
        parsed = [ip_address(address) for address in addresses]
    except ValueError:
        # A name can have only one CNAME record, so several hosts need their addresses.
        if len(addresses) > 1 and (resolved := [each for name in addresses for each in resolve_hostname(name)]):
            return _list_dns_records(domain, list(dict.fromkeys(resolved)))
        kind = "ALIAS" if domain.count(".") == 1 else "CNAME"  # a zone apex cannot have a CNAME record
        return [f"{domain} {kind} {addresses[0]}"]
    public = [address for address in parsed if address.is_global]  # Hetzner also lists the load balancer's private address
    return [f"{domain} {'A' if address.version == 4 else 'AAAA'} {address}" for address in public or parsed]


@dataclass(frozen=True)
class _SocketStream:
    connection: socket.socket

    def send(self, data: bytes) -> None:
        self.connection.sendall(data)

    def receive(self, seconds: float) -> bytes:
        self.connection.settimeout(seconds)
        return self.connection.recv(65536)


@contextmanager
def _connect(address: str, port: int, seconds: float = SECONDS) -> Iterator[Stream]:
    with socket.create_connection((address, port), stretched(seconds)) as connection:
        yield _SocketStream(connection)
