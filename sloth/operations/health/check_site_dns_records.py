"""Checks that the DNS records of the sites lead to the cluster. Only `status` and `health` run this check."""

from __future__ import annotations

import threading
import time
from collections.abc import Collection, Iterable, Iterator
from functools import partial
from ipaddress import ip_address

from sloth.addon_manager.locate_ingress_controller import list_transient_addresses, publishes_node_address
from sloth.applications.render_site_ingress import (
    PRIVATE_DOMAINS,
    choose_request_host,
    is_within_domains,
    list_domains,
    list_redirects,
)
from sloth.cluster.change import check_public_site_access
from sloth.health.addons import list_applications
from sloth.health.app_observation_types import Site
from sloth.health.backup_wal import describe_database_losses
from sloth.health.finding_constructors import warning
from sloth.health.rule_input_types import View
from sloth.kube.threads import together
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.finding import Finding
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.runtime.app_node_dependency_report import list_dependency_lines
from sloth.runtime.run_context import RunContext

_LOOKUP_SECONDS = 0.5  # from the start of a lookup, which usually ends while the nodes are being probed


class DnsLookups:
    """Resolves names in the background. The threads are daemons, so a hanging resolver cannot delay the command's exit."""

    def __init__(self) -> None:
        self._threads: dict[str, tuple[threading.Thread, float]] = {}
        self._answers: dict[str, list[str]] = {}

    def start(self, names: Iterable[str]) -> None:
        for name in set(names) - self._threads.keys():
            thread = threading.Thread(target=self._resolve, args=(name,), daemon=True)
            self._threads[name] = thread, time.monotonic() + _LOOKUP_SECONDS
            thread.start()

    def get(self, name: str) -> list[str]:
        """Return the addresses of a name, or none if the lookup has failed or is late."""
        self.start([name])
        thread, deadline = self._threads[name]
        thread.join(max(0.0, deadline - time.monotonic()))
        return self._answers.get(name, [])

    def _resolve(self, name: str) -> None:
        self._answers[name] = check_public_site_access.resolve_hostname(choose_request_host(name))


def start_lookups(spec: ClusterSpec, record: Record) -> DnsLookups:
    """Start to resolve the public domains of the installed applications."""
    lookups, installed = DnsLookups(), list_applications(spec, record)
    for entry in spec.addons:
        if entry.name in installed:
            lookups.start(filter(_is_public_domain, (*list_domains(entry.values), *list_redirects(entry.values))))
    return lookups


def check_dns_records(view: View, cluster: Cluster, lookups: DnsLookups) -> Iterator[Finding]:
    """Report each domain with an address that does not lead to the cluster, or that the autoscaler may release."""
    sites = {name: seen.site for name, seen in view.applications.items() if seen.site}
    if not sites or view.runs_here or view.stopped:  # the address of a stopped machine is unknown
        return
    transient = list_transient_addresses(cluster)
    domains = [(name, site, domain) for name, site in sites.items() for domain in filter(_is_public_domain, site.domains)]
    strays = together([partial(_find_foreign_addresses, site, domain, cluster, lookups) for _, site, domain in domains])
    for (name, _, domain), stray in zip(domains, strays, strict=True):
        problems = [f"{address}, which is no node or load balancer of the cluster" for address in stray]
        for address in transient.keys() & lookups.get(domain):
            problems.append(f"{transient[address]}, which the autoscaler may delete")
        if problems:
            summary = f"{domain} points at {', and at '.join(sorted(problems))}"
            yield warning("dns", name, summary, "sloth explain site-dns-elsewhere", code="site-dns-elsewhere")


def describe_dependencies(context: RunContext, view: View, cluster: Cluster, lookups: DnsLookups) -> dict[str, str]:
    """Return a status line for each application, about its nodes and, if known, its DNS records and database backup."""
    if all(seen.error for seen in view.applications.values()):  # the API has not responded
        return {}
    domains = {name: seen.site.domains[0] for name, seen in view.applications.items() if seen.site and not view.runs_here}
    resolved = {name: lookups.get(domain) for name, domain in domains.items() if _is_public_domain(domain)}
    losses = {each["claim"]: each["loss"] for each in describe_database_losses(view)}
    return list_dependency_lines(context, cluster, resolved=resolved, losses=losses)


def _find_foreign_addresses(site: Site, domain: str, cluster: Cluster, lookups: DnsLookups) -> list[str]:
    """Return the domain's addresses that are not the cluster's, and at which nobody serves the domain."""
    found = lookups.get(domain)
    own = _list_own_addresses(site, cluster, lookups) if found else set()
    kinds = {_classify_address(address) for address in own}
    # Hosts behind NAT have a public address that sloth does not know, and that often cannot be reached from their network.
    if any(node.machine.existing and _has_private_address(node.machine.address, lookups) for node in cluster.nodes):
        kinds = {kind for kind in kinds if not kind[1]}
    foreign = [address for address in found if address not in own and _classify_address(address) in kinds]
    certificates = together([partial(check_public_site_access.fetch_certificate, address, domain) for address in foreign])
    inside = site.visit.certificate if site.visit else None
    # A CDN or a proxy has a certificate for the domain, and a forwarded port shows the cluster's own certificate.
    serving = [each is not None and (each == inside or each.covers(domain)) for each in certificates]
    return [address for address, serves in zip(foreign, serving, strict=True) if not serves]


def _list_own_addresses(site: Site, cluster: Cluster, lookups: DnsLookups) -> Collection[str]:
    """Return the addresses of the nodes and the load balancer, or none if a hostname among them cannot be resolved."""
    names = {node.machine.address for node in cluster.nodes if node.machine.address}
    if not publishes_node_address(cluster.spec):  # otherwise the Ingress keeps the address of a deleted node until the next `up`
        names.update(site.addresses)
    lookups.start(name for name in names if not _is_ip_address(name))
    resolved = [_resolve_host(name, lookups) for name in names]
    return {address for addresses in resolved for address in addresses} if all(resolved) else set()


def _resolve_host(name: str, lookups: DnsLookups) -> list[str]:
    return [str(ip_address(name))] if _is_ip_address(name) else lookups.get(name)


def _has_private_address(name: str, lookups: DnsLookups) -> bool:
    return any(not _classify_address(address)[1] for address in _resolve_host(name, lookups))


def _is_ip_address(name: str) -> bool:
    try:
        ip_address(name)
    except ValueError:
        return False
    return True


def _classify_address(address: str) -> tuple[int, bool]:
    """Return the IP version, and whether the address is public. Only addresses of the same kind can be compared."""
    parsed = ip_address(address)
    return parsed.version, parsed.is_global


def _is_public_domain(domain: str) -> bool:
    return not is_within_domains(domain, PRIVATE_DOMAINS)
