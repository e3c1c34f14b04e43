"""Finishes `up` by waiting for the load balancer and testing each website from the cluster and from this computer."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from functools import partial
from time import sleep, time

from sloth.addon_manager.locate_ingress_controller import (
    list_ingress_addons,
    list_ingress_with_balancer,
    list_site_addresses,
    list_transient_addresses,
    publishes_balancer_address,
)
from sloth.applications.application import Application
from sloth.cluster.await_ingress_balancer import await_ingress_balancer, read_ingress_balancer
from sloth.cluster.change.check_public_site_access import PublicRoute, check_public_route
from sloth.cluster.change.result import Result, SiteAddress
from sloth.cluster.change.retry_cert_manager_issuance import retry_certificates
from sloth.errors import NotWorking
from sloth.health.addons import list_applications
from sloth.health.app_observation_types import Observation, Site
from sloth.health.applications.site_and_deploy_checks import check_site, describe_site
from sloth.kube.threads import together
from sloth.model.cluster_run_snapshot import Cluster
from sloth.runtime.gather_health_facts import find_local_ingress
from sloth.runtime.observe_applications import observe_applications
from sloth.runtime.run_context import RunContext

_RETRIES = 3
_RETRIES_WHILE_STARTING = 60
# No response, no route, or no way to the pods. A 500 comes from the application, and a 503 means that it has no ready pod.
_ROUTING_STATUSES = (None, 404, 502, 504)
_RELOAD_SECONDS = 2  # Traefik's default for `providersThrottleDuration`


def check_sites_after_up(context: RunContext, result: Result, *, waits: bool) -> Result:
    """Add the addresses and the errors of the load balancer and the sites to the result. Raises SlothError."""
    refusal = await_ingress_balancer(context, result.cluster) if waits else None
    result = replace(result, site_errors=[refusal] if refusal else [])
    return _with_site_checks(context, result, retries=waits) if context.options.dry_run is None else result


def _with_site_checks(context: RunContext, result: Result, *, retries: bool) -> Result:
    """Check the websites, and add the websites and the load balancer to the result.

    A broken website fails the command only if the website has not worked since its last change, or since a change of its ingress
    controller. Raises Interrupted.
    """
    cluster = replace(result.cluster, record=context.record)
    published = read_ingress_balancer(context, cluster)
    # No DNS record can be suggested until the load balancer has an address. An Ingress may still show a node's address.
    is_public = bool(published) or not any(map(publishes_balancer_address, list_ingress_with_balancer(cluster.spec)))
    # K3s and RKE2 publish the addresses of their nodes, including mesh addresses.
    nodes = {address: node.machine.address for node in cluster.nodes for address in (node.mesh_address, node.machine.address)}
    balancer = [address for address in published if address not in nodes]
    changed = {*cluster.record.unproven_addons, *(addon["name"] for addon in result.data.get("addons", ()))}
    awaited = {entry.name for entry in cluster.spec.addons if entry.wait is not False and entry.has_domain}
    awaited -= cluster.broken_addons.keys()
    judged = changed & awaited
    rerouted = awaited if changed.intersection(list_ingress_addons(cluster.spec)) else set()
    observed = _observe_until_settled(context, cluster, judged, rerouted)
    if retries and (retried := retry_certificates(context, replace(result, cluster=cluster), observed)):
        observed = _observe_until_settled(context, cluster, {*judged, *retried}, rerouted)
    local = (find_local_ingress(context) or {}).get("https", "") if observed and not context.is_managed else ""
    stopped = _list_stopped_applications(cluster)
    transient, lasting = list_transient_addresses(cluster), list_site_addresses(cluster)
    checks = []
    for name, seen in observed.items():
        if seen.site and name not in stopped:
            addresses = [nodes.get(address, address) for address in seen.site.addresses] or balancer
            addresses = lasting if addresses == lasting[:1] else addresses  # Traefik shows only the first
            addresses = [address for address in addresses if address not in transient]
            checks.append(
                partial(_check_site_address, name, seen, replace(seen.site, addresses=addresses), local, is_public=is_public)
            )
        elif seen.error:
            context.options.user.warn(f"{name} could not be checked: {seen.error}")
    checked = together(checks)
    judged |= {site.name for site, error in checked if error and site.name in rerouted and site.status in _ROUTING_STATUSES}
    errors = {site.name: error for site, error in checked if error and site.name in judged}
    unchecked = {name for name, seen in observed.items() if seen.error}
    context.save(context.record.with_unproven(errors, proven=judged - unchecked - errors.keys()))
    sites = [site for site, _ in checked]
    return replace(result, sites=sites, balancer=balancer, site_errors=[*result.site_errors, *errors.values()])


def _observe_until_settled(
    context: RunContext, cluster: Cluster, deployed: Collection[str], rerouted: Collection[str] = ()
) -> dict[str, Observation]:
    """Check the applications, retrying while Traefik loads new deployments, or while new pods start."""
    if not list_applications(cluster.spec, cluster.record):
        return {}
    observed = observe_applications(context, cluster, {})
    # Any site may depend on a migrated volume, because applications can share a database.
    restarted = set(observed if cluster.moved_volumes else deployed) - _list_stopped_applications(cluster)
    loading = {*deployed, *rerouted}
    for retry in range(_RETRIES_WHILE_STARTING):
        is_loading = retry < _RETRIES and any(
            _list_site_problems(name, seen) for name, seen in observed.items() if name in loading
        )
        if not (is_loading or any(_is_starting(seen) for name, seen in observed.items() if name in restarted)):
            break
        sleep(_RELOAD_SECONDS)
        observed = observe_applications(context, cluster, {})
    return observed


def _list_stopped_applications(cluster: Cluster) -> set[str]:
    return {entry.name for entry in cluster.spec.addons if not Application.from_entry(entry).replicas}


def _is_starting(seen: Observation) -> bool:
    """Return whether Traefik finds no ready pod (503), or a pod that does not accept connections yet (502)."""
    return bool(seen.site and seen.site.visit and seen.site.visit.status in (502, 503))


def _list_site_problems(name: str, seen: Observation) -> list[str]:
    return [f"{each.summary}: {each.hint}" for each in check_site(name, seen, time())]


def _check_site_address(
    name: str, seen: Observation, site: Site, local: str, *, is_public: bool
) -> tuple[SiteAddress, NotWorking | None]:
    """Return a site's address, and an error if a request has reached the cluster and failed. DNS plays no part in that."""
    route = check_public_route(site, local) if is_public or local else PublicRoute(site.url)
    visit = site.visit or route.visit
    problems = [*route.problems, *_list_site_problems(name, replace(seen, site=replace(site, visit=visit)))]
    if visit and not visit.failure:
        summary = f"{route.url} responds with {visit.status}{'' if route.visit else ' inside the cluster'}"
        if visit.certificate and not visit.certificate.covers(site.domains[0]):
            summary += ", but browsers refuse it until it has a certificate"
    else:
        summary = route.url if problems else describe_site(site)
    status = visit.status if visit and visit.status else None
    address = SiteAddress(
        name=name,
        url=route.url,
        status=status,
        summary=summary,
        records=route.records,
        problems=problems,
        resolved=route.resolved,
    )
    if not (visit and visit.failure):
        return address, None
    return address, NotWorking("addons/not-ready", f"{name}: {route.url} {visit.failure}", hint=f"sloth app logs {name}")
