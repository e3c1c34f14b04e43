"""Renders a site's Ingress and redirects, and chooses the issuer of the site's certificate."""

from __future__ import annotations

import re
import time
from collections.abc import Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.definition import APP
from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import fetch_live_objects
from sloth.applications.template_manifests import render_template_manifest
from sloth.errors import KubernetesError
from sloth.model.timeout_factor import stretched

if TYPE_CHECKING:
    from sloth.kube import Client

TRAEFIK, CERT_MANAGER = "traefik", "cert-manager"
ACME, ACME_DNS, PRIVATE = ISSUERS = ("acme", "acme-dns", "private")  # the ClusterIssuers of the addon cert-manager
PRIVATE_DOMAINS = ("home.arpa", "internal", "lan", "local", "localhost", "test")  # no public authority signs these
_ISSUING_SECONDS = 120.0


def list_domains(values: Mapping[str, Any]) -> list[str]:
    """Return the domains at which the site is served."""
    return _list_names(values.get("domain", ()))


def list_redirects(values: Mapping[str, Any]) -> list[str]:
    """Return the names that are redirected to the site's first domain."""
    return _list_names(values.get("redirect", ()))


def _list_names(given: str | Sequence[str]) -> list[str]:
    return [given] if isinstance(given, str) else list(given)


def is_wildcard(domain: str) -> bool:
    return domain.startswith("*.")


def matches_any_domain(host: str, domains: Collection[str]) -> bool:
    """Return whether the host is one of the domains, or matches one of their wildcards."""
    return host in domains or f"*.{host.partition('.')[2]}" in domains


def choose_request_host(domain: str) -> str:
    """Return a hostname that can be requested: the domain itself, or a name that its wildcard matches."""
    return domain.replace("*", "sloth-health")


def get_tls_secret_name(site: str) -> str:
    """Return the name of the Secret in which cert-manager stores a site's certificate."""
    return f"{site}-tls"


def get_path(values: Mapping[str, Any]) -> str:
    """Return the path of a site below its domains."""
    return str(values.get("path", "")).rstrip("/") or "/"


def is_within_domains(domain: str, parents: Sequence[str]) -> bool:
    return any(f".{domain}".endswith(f".{parent}") for parent in parents)


def build_traefik_name(*parts: str) -> str:
    """Join a namespace and names as Traefik normalizes them."""
    return re.sub("-+", "-", "-".join(parts))


def choose_issuer(domain: str, cert_manager: Mapping[str, Any]) -> str:
    """Return the ClusterIssuer for a name, given the values of the addon cert-manager."""
    is_unprovable = is_within_domains(domain, PRIVATE_DOMAINS) and "server" not in cert_manager
    if is_unprovable or is_within_domains(domain, cert_manager.get("privateDomains", ())):
        return PRIVATE
    return ACME_DNS if cert_manager.get("dnsToken") else ACME


def render_ingress_objects(
    name: str,
    namespace: str,
    labels: Mapping[str, str],
    domains: Sequence[str],
    *,
    service: str,
    issuer: str,
    ingress_class: str,
    path: str = "/",
    redirects: Sequence[str] = (),
    tls_secret: str = "",
    retries: bool = False,
) -> list[Object]:
    """Return the objects that route the domains to the Service's port `http`, and redirect other names to the first domain."""
    hosts = [*domains, *redirects]
    # Let's Encrypt refuses an order with a name that one of its wildcards already covers.
    certified = [host for host in hosts if is_wildcard(host) or f"*.{host.partition('.')[2]}" not in hosts]
    used = {"redirect": bool(redirects), "https": True, "retry": retries}
    middlewares = [build_traefik_name(namespace, name, each) for each, is_used in used.items() if is_used]
    names = "|".join(map(re.escape, redirects))
    is_local = all(host.endswith(".localhost") for host in hosts)
    backend = {"service": {"name": service, "port": {"name": "http"}}}
    # To Traefik, the prefix `/app` is also one of `/apple`.
    kinds = {"/": "Prefix"} if path == "/" else {path: "Exact", f"{path}/": "Prefix"}
    routes = [{"path": each, "pathType": kind, "backend": backend} for each, kind in kinds.items()]
    return render_template_manifest(
        APP,
        "domain",
        name=name,
        namespace=namespace,
        labels=labels,
        certified=certified,
        rules=[{"host": host, "http": {"paths": routes}} for host in hosts],
        issuer=issuer,
        tlsSecret=tls_secret or get_tls_secret_name(name),
        ingressClass=ingress_class,
        middlewares=",".join(f"{each}@kubernetescrd" for each in middlewares),
        redirected=rf"^https?://(?i:{names})\.?(?::[0-9]+)?(/.*)$" if redirects else "",
        redirectTarget=f"https://{domains[0]}${{1}}",
        isPublic=not is_local,
        plainUrl=r"^http://([^/:]+)(?::[0-9]+)?(/.*)$" if is_local else "",
        secureUrl="https://${1}${2}",
        isTraefik=ingress_class == TRAEFIK,
        retries=retries and ingress_class == TRAEFIK,
        priority=_choose_priority(domains, path) if ingress_class == TRAEFIK else "",
    )


def _choose_priority(domains: Sequence[str], path: str) -> str:
    """Return the priority of a site's routes, or "" for Traefik's default, which is the length of each rule."""
    if depths := [domain.count(".") for domain in domains if is_wildcard(domain)]:
        return str(max(depths))  # below every default, and a deeper site precedes the wildcard that covers its name
    # The rule Path("/api") is shorter than PathPrefix("/"), so the site at the root would receive `/api`.
    return "" if path == "/" else str(1000 + len(path))


def refuse_taken_domains(ingress: Object, client: Client) -> None:
    """Raise KubernetesError if another Ingress already serves a new address of the site.

    Either Ingress might then receive the visitors.
    """
    (live,) = fetch_live_objects([ingress], client)
    new = list_addresses(ingress) - list_addresses(live or {})
    if not new:
        return
    for other in client.list("ingresses", "*"):
        meta = other["metadata"]
        if (taken := new & list_addresses(other)) and share_controller(ingress, other):
            raise KubernetesError(
                "addons/installed-by-others",
                f"{', '.join(sorted(taken))} is served already, by the Ingress {meta['namespace']}/{meta['name']}",
                detail="Take the name from that one first. A renamed or moved application starts without its data.",
                hint=f"sloth kube describe ingress {meta['name']} --namespace {meta['namespace']}",
            )


def share_controller(site: Object, other: Object) -> bool:
    """Return whether the controller of a site's Ingress may also serve the other Ingress."""
    return other["spec"].get("ingressClassName") in (None, site["spec"].get("ingressClassName"))


def list_hosts(ingress: Object) -> list[str]:
    """Return the hosts of an Ingress's rules."""
    return [rule["host"] for rule in (ingress.get("spec") or {}).get("rules") or () if rule.get("host")]


def list_addresses(ingress: Object) -> set[str]:
    """Return the addresses that an Ingress serves, such as `example.com` and `example.com/api`."""
    rules = (ingress.get("spec") or {}).get("rules") or ()
    paths = ((rule, path) for rule in rules for path in (rule.get("http") or {}).get("paths", ()))
    return {rule.get("host", "") + path.get("path", "").rstrip("/") for rule, path in paths}


def await_certificate(ingress: Object, client: Client) -> str:
    """Wait for a site's certificate. Return the reason why it is still missing, or "" if it was issued.

    A missing certificate is not an error, because the DNS record may be created later.
    """
    from sloth.applications.diagnose_and_retry_certificates import (
        has_issuer,
        read_issuance,
    )  # every command that reads a spec loads this module
    from sloth.kube.threads import sleep

    namespace, tls = ingress["metadata"]["namespace"], ingress["spec"]["tls"][0]
    if not has_issuer(ingress):
        return _check_own_certificate(tls["secretName"], namespace, client)
    end = time.monotonic() + stretched(_ISSUING_SECONDS)
    while (issuance := read_issuance(ingress, client)) and not issuance.is_renewal:
        if issuance.is_blocked or time.monotonic() > end:
            state = "" if issuance.is_unknown else " has no certificate yet"
            return f"{', '.join(tls['hosts'])}{state}: {issuance.explanation}"
        sleep(1)
    return ""


def _check_own_certificate(secret: str, namespace: str, client: Client) -> str:
    (live,) = fetch_live_objects(
        [{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": secret, "namespace": namespace}}], client
    )
    if live and {"tls.crt", "tls.key"} <= set(live.get("data") or ()):
        return ""
    command = f"sloth kube create secret tls {secret} --cert FILE --key FILE --namespace {namespace}"
    return f"the Secret {secret} with its certificate and key does not exist yet\n{command}"
